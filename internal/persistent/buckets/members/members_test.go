package members_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/objecttest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestMembersPassStoreSuite(t *testing.T) {
	testkit.Slow(t)
	t.Setenv("FRAMEDB_TEST_ENGINE", "mariadb") // three copies never run on SQLite
	database := buckettest.StartDatabase(t)

	objecttest.Run(t, buckettest.SuiteOf(func(t testing.TB) (*objects.Store, objecttest.RawAccess) {
		b := newTrio(t, database)
		return b.store, b
	}))
}

func TestMembersKeepAllBodies(t *testing.T) {
	testkit.Slow(t)
	t.Setenv("FRAMEDB_TEST_ENGINE", "mariadb")
	database := buckettest.StartDatabase(t)

	for name, test := range map[string]func(*trio){
		"an absent member catches up":              testAbsentMemberCatchesUp,
		"a put needs two members":                  testPutNeedsTwoMembers,
		"a read mends a bad copy":                  testReadMendsABadCopy,
		"damage needs three bad copies":            testDamageNeedsThreeBadCopies,
		"a check replaces the member's file":       testCheckReplacesOwnFile,
		"a new member gets an unfinished put":      testNewMemberGetsAnUnfinishedPut,
		"a new member gets hidden objects":         testNewMemberGetsHiddenObjects,
		"a new member deletes an early body":       testNewMemberDeletesAnEarlyBody,
		"a missing folder is not made again":       testMissingFolderIsNotMadeAgain,
		"a late write leaves no file":              testLateWriteLeavesNoFile,
		"a former folder with strays stays":        testFormerFolderWithStraysStays,
		"a forced move keeps announced bodies":     testForcedMoveKeepsAnnouncedBodies,
		"a member without a source is incomplete":  testMemberWithoutASourceIsIncomplete,
		"a former folder with the last copy stays": testFormerFolderWithTheLastCopyStays,
		"a new member takes a moved disk":          testNewMemberTakesAMovedDisk,
		"a new member leaves an adopted folder":    testNewMemberLeavesAnAdoptedFolder,
		"a new member owes unused versions":        testNewMemberBesideUnusedAnnouncements,
		"a forced move spares a put in progress":   testForcedMoveSparesAPutInProgress,
		"a walk finds a short file":                testWalkFindsAShortFile,
		"a fetch combines damaged copies":          testFetchCombinesDamagedCopies,
		"a read of a swept body is no outage":      testReadOfASweptBodyIsNoOutage,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newTrio(t, database))
		})
	}
}

func (b *trio) wantObject(key objects.Key) {
	b.Helper()
	if got, err := b.get(key); err != nil || !bytes.Equal(got, contentOf(key)) {
		b.Errorf("got %d bytes and %v for %s, want its content", len(got), err, key)
	}
}

func (b *trio) debts() (n int) {
	noError(b, b.DB.QueryRow("SELECT COUNT(*) FROM framedb_owed").Scan(&n))
	return n
}

func testAbsentMemberCatchesUp(b *trio) {
	b.put("deleted")
	b.wantFiles("deleted")
	if n := b.debts(); n != 0 {
		b.Errorf("got %d debts after a put to all three, want none", n)
	}

	away := b.nodes[0]
	away.isDown.Store(true)
	b.put("new")
	b.put("brief")
	noError(b, errors.Join(b.store.Delete(b.Context(), "deleted", objects.Condition{}), b.store.Delete(b.Context(), "brief", objects.Condition{})))
	b.sweep()

	away.isDown.Store(false)
	b.settle()
	b.wantFiles("new")
	if n := b.debts(); n != 0 {
		b.Errorf("got %d debts at the end, want none", n)
	}
}

func testPutNeedsTwoMembers(b *trio) {
	b.nodes[1].isDown.Store(true)
	b.nodes[2].isDown.Store(true)

	// The put waits for a second member as long as it may.
	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()
	b.nodes[2].onOutage = cancel

	if _, err := b.store.Put(ctx, "a", bytes.NewReader(contentOf("a")), objects.PutOptions{}); err == nil {
		b.Error("got a put with one copy, want an error")
	}
	if _, err := b.get("a"); !errors.Is(err, wire.ErrNotFound) {
		b.Errorf("got %v, want ErrNotFound", err)
	}

	b.nodes[2].onOutage = func() { b.nodes[2].isDown.Store(false) }
	b.put("a")
	b.wantObject("a")
}

func testReadMendsABadCopy(b *trio) {
	b.put("a")
	buckettest.FlipBit(b, b.fileOf(b.nodes[0], "a"))
	noError(b, os.Remove(b.fileOf(b.nodes[1], "a")))

	b.wantObject("a")
	b.settle()
	b.wantFiles("a")
}

func testDamageNeedsThreeBadCopies(b *trio) {
	b.put("a")
	b.Damage(b, "a")

	b.nodes[2].isDown.Store(true)
	if _, err := b.get("a"); !errors.Is(err, wire.ErrUnavailable) {
		b.Errorf("got %v while one copy is unknown, want ErrUnavailable", err)
	}

	b.nodes[2].isDown.Store(false)
	if _, err := b.get("a"); !errors.Is(err, wire.ErrCorrupt) {
		b.Errorf("got %v, want ErrCorrupt", err)
	}

	// A damaged object does not keep a new member from becoming complete, even if another is down.
	next := b.move(0, "n4")
	b.nodes[2].isDown.Store(true)
	noError(b, b.round(next))
	b.nodes[2].isDown.Store(false)

	// One file that is mended by hand is enough.
	buckettest.FlipBit(b, b.fileOf(b.nodes[1], "a"))
	for _, n := range b.nodes {
		b.check(n)
	}
	b.settle()
	b.wantObject("a")
	b.wantFiles("a")
}

func (b *trio) check(n *trioNode) wire.BucketCheck {
	b.Helper()
	report, err := n.service.Checks().Check(b.Context(), b.row(), func(wire.BackupProgress) {})
	noError(b, err)
	return report
}

func testCheckReplacesOwnFile(b *trio) {
	b.put("flipped")
	b.put("missing")
	b.put("deleted")
	last := b.nodes[2] // no read would reach it
	buckettest.FlipBit(b, b.fileOf(last, "flipped"))
	noError(b, os.Remove(b.fileOf(last, "missing")))
	noError(b, b.store.Delete(b.Context(), "deleted", objects.Condition{}))
	b.sweep()

	quick, err := last.service.Checks().CheckQuickly(b.Context(), b.row(), func(wire.BackupProgress) {})
	if err != nil || quick.Replaced != 1 || quick.Err() != nil {
		b.Errorf("got %+v and %v from the quick check, want one replaced file", quick, err)
	}
	if report := b.check(last); report.Replaced != 2 || report.Objects != 2 || report.Strays != 0 || report.Err() != nil {
		b.Errorf("got %+v, want two replaced files, and no stray", report)
	}
	if report := b.check(b.nodes[0]); report.Replaced != 0 {
		b.Errorf("got %+v for an intact member, want no replaced file", report)
	}

	b.settle()
	b.wantFiles("flipped", "missing")
}

// beginPut returns when the members have received half of an object. finish sends the rest.
func (b *trio) beginPut(key objects.Key) (finish func() error) {
	r, w := io.Pipe()
	result := make(chan error, 1)
	go func() {
		_, err := b.store.Put(b.Context(), key, r, objects.PutOptions{})
		r.Close()
		result <- err
	}()

	content := contentOf(key)
	_, err := w.Write(content[:len(content)/2])
	noError(b, err)

	return func() error {
		_, err := w.Write(content[len(content)/2:])
		w.CloseWithError(err)
		return <-result
	}
}

func testNewMemberGetsAnUnfinishedPut(b *trio) {
	// One put has not heard of the member when it writes.
	finish := b.beginPut("writing")
	b.move(0, "n4")
	b.settle()
	noError(b, finish())
	b.settle()
	b.wantFiles("writing")

	// Another has told the members that it knew, and commits after the walk.
	finish = b.beginPut("committing")
	next := b.move(1, "n5")
	b.settle()
	_, err := b.DB.Exec("DELETE FROM framedb_members WHERE node = ?", string(next.name))
	noError(b, errors.Join(err, finish()))
	_, err = b.DB.Exec("INSERT INTO framedb_members VALUES (?, '', 0)", string(next.name))
	noError(b, err)

	b.settle()
	b.wantFiles("writing", "committing")
}

func testNewMemberGetsHiddenObjects(b *trio) {
	_, err := b.store.Hidden().Put(b.Context(), "part", bytes.NewReader(contentOf("part")), objects.PutOptions{})
	noError(b, err)

	// The former member's debts go with it.
	b.nodes[0].isDown.Store(true)
	b.put("a")
	_, err = b.store.Sweep(b.Context(), objects.SweepAges{}) // the new member would owe the unused announcements
	noError(b, err)
	next := b.move(0, "n4")
	b.settle()

	if got := buckettest.Bodies(b, next.Path()); len(got) != 2 || b.debts() != 0 {
		b.Errorf("got the files %v and %d debts, want two files and no debt", got, b.debts())
	}
}

// The body is put, deleted and swept before the new member has enlisted, and another member enlists first.
func testNewMemberDeletesAnEarlyBody(b *trio) {
	b.move(2, "n4")
	b.put("a")
	noError(b, b.store.Delete(b.Context(), "a", objects.Condition{}))
	b.sweep()

	b.nodes[0].restart()
	b.settle()
	b.wantFiles()
}

func testMissingFolderIsNotMadeAgain(b *trio) {
	b.put("a")
	lost := b.nodes[0]
	older := filepath.Join(b.TempDir(), "older")
	noError(b, os.CopyFS(older, os.DirFS(lost.Path())))
	b.put("b")
	noError(b, os.RemoveAll(lost.Path()))

	if err := b.round(lost); err == nil || !lost.keeper.Files().IsLost {
		b.Errorf("got %v and %+v, want a lost folder", err, lost.keeper.Files())
	}
	b.wantObject("b")
	if _, err := os.Stat(lost.Path()); err == nil {
		b.Error("got a new folder, which would hide the disk when that is mounted")
	}

	// The disk that returns is an older one, and has no debts.
	noError(b, os.Rename(older, lost.Path()))
	b.settle()
	b.wantFiles("a", "b")
}

func testLateWriteLeavesNoFile(b *trio) {
	b.put("a")
	slow, name := b.nodes[2], b.NameOf(b, "a")

	r, w := io.Pipe()
	written := make(chan error, 1)
	go func() { written <- slow.Write(b.Context(), name, r, buckettest.BodySize) }()
	_, err := w.Write(contentOf("a"))
	noError(b, err)

	noError(b, b.store.Delete(b.Context(), "a", objects.Condition{}))
	b.sweep()
	slow.restart() // it must not take the temporary file for one of a dead agent
	b.settle()

	noError(b, errors.Join(w.Close(), <-written))
	b.settle()
	b.wantFiles()
}

func testFormerFolderWithStraysStays(b *trio) {
	b.put("a")
	clean, dirty := b.nodes[0], b.nodes[1]
	noError(b, os.WriteFile(filepath.Join(dirty.Path(), "00", strings.Repeat("0", 32)), []byte("unknown"), 0o600))
	noError(b, os.WriteFile(filepath.Join(clean.Path(), "incoming", strings.Repeat("0", 32)+".x"), []byte("half"), 0o600))
	clean.restart()
	dirty.restart()
	b.settle()
	if left, _ := os.ReadDir(filepath.Join(clean.Path(), "incoming")); len(left) > 0 {
		b.Errorf("got %v after a start, want no temporary file", left)
	}

	noError(b, errors.Join(clean.keeper.Retire(b.Context(), b.row()), dirty.keeper.Retire(b.Context(), b.row())))
	if _, err := os.Stat(clean.Path()); err == nil {
		b.Error("got the folder without strays, want it deleted")
	}
	if got := buckettest.Bodies(b, dirty.Path()); len(got) != 2 {
		b.Errorf("got the files %v, want the object and the stray", got)
	}
}

func testForcedMoveKeepsAnnouncedBodies(b *trio) {
	// The database has lost the commit, and still has the announcement.
	b.put("a")
	name := b.NameOf(b, "a")
	_, err := b.DB.Exec("DELETE framedb_objects, framedb_chunks FROM framedb_objects JOIN framedb_chunks USING (version)")
	noError(b, err)
	_, err = b.DB.Exec("INSERT INTO framedb_uploads VALUES (?, 0, 1)", name[:])
	noError(b, err)

	// The sweep comes before any keeper has heard of the move.
	b.forcedAt = time.UnixMilli(1)
	b.sweep()
	b.settle()
	if report := b.check(b.nodes[1]); report.Strays != 1 {
		b.Errorf("got %+v, want the body as a stray", report)
	}

	// A put that was abandoned after the move goes as usual.
	_, err = b.DB.Exec("INSERT INTO framedb_uploads VALUES (?, 0, 2)", name[:])
	noError(b, err)
	b.sweep()
	b.settle()
	b.wantFiles()
}

func testMemberWithoutASourceIsIncomplete(b *trio) {
	lacking := b.nodes[0]
	lacking.isDown.Store(true)
	b.put("a")
	lacking.isDown.Store(false)

	b.nodes[1].isDown.Store(true)
	b.nodes[2].isDown.Store(true)
	if err := b.round(lacking); err == nil || !strings.Contains(lacking.keeper.Files().Lacks, "is down") || lacking.keeper.Files().IsLost {
		b.Errorf("got %v and %+v, want the outage", err, lacking.keeper.Files())
	}

	b.nodes[2].isDown.Store(false)
	noError(b, b.round(lacking))
	b.wantFiles("a")
}

func testFormerFolderWithTheLastCopyStays(b *trio) {
	b.put("a")
	former := b.nodes[0]
	for _, n := range b.nodes[1:] {
		buckettest.FlipBit(b, b.fileOf(n, "a")) // no read has met these yet
	}
	b.move(0, "n4")
	b.settle()

	noError(b, former.keeper.Retire(b.Context(), b.row()))
	if got, err := os.ReadFile(b.fileOf(former, "a")); err != nil || !bytes.Equal(got, contentOf("a")) {
		b.Errorf("got %d bytes and %v, want the only intact copy", len(got), err)
	}
}

// moveDisk replaces the first member by a new node that has its folder, with a database in it.
func (b *trio) moveDisk() (next *trioNode, database string) {
	former, next := b.nodes[0], b.newNode("n4")
	former.service.Folders().ReleaseFolders()
	noError(b, os.Rename(former.Path(), next.Path()))
	b.nodes = []*trioNode{next, b.nodes[1], b.nodes[2]}

	database = filepath.Join(next.Path(), "database", "data")
	noError(b, os.MkdirAll(database, 0o700))
	return next, database
}

func testNewMemberTakesAMovedDisk(b *trio) {
	b.put("a")
	next, database := b.moveDisk()
	b.place(next)
	b.settle()
	b.wantFiles("a")

	if _, err := os.Stat(database); err == nil {
		b.Error("got the outdated database, which an adoption would prefer")
	}
}

func testNewMemberLeavesAnAdoptedFolder(b *trio) {
	next, database := b.moveDisk()
	for _, claim := range []string{`"deployment": "theirs", "node": "n9"`, `"deployment": "ours", "node": "n2"`} {
		noError(b, os.WriteFile(filepath.Join(next.Path(), "bucket.json"), []byte(`{"claim": {"turn": 2, `+claim+`}}`), 0o600))

		err := next.keeper.Place(b.row(), false)
		if _, missing := os.Stat(database); !errors.Is(err, wire.ErrConflict) || missing != nil {
			b.Errorf("%s: got %v and %v, want a refusal that leaves the database", claim, err, missing)
		}

		noError(b, next.keeper.Remove(b.row()))
		if _, err := os.Stat(database); err != nil {
			b.Fatalf("%s: got %v after a removal, want the folder of the other agent", claim, err)
		}
	}
}

func testWalkFindsAShortFile(b *trio) {
	b.put("a")
	unlisted := b.nodes[0]
	file := b.fileOf(unlisted, "a")
	noError(b, errors.Join(os.Chmod(file, 0o600), os.Truncate(file, 1)))

	// An agent with an older view has taken the member for a former one.
	_, err := b.DB.Exec("DELETE FROM framedb_members WHERE node = ?", string(unlisted.name))
	noError(b, err)
	b.settle()
	b.wantFiles("a")
}

func testFetchCombinesDamagedCopies(b *trio) {
	content := testkit.Noise("a", 4<<20)
	_, err := b.store.Put(b.Context(), "a", bytes.NewReader(content), objects.PutOptions{})
	noError(b, err)

	// Only the first member has the end, and only the others have the beginning.
	for i, offset := range []int{0, len(content) - 1, len(content) - 1} {
		damaged := bytes.Clone(content)
		damaged[offset]++
		file := b.fileOf(b.nodes[i], "a")
		noError(b, errors.Join(os.Chmod(file, 0o600), os.WriteFile(file, damaged, 0o600)))
	}

	b.check(b.nodes[0])
	b.settle()
	for _, n := range b.nodes {
		if got, err := os.ReadFile(b.fileOf(n, "a")); err != nil || !bytes.Equal(got, content) {
			b.Errorf("%s: got %v or other bytes, want the mended file", n.name, err)
		}
	}
}

func testReadOfASweptBodyIsNoOutage(b *trio) {
	b.put("a")
	b.nodes[0].isDown.Store(true)

	// The object goes after the read has found its row. The read must not wait for the member that is down.
	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()
	b.nodes[0].onOutage = func() {
		b.nodes[0].onOutage = cancel
		noError(b, b.store.Delete(ctx, "a", objects.Condition{}))
		b.sweep()
		b.settle()
	}

	if _, _, err := b.store.ReadAll(ctx, "a", buckettest.BodySize); !errors.Is(err, wire.ErrNotFound) {
		b.Errorf("got %v, want ErrNotFound", err)
	}
}

func TestKeeperIsIncompleteWhileARoundHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &idleCatalog{}
		service := buckets.New(buckets.Config{
			Node: "n1", Dir: t.TempDir(), View: state.New().View,
			Catalogs: func(_ context.Context, _ wire.FrameDBID, f func(bodies.Catalog) error) error { return f(disk) },
		})
		defer service.Folders().ReleaseFolders()

		keeper, row := service.Members().NewKeeper(slog.New(slog.DiscardHandler)), rowOfMembers(&trioNode{name: "n1"})
		wantComplete := func(want bool) {
			t.Helper()
			if got := keeper.Files(); (got.Lacks == "") != want {
				t.Errorf("got %+v, want that complete is %v", got, want)
			}
		}
		noError(t, errors.Join(keeper.Place(row, false), keeper.Round(t.Context(), row)))
		wantComplete(true)

		disk.onDebts = func() {
			wantComplete(true)
			<-time.After(time.Minute)
			wantComplete(false)
		}
		noError(t, keeper.Round(t.Context(), row))
		<-time.After(time.Minute)
		wantComplete(true)

		// The walk has seen the folder from before this order.
		disk.onDebts = func() { noError(t, keeper.Place(row, false)) }
		noError(t, keeper.Round(t.Context(), row))
		wantComplete(false)
	})
}

// idleCatalog is the database of an empty bucket.
type idleCatalog struct {
	bodies.Catalog
	// onDebts may be nil.
	onDebts func()
}

type idleRoster struct {
	bodies.Roster
	catalog *idleCatalog
}

func (c *idleCatalog) Roster(wire.NodeName) bodies.Roster { return idleRoster{catalog: c} }
func (*idleCatalog) Bytes(context.Context) (int64, error) { return 0, nil }

func (idleRoster) IsListed(context.Context) (bool, error)                    { return true, nil }
func (idleRoster) Enlist(context.Context, []wire.NodeName) error             { return nil }
func (idleRoster) Walk(context.Context, func(bodies.Name, int64) bool) error { return nil }
func (idleRoster) Checker(func(bodies.Entry)) bodies.Checker                 { return nil }

func (r idleRoster) Debts(context.Context, bodies.Name, int) ([]bodies.Debt, error) {
	if r.catalog.onDebts != nil {
		r.catalog.onDebts()
	}
	return nil, nil
}
