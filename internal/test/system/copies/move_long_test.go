//go:build replicated

package copies

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
)

// awaitStage returns when a move has reached a stage, or has passed it unseen.
func (s *site) awaitStage(observer *agenttest.Agent, to wire.NodeName, stages ...wire.MoveStage) (seen wire.MoveStage) {
	api := observer.Client()
	agenttest.Must(s.t, testkit.TryEvery(2*time.Millisecond, patience, func() error {
		p, err := api.PersistentInstance(s.t.Context(), instance)
		if err != nil || (p.Move == nil && p.Bodies.Node == to) {
			return err
		}

		for _, stage := range stages {
			if p.Move != nil && p.Move.Stage == stage {
				seen = stage
				return nil
			}
		}
		return fmt.Errorf("got %+v, want one of %v", p.Move, stages)
	}))
	return seen
}

// read gets the first object again and again. stop returns how often that was reported missing.
func (s *site) read() (stop func() int) {
	store := s.open()
	ctx, cancel := context.WithCancel(s.t.Context())

	var missing int
	var reader sync.WaitGroup
	reader.Go(func() {
		pace := time.NewTicker(5 * time.Millisecond)
		defer pace.Stop()

		for ; ctx.Err() == nil; <-pace.C {
			if _, _, err := store.ReadAll(ctx, "key-4", 1<<20); errors.Is(err, wire.ErrNotFound) || errors.Is(err, wire.ErrCorrupt) {
				missing++
			}
		}
	})

	return func() int {
		cancel()
		reader.Wait()
		return missing
	}
}

func TestBucketWithOneCopySurvivesAPowerCutInEachStageOfItsMove(t *testing.T) {
	s := newBucketSite(t)
	disks := s.mountDisks()
	s.createBucket("--node n1")
	stopWriting, stopReading := s.write(), s.read()

	stages := []wire.MoveStage{wire.MoveCopying, wire.MovePausing, wire.MovePaused, wire.MoveChecking, wire.MoveCleaning}
	from, to, observer := 0, 1, s.Agents[2]
	for i := range stages {
		for _, side := range []string{"old", "new"} {
			target := s.Agents[to].Name
			observer.AwaitOutput(fmt.Sprintf("bucket move %s --to %s --wait 1ms", instance, target), 5)
			seen := s.awaitStage(observer, target, stages[i:]...)

			victim := map[string]int{"old": from, "new": to}[side]
			s.Agents[victim].PowerOff()
			disks[victim].CutPower()
			t.Logf("cut the power of the %s node in the stage %q", side, seen)
			s.startAgents(s.Agents[victim])

			s.await("the move ends", func(p *wire.PersistentInstance) bool {
				return p.Move == nil && p.Bodies.Node == target && p.Status.Phase == wire.PhaseReady
			})
			if folder := folderOf(s.Agents[from]); folder != "" {
				t.Fatalf("got the old folder %s, want it deleted", folder)
			}
			s.awaitPuts()
			from, to = to, from
		}
	}

	stopWriting()
	if missing := stopReading(); missing > 0 {
		t.Errorf("got %d reads that found the object missing or damaged, want none", missing)
	}
	s.checkObjects(observer)
	observer.Framedb("bucket check "+instance, 0, "intact")
}

func TestBucketServesAgainWhenItsNewNodeDiesInThePause(t *testing.T) {
	s := newBucketSite(t)
	s.createBucket("--node n1")
	stop := s.write()

	from, to := s.Agents[0], s.Agents[1]
	from.Framedb("bucket move "+instance+" --to n2 --wait 1ms", 5)
	s.awaitStage(from, "n2", wire.MovePausing)
	to.KillServers()
	s.awaitPuts()
	s.awaitPuts()

	giveUp := "bucket move " + instance + " --to n1"
	from.AwaitStatus(6, "does not advance", "framedb "+giveUp)
	from.Framedb(giveUp, 0, "is on node n1: ready")

	s.startAgents(to)
	testkit.Until(t, "the unfinished copy is deleted", testkit.Holds(func() bool { return folderOf(to) == "" }))
	stop()
	s.checkObjects(to)
}

func TestBucketLeavesItsSetOnlyOnRequest(t *testing.T) {
	s := newSite(t, 3)
	s.StartReady()
	a := s.Agents[0]
	a.Framedb("bucket create video --node-tag site --each-node --wait 5m", 0)
	a.Framedb("object put video-n1/a "+agenttest.File(t, "text"), 0)

	a.Framedb("node drain n1", 0, "framedb bucket move video-n1 --to NEW --single")
	a.Framedb("bucket move video-n1 --to n2", 4, "give --single")
	a.Framedb("bucket move video-n1 --to n2 --single --wait 5m", 0, "is on node n2: ready")
	a.Framedb("object cat video-n1/a", 0, "text")
}

// beginPut returns when n1 has a part of a large object. finish sends the rest, and checks the object if that is acknowledged.
func (s *site) beginPut(a *agenttest.Agent) (finish func()) {
	store, err := a.Client().Objects(s.t.Context(), instance)
	agenttest.Must(s.t, err)
	key := objects.Key("through-" + a.Name)
	content := testkit.Noise(string(key), 8<<20)
	before := len(buckettest.Bodies(s.t, folderOf(s.Agents[0])))

	r, w := io.Pipe()
	result := make(chan error, 1)
	go func() {
		_, err := store.Put(s.t.Context(), key, r, objects.PutOptions{})
		r.Close()
		result <- err
	}()

	_, err = w.Write(content[:len(content)/2])
	agenttest.Must(s.t, err)
	testkit.Until(s.t, "the put has a file", testkit.Holds(func() bool { return len(buckettest.Bodies(s.t, folderOf(s.Agents[0]))) > before }))

	return func() {
		_, err := w.Write(content[len(content)/2:])
		w.CloseWithError(err)
		if err := <-result; err != nil {
			s.t.Logf("the put through %s has failed: %v", a.Name, err)
			return
		}

		if got, _, err := store.ReadAll(s.t.Context(), key, int64(len(content))); err != nil || !bytes.Equal(got, content) {
			s.t.Errorf("got %d bytes and %v for the acknowledged %s, want its content", len(got), err, key)
		}
	}
}

func TestBucketLosesNoPutThatOutlastsItsMoves(t *testing.T) {
	s := newBucketSite(t)
	s.createBucket("--node n1")
	a := s.Agents[0]

	finish := func(local, remote func()) {
		var puts sync.WaitGroup
		puts.Go(local)
		puts.Go(remote)
		puts.Wait()
	}

	// The database gets its former address again, but the file of the put has gone with the old folder.
	local, remote := s.beginPut(a), s.beginPut(s.Agents[2])
	a.Framedb("bucket move "+instance+" --to n2 --wait 5m", 0)
	a.Framedb("bucket move "+instance+" --to n1 --wait 5m", 0)
	finish(local, remote)

	local, remote = s.beginPut(a), s.beginPut(s.Agents[2])
	a.Framedb("bucket update "+instance+" --copies 3 --wait 5m", 0)
	finish(local, remote)
	s.awaitComplete(3)
	a.Framedb("bucket check "+instance, 0)
}

func TestBucketReturnsToItsOldFolderIfItCannotStartOnTheNewNode(t *testing.T) {
	s := newBucketSite(t)
	from, to := s.Agents[0], s.Agents[1]

	// An older MariaDB refuses the files of a newer one.
	program := filepath.Join(t.TempDir(), "mariadbd")
	script := "#!/bin/sh\ncase \"$*\" in *--datadir*) echo 'unsupported redo log format' >&2; exit 1;; esac\nexec /usr/sbin/mariadbd \"$@\"\n"
	agenttest.Must(t, os.WriteFile(program, []byte(script), 0o755))
	to.Env = append(to.Env, "FRAMEDB_MARIADBD="+program)

	s.createBucket("--node n1")
	s.write()()
	from.Framedb("bucket move "+instance+" --to n2 --wait 1ms", 5)
	s.awaitStage(from, "n2", wire.MoveChecking)

	wayBack := "bucket adopt " + instance + " --node n1"
	from.AwaitStatus(6, "does not advance", "framedb "+wayBack)
	from.AwaitStatus(6, "unsupported redo log format")
	if output, _ := from.RunStatus(); strings.Contains(output, "bucket repair") {
		t.Errorf("got the advice to repair the bucket, although the old folder is whole:\n%s", output)
	}

	to.MustStop()
	from.AwaitOutput(wayBack+" --wait 5m", 0)
	s.checkObjects(from)
}
