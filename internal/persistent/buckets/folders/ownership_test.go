package folders_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/raftstore/state"
)

// claimant is an agent with a bucket that has been ready. Its disk may be shared with others.
type claimant struct {
	*buckets.Service
	t   *testing.T
	row *wire.PersistentInstance

	disk, receipts, deployment string
}

func newClaimant(t *testing.T, disk, deployment string, node wire.NodeName) *claimant {
	c := &claimant{t: t, row: buckettest.RowOn(node), disk: disk, receipts: t.TempDir(), deployment: deployment}
	c.row.CreateIndex, c.row.Status.ObservedGeneration = 10, 1
	c.start()
	return c
}

// newCreator returns a stopped agent that has created a folder with one body.
func newCreator(t *testing.T) *claimant {
	c := newClaimant(t, t.TempDir(), "first", "n1")
	noError(t, c.Folders().Dir(c.row).Create())
	noError(t, buckettest.WriteNoise(t, c.Folders().Dir(c.row)))
	c.Folders().ClaimFolder(c.row)
	c.stop()
	return c
}

func (c *claimant) start() {
	raft := state.New()
	c.Service = buckets.New(buckets.Config{
		Node: c.row.Bodies.Node, Dir: c.disk, ReceiptsDir: c.receipts, View: raft.View,
		Deployment: func() string { return c.deployment },
	})
	c.t.Cleanup(c.stop)
}

func (c *claimant) stop() {
	c.Close()
	c.Folders().ReleaseFolders()
}

func (c *claimant) restart() {
	c.stop()
	c.start()
}

// adopt replaces former, which may be nil.
func (c *claimant) adopt(former *wire.PersistentInstance) {
	c.t.Helper()
	folder, err := c.Folders().FindFolder(c.row.ID, "")
	noError(c.t, err)
	noError(c.t, c.Folders().BeginAdoption(folder, former))
	c.Folders().ClaimFolder(c.row)
}

func (c *claimant) pathOf(name string) string {
	return filepath.Join(c.Folders().Dir(c.row).Path(), name)
}

func (c *claimant) description() string {
	c.t.Helper()
	text, err := os.ReadFile(c.pathOf("bucket.json"))
	noError(c.t, err)
	return string(text)
}

func (c *claimant) setDescription(text string) {
	c.t.Helper()
	noError(c.t, os.WriteFile(c.pathOf("bucket.json"), []byte(text), 0o600))
}

// refuseDescriptions stands for a full or read-only disk. Root would ignore a mode.
func (c *claimant) refuseDescriptions() {
	c.t.Helper()
	noError(c.t, os.Mkdir(c.pathOf("bucket.json.part"), 0o700))
}

func (c *claimant) wantServes() {
	c.t.Helper()
	noError(c.t, c.Folders().HoldFolder(c.row))
	c.Folders().ClaimFolder(c.row)
	noError(c.t, c.Folders().CheckOwner(c.row))
	noError(c.t, c.Folders().Dir(c.row).Probe())
}

// wantLeavesAlone tries each way to use or change the folder.
func (c *claimant) wantLeavesAlone(why string) {
	c.t.Helper()
	ctx, dir, before := c.t.Context(), c.Folders().Dir(c.row), c.description()

	for _, err := range []error{
		c.Folders().CheckOwner(c.row), c.Folders().HoldFolder(c.row), c.CheckRemoval(c.row), c.ProbeBucket(ctx, c.row),
		c.PrepareBucket(ctx, c.row, sqlstore.Server{}), c.RemoveBucket(ctx, c.row, nil),
		dir.Write(ctx, bodies.Name{2}, nil, 0), dir.Remove(ctx, []bodies.Name{{1}}), dir.WriteRecord(ctx, bodies.Name{1}, nil),
		dir.CheckRebuild(), dir.BeginRebuild(""), dir.Destroy(),
	} {
		buckettest.WantWords(c.t, err, wire.CodeUnavailable, why)
		buckettest.WantWords(c.t, err, wire.CodeUnavailable, "framedb bucket remove corpus --keep-data")
	}
	c.Folders().KeepFolder(c.row)

	if got := c.description(); got != before {
		c.t.Errorf("got the description %s, want %s", got, before)
	}
	body, err := dir.File(bodies.Name{1}, buckettest.BodySize)
	noError(c.t, err)
	body.Close()
}

func releasedDescription(node wire.NodeName) string {
	return fmt.Sprintf(`{"format": 1, "name": "corpus", "spec": {"bodies": {"node": %q, "identity": "0123456789abcdef"}}}`, node)
}

func TestFolderOfALaterAdopterIsLeftAlone(t *testing.T) {
	t.Parallel()
	for name, adopter := range map[string]struct {
		deployment string
		node       wire.NodeName
	}{
		"another deployment": {"second", "n2"},
		"an equal node name": {"second", "n1"},
		"another node":       {"first", "n2"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			former := newCreator(t)
			heir := newClaimant(t, former.disk, adopter.deployment, adopter.node)
			heir.adopt(nil)

			former.start()
			former.wantLeavesAlone("has adopted")
			heir.restart()
			former.wantLeavesAlone("has adopted")
			heir.wantServes()

			heir.stop()
			former.adopt(former.row)
			former.wantServes()
			former.stop()
			heir.start()
			heir.wantLeavesAlone("has adopted")
		})
	}
}

// A clone of an agent's machine has its claim too.
func TestFolderThatAnotherHasLockedIsLeftAlone(t *testing.T) {
	t.Parallel()
	first := newCreator(t)
	clone := newClaimant(t, first.disk, first.deployment, "n1")
	clone.wantServes()

	first.start()
	first.wantLeavesAlone("has locked")
	clone.stop()
	first.wantServes()
}

func TestFolderIsGivenUpByAnAgentWhoseLockHasFailed(t *testing.T) {
	t.Parallel()
	former := newCreator(t)
	former.start()
	former.wantServes()
	opened := former.Folders().Dir(former.row)

	noError(t, os.Remove(former.pathOf("lock")))
	newClaimant(t, former.disk, "second", "n1").adopt(nil)

	buckettest.WantWords(t, opened.Remove(t.Context(), []bodies.Name{{1}}), wire.CodeUnavailable, "has adopted")
	buckettest.WantWords(t, former.Folders().HoldFolder(former.row), wire.CodeUnavailable, "has adopted")
	former.wantLeavesAlone("has adopted")
}

func TestFolderNeverLocksItsOwnAgentOut(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(c *claimant){
		"a restart":             func(*claimant) {},
		"a lost data directory": func(c *claimant) { noError(c.t, os.RemoveAll(c.receipts)) },
		"a recovery of Raft":    func(c *claimant) { c.deployment = "recovered" },
		"a recovery of Raft with a full disk": func(c *claimant) {
			c.deployment = "recovered"
			c.refuseDescriptions()
		},
		"a damaged description": func(c *claimant) { c.setDescription(`{"claim": {"turn": 7, "no`) },
		"no description":        func(c *claimant) { noError(c.t, os.Remove(c.pathOf("bucket.json"))) },
		"an upgrade": func(c *claimant) {
			c.setDescription(releasedDescription("n1"))
			noError(c.t, os.RemoveAll(c.receipts))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCreator(t)
			change(c)

			for range 2 {
				c.restart()
				c.wantServes()
			}
		})
	}
}

func TestAdopterKeepsAFolderThatNamesAnEarlierAgent(t *testing.T) {
	t.Parallel()
	for name, adopt := range map[string]func(heir *claimant){
		"the disk refuses the description": func(heir *claimant) {
			heir.refuseDescriptions()
			heir.adopt(nil)
		},
		"an older copy is put back": func(heir *claimant) {
			copied := heir.description()
			heir.adopt(nil)
			heir.setDescription(copied)
		},
		"a former agent of format 7 has run again": func(heir *claimant) {
			heir.adopt(nil)
			heir.setDescription(releasedDescription("n1"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			heir := newClaimant(t, newCreator(t).disk, "second", "n2")
			adopt(heir)

			for range 2 {
				heir.restart()
				heir.wantServes()
			}
		})
	}
}

func TestFolderOfAnAdopterOfFormat7IsLeftAlone(t *testing.T) {
	t.Parallel()
	former := newCreator(t)
	former.setDescription(releasedDescription("n2"))

	former.start()
	former.wantLeavesAlone(`node "n2" of another deployment has adopted`)
	newClaimant(t, former.disk, "second", "n2").wantServes()
}

func TestFolderStaysWithAnAdopterOfFormat7ThatRestartsForItsUpgrade(t *testing.T) {
	t.Parallel()
	former := newCreator(t)
	former.setDescription(releasedDescription("n1"))
	noError(t, os.RemoveAll(former.receipts))

	heir := newClaimant(t, former.disk, "second", "n1")
	noError(t, heir.Folders().HoldFolder(heir.row)) // it locks, and writes no claim
	former.start()
	buckettest.WantWords(t, former.Folders().HoldFolder(former.row), wire.CodeUnavailable, "has locked")

	heir.stop()
	former.restart()
	former.wantLeavesAlone("has adopted")
	if !folders.IsAnothers(former.pathOf(""), former.receipts) {
		t.Error("the former agent's data directory would be deleted with the folder")
	}

	heir.start()
	heir.wantServes()
}

func TestFolderInSQLiteHasADescriptionThatFormat7Refuses(t *testing.T) {
	t.Parallel()
	c := newCreator(t)
	noError(t, os.Mkdir(c.pathOf(folders.SQLiteFolder), 0o700))

	c.start()
	c.wantServes()
	if got := c.description(); !strings.Contains(got, `"format": 2`) {
		t.Errorf("got the description %s, want the format 2", got)
	}
}

// A pipe stands for a disk that hangs.
func TestFolderThatHangsHoldsUpOneCaller(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	c := newCreator(t)
	c.start()
	c.wantServes()

	pipe := c.pathOf("bucket.json")
	noError(t, errors.Join(os.Remove(pipe), syscall.Mkfifo(pipe, 0o600)))
	var looking sync.WaitGroup
	var isOpen atomic.Bool
	looking.Go(func() {
		testkit.Try(testkit.PollTimeout, testkit.Holds(func() bool { return c.Folders().CheckOwner(c.row) != nil || isOpen.Load() }))
	})

	writer, err := os.OpenFile(pipe, os.O_WRONLY, 0) // it returns when that caller reads
	noError(t, err)
	isOpen.Store(true)
	defer looking.Wait()
	defer writer.Close()
	defer os.Remove(pipe)

	answered := make(chan struct{})
	go func() {
		defer close(answered)
		start := time.Now()
		testkit.Try(testkit.PollTimeout, testkit.Holds(func() bool {
			return c.Folders().CheckOwner(c.row) == nil && time.Since(start) > 2*time.Second // beyond the age of a verdict
		}))
	}()
	select {
	case <-answered:
	case <-time.After(testkit.PollTimeout):
		t.Error("a second caller waits for the disk")
	}
}

func TestFolderIsTakenOverByABucketThatIsCreatedAgain(t *testing.T) {
	t.Parallel()
	former := newCreator(t)
	heir := newClaimant(t, former.disk, "second", "n1")
	heir.row.External, heir.row.Status = &wire.ExternalStorage{}, wire.StorageStatus{Phase: wire.PhaseRemoving}
	buckettest.WantWords(t, heir.Folders().HoldFolder(heir.row), wire.CodeUnavailable, "has adopted")

	heir.row.Status.Phase = wire.PhaseCreating
	heir.Folders().ClaimFolder(heir.row)
	heir.row.Status = wire.StorageStatus{Phase: wire.PhaseReady, ObservedGeneration: 1}
	heir.wantServes()

	heir.stop()
	former.start()
	former.wantLeavesAlone("has adopted")
}

// A directory stands for a file that the agent may not read.
func TestFolderWithAnUnreadableDescriptionIsServedButNotDeleted(t *testing.T) {
	t.Parallel()
	c := newCreator(t)
	noError(t, os.Remove(c.pathOf("bucket.json")))
	noError(t, os.Mkdir(c.pathOf("bucket.json"), 0o700))

	c.start()
	c.wantServes()
	buckettest.WantWords(t, c.CheckRemoval(c.row), wire.CodeUnavailable, "cannot be deleted")
}

func TestIsAnothersFollowsTheLastClaim(t *testing.T) {
	t.Parallel()
	former := newCreator(t)
	heir := newClaimant(t, former.disk, "second", "n1")
	want := func(step string, ofFormer, ofHeir bool) {
		t.Helper()
		folder := former.pathOf("")
		if a, b := folders.IsAnothers(folder, former.receipts), folders.IsAnothers(folder, heir.receipts); a != ofFormer || b != ofHeir {
			t.Errorf("%s: got %v and %v, want %v and %v", step, a, b, ofFormer, ofHeir)
		}
	}

	want("created", false, true)
	heir.adopt(nil)
	want("locked", true, true)
	heir.stop()
	want("adopted", true, false)
	heir.setDescription(releasedDescription("n1"))
	want("described by format 7", false, false)
}
