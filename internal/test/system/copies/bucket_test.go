package copies

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
)

// The bucket begins with one copy, so that its first objects have only been copied.
func TestBucketGrowsAndSurvivesTheActiveNodeWithItsDisk(t *testing.T) {
	t.Parallel()
	s := newBucketSite(t)
	s.createBucket("", "keeps one copy")
	stop := s.write()

	s.Agents[0].Framedb("bucket update "+instance+" --copies 3 --wait 5m", 0, "on nodes n", "3/3")
	s.Agents[0].Framedb("export", 0, "copies: 3")
	s.awaitPuts()
	s.wantNoFailure(stop)

	stop = s.write()
	active, standbys := s.roles()
	active.KillServers()
	agenttest.Must(t, os.RemoveAll(active.Dir))
	s.awaitPuts()
	deleted := s.deleteSome(2)

	survivor := standbys[0]
	survivor.AwaitStatus(6, "bucket "+instance+" has 2 of its 3 copies")
	fresh := s.Add("n4")
	fresh.StartReady()
	survivor.AwaitOutput("node remove "+string(active.Name)+" --yes", 0)
	s.awaitComplete(3)

	s.wantOneInterruption(stop) // of the puts that were going through the killed agent
	s.checkFolders(deleted...)
	s.checkObjects(fresh)

	// No read would meet the bad file.
	buckettest.FlipBit(t, buckettest.Bodies(t, folderOf(fresh))[0])
	survivor.Framedb("bucket check "+instance, 0, instance+" on n4: replacing 1 bad file", instance+" on "+string(survivor.Name))
	s.checkFolders()

	// A restored disk may have the file of a deleted object.
	stray := filepath.Join(folderOf(survivor), "00", strings.Repeat("0", 32))
	agenttest.Must(t, os.WriteFile(stray, []byte("deleted"), 0o600))
	survivor.Framedb("bucket check "+instance, 0, "stray: "+stray)
	survivor.AwaitOutput("status", 0, "on node "+string(survivor.Name)+" has files that belong to no object")

	survivor.Framedb("bucket adopt "+instance+" --rebuild", 4, "has three copies", "framedb bucket move")
	survivor.Framedb("bucket repair "+instance, 4, "has three copies", "framedb bucket move")
	survivor.Framedb("bucket remove "+instance+" --yes --wait 5m", 0)
	for _, a := range append(standbys, fresh) {
		if folder, dir, pids := folderOf(a), memberDir(a), a.PIDs("mariadbd"); folder+dir != "" || len(pids) > 0 {
			t.Errorf("%s: got %q, %q and the servers %v after the removal, want none", a.Name, folder, dir, pids)
		}
	}
}

func TestBucketRefusesCopiesThatCannotBeMet(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3)
	s.StartReady()

	a := s.Agents[0]
	for flags, want := range map[string]string{
		"--copies 2":                 "give 1 or 3",
		"--copies 3 --each-node":     "leave out copies or each_node",
		"--copies 3 --node n2":       "leave out node or copies",
		"--copies 3 --external db:1": "an external database decides",
		"--copies 3 --engine tidb":   "three copies run on MariaDB",
	} {
		output, code := a.Execute(t.Context(), strings.Fields("bucket create corpus --node-tag site "+flags)...)
		if code == 0 || !strings.Contains(output, want) {
			t.Errorf("%s: got %d and %q, want a refusal with %q", flags, code, output, want)
		}
	}
	a.Framedb("apply -f "+agenttest.File(t, "buckets: [{name: corpus, node_tag: site, node: n1, copies: 3}]"), 2, "omit node or copies")

	testkit.Eventually(t, testkit.Holds(func() bool {
		all, err := a.Client().PersistentInstances(t.Context())
		return err == nil && len(all) == 0
	}))
}

func TestBucketReadsAnotherCopyWhileItsOwnFileHangs(t *testing.T) {
	t.Parallel()
	s := newBucketSite(t)
	s.createBucket("--copies 3")
	s.write()()
	s.checkFolders()

	// Opening a FIFO blocks until it has a writer.
	reader := s.Agents[0]
	for _, path := range buckettest.Bodies(t, folderOf(reader)) {
		agenttest.Must(t, errors.Join(os.Remove(path), syscall.Mkfifo(path, 0o444)))
	}

	store, err := reader.Client().Objects(t.Context(), instance)
	agenttest.Must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), testkit.PollTimeout)
	defer cancel()

	for key, want := range s.ledger {
		if got, _, err := store.ReadAll(ctx, key, int64(len(want))); err != nil || string(got) != want {
			t.Fatalf("got %d bytes and %v for %s, want the %d of another copy", len(got), err, key, len(want))
		}
	}
}
