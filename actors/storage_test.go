package actors_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/actors"
	"github.com/framedb/framedb/actors/memory"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/external"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

// storageOf returns the storage dependencies for a driver. The faulty driver starts no
// server, so it gets a fake database.
func storageOf(d deploy.Driver) actors.Storage {
	if f, ok := d.(*faultyDriver); ok {
		return actors.Storage{Driver: f, External: f, Database: readyDatabase{}}
	}
	driver, ok := d.(deploy.StorageDriver)
	if !ok {
		driver = newFaultyDriver()
	}
	return actors.Storage{Driver: driver, External: external.New(), Database: database{}}
}

type readyDatabase struct{}

func (readyDatabase) Ask(context.Context, sqlstore.Server) (wire.Engine, string, error) {
	return wire.EngineMariaDB, "10", nil
}
func (readyDatabase) Prepare(context.Context, sqlstore.Server) error { return nil }

// database is the real implementation.
type database struct{}

func (database) Ask(ctx context.Context, at sqlstore.Server) (wire.Engine, string, error) {
	info, err := at.Ask(ctx)
	return info.Engine, info.Version, err
}

func (database) Prepare(ctx context.Context, at sqlstore.Server) error { return at.Prepare(ctx) }

func onDisk(change ...func(*wire.StorageSpec)) wire.StorageSpec {
	s := wire.StorageSpec{NodeTag: tag}
	for _, c := range change {
		c(&s)
	}
	return s
}

func (s *store) disk(id wire.FrameDBID) wire.PersistentInstance {
	row, ok := s.View().Persistent(id)
	if !ok {
		return wire.PersistentInstance{}
	}
	return *row
}

// A pinned instance is taken over only for removal. Its node deletes the files when it
// returns.
func TestPinnedInstanceStaysOnItsNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b1, b2, d1, d2 := twoAgents(t)
		b1.start()
		b2.start()
		b1.store.must(t, state.CreateStorage{ID: "corpus", Spec: onDisk()})
		<-time.After(10 * time.Second)
		s := b1.store.disk("corpus").Status
		if s.Owner != node || s.Phase != wire.PhaseReady || s.ObservedGeneration != 1 || s.URL != "mysql://192.0.2.1:4000" || s.Engine != wire.EngineMariaDB {
			t.Fatalf("it is %+v", s)
		}

		b1.replica.Cut(true)
		b1.gossip.elect(secondNode)
		b1.gossip.set(node, false)
		<-time.After(5 * time.Minute)
		s = b1.store.disk("corpus").Status
		if s.Owner != node || s.Phase != wire.PhaseDegraded || s.Reason != "its data is on node node-1, which is gone" {
			t.Errorf("its node is gone, and it is %+v", s)
		}
		b1.gossip.set(node, true)
		b1.replica.Cut(false)
		<-time.After(time.Minute)
		if s = b1.store.disk("corpus").Status; s.Phase != wire.PhaseReady || s.OwnerEpoch != 1 {
			t.Errorf("its node is back, and it is %+v", s)
		}
		if n := d2.observed(disk("corpus")); n > 0 {
			t.Errorf("the other node looked %d times", n)
		}

		b1.replica.Cut(true)
		b1.gossip.set(node, false)
		<-time.After(time.Minute)
		b1.store.must(t, state.RemoveStorage{ID: "corpus"})
		<-time.After(2 * time.Minute)
		if _, known := b1.store.View().Persistent("corpus"); known || d1.deployedNames() != "[disk/corpus]" {
			t.Errorf("it is stored: %v; its node has %s", known, d1.deployedNames())
		}
		b1.gossip.set(node, true)
		b1.replica.Cut(false)
		<-time.After(time.Minute)
		if left := b1.store.View().LeftoversOn(node); d1.deployedNames() != "[]" || len(left) > 0 {
			t.Errorf("its node has %s, and %d leftovers", d1.deployedNames(), len(left))
		}
		b1.stop()
		b2.stop()
	})
}

func TestLeftoverOfABucketIsSetAside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b1, b2, d1, _ := twoAgents(t)
		b1.start()
		b2.start()
		b1.store.must(t, state.CreateStorage{ID: "corpus", Spec: onDisk()})
		<-time.After(10 * time.Second)

		b1.replica.Cut(true)
		b1.gossip.elect(secondNode)
		b1.gossip.set(node, false)
		d1.setData(deploy.StorageData{Place: "disk", Bucket: "0123456789abcdef"})
		<-time.After(time.Minute)
		b1.store.must(t, state.RemoveStorage{ID: "corpus"})
		<-time.After(2 * time.Minute)

		b1.gossip.set(node, true)
		b1.replica.Cut(false)
		<-time.After(time.Minute)
		if left := b1.store.View().LeftoversOn(node); d1.deployedNames() != "[aside/corpus]" || len(left) > 0 {
			t.Errorf("got %s and %d leftovers, want only the database that is set aside", d1.deployedNames(), len(left))
		}
		b1.stop()
		b2.stop()
	})
}

// A draining node keeps pinned instances and hands over external ones.
func TestDrainingNodeKeepsPinnedInstances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b1, b2, d1, d2 := twoAgents(t)
		b1.store.must(t,
			state.CreateStorage{ID: "corpus", Spec: onDisk()},
			state.AssignOwner{Item: state.Item{Storage: "corpus"}, Owner: node},
			state.CreateStorage{ID: "theirs", Spec: onDisk(func(s *wire.StorageSpec) { s.External = &wire.ExternalStorage{Address: "db:4000"} })},
			state.AssignOwner{Item: state.Item{Storage: "theirs"}, Owner: node},
			state.DrainNode{Name: node, Draining: true})
		b1.start() // only now, or the assigner would race with the commands above
		b2.start()
		<-time.After(time.Minute)
		if s := b1.store.disk("corpus").Status; s.Owner != node || s.Phase != wire.PhaseReady {
			t.Errorf("what is on the disk is %+v", s)
		}
		if s := b1.store.disk("theirs").Status; s.Owner != secondNode || s.Phase != wire.PhaseReady {
			t.Errorf("what is on an external server is %+v", s)
		}
		if d2.deployedNames() != "[disk/theirs]" || !strings.Contains(d1.deployedNames(), "disk/corpus") {
			t.Errorf("the nodes have %s and %s", d1.deployedNames(), d2.deployedNames())
		}
		b1.stop()
		b2.stop()
	})
}

func TestStorageRemovalFailureIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFaultyDriver()
		fx := newFixture(t, d).start()
		fx.store.must(t, state.CreateStorage{ID: "corpus", Spec: onDisk()})
		<-time.After(10 * time.Second)
		d.removesWith(errors.New("a disk that is broken"))
		fx.store.must(t, state.RemoveStorage{ID: "corpus"})
		<-time.After(10 * time.Second)
		if s := fx.store.disk("corpus").Status; s.Phase != wire.PhaseRemoving || !strings.Contains(s.Reason, "a disk that is broken") {
			t.Errorf("it is %+v", s)
		}
		d.removesWith(nil)
		<-time.After(10 * time.Second)
		if _, known := fx.store.View().Persistent("corpus"); known || d.deployedNames() != "[]" {
			t.Errorf("it is stored: %v, and there is %s", known, d.deployedNames())
		}
		fx.stop()
	})
}

// A crashing storage actor is reported and does not affect others.
func TestStorageActorCrashIsIsolated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFaultyDriver()
		d.onObserve(disk("corpus"), func() error { panic("a fault of ours") })
		fx := newFixture(t, d).start()
		fx.store.must(t, state.CreateStorage{ID: "corpus", Spec: onDisk()}, state.CreateStorage{ID: "other", Spec: onDisk()})
		<-time.After(10 * time.Second)
		if s := fx.store.disk("corpus").Status; !strings.Contains(s.Reason, "its storage actor crashed") {
			t.Errorf("it is %+v", s)
		}
		if wrong := fx.Degraded(); len(wrong) != 1 || !strings.HasPrefix(wrong[0], "persistent instance corpus: its storage actor crashed") {
			t.Errorf("degraded: %q", wrong)
		}
		if s := fx.store.disk("other").Status; s.Phase != wire.PhaseReady {
			t.Errorf("another one is %+v", s)
		}
		fx.stop()
	})
}

// backups is a fake whose backups are due every half hour and fail with err.
type backups struct {
	mu   sync.Mutex
	runs int   // guarded by mu
	err  error // guarded by mu
}

func (b *backups) Due(_ wire.FrameDBID, plan wire.BackupPlan, last, now time.Time) (bool, error) {
	if plan.Target != "s3" {
		return false, wire.Errorf(wire.CodeInvalidArgument, "no target %s", plan.Target)
	}
	return now.Sub(last) >= 30*time.Minute, nil
}

func (b *backups) Run(ctx context.Context, id wire.FrameDBID, _ wire.BackupPlan) (string, time.Time, error) {
	start := time.Now()
	select {
	case <-time.After(time.Minute): // it takes its time
	case <-ctx.Done():
		return "", start, ctx.Err()
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.runs++
	if b.err != nil {
		return "", start, b.err
	}
	return fmt.Sprintf("%s-%d", id, b.runs), start, nil
}

func (b *backups) setResult(err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.err = err
}

func (b *backups) runCount() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.runs
}

func TestBackupsRunOnSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, newFaultyDriver())
		fx.timing = memory.DefaultTiming()
		fake := &backups{}
		fx.storage.Backups = fake
		fx.start()
		fx.store.must(t, state.CreateStorage{ID: "corpus", Spec: onDisk(func(s *wire.StorageSpec) { s.Backup = &wire.BackupPlan{Schedule: "@daily", Target: "s3"} })})
		<-time.After(2 * time.Minute)
		s := fx.store.disk("corpus").Status
		if s.LastBackup != "corpus-1" || s.LastBackupAt.IsZero() || s.BackupReason != "" || s.Phase != wire.PhaseReady {
			t.Errorf("the first is made, and it is %+v", s)
		}
		first := s.LastBackupAt
		fake.setResult(errors.New("S3 is gone"))
		<-time.After(time.Hour)
		s = fx.store.disk("corpus").Status
		if s.LastBackup != "corpus-1" || !s.LastBackupAt.Equal(first) || !strings.Contains(s.BackupReason, "S3 is gone") || s.Phase != wire.PhaseReady {
			t.Errorf("a later one failed, and it is %+v", s)
		}
		if n := fake.runCount(); n < 3 || n > 5 {
			t.Errorf("it was tried %d times in half an hour", n-1)
		}
		fake.setResult(nil)
		<-time.After(15 * time.Minute)
		if s = fx.store.disk("corpus").Status; s.LastBackup == "corpus-1" || s.BackupReason != "" {
			t.Errorf("S3 is back, and it is %+v", s)
		}
		wrong := wire.BackupPlan{Schedule: "@daily", Target: "nowhere"}
		fx.store.must(t, state.UpdateStorage{ID: "corpus", UpdateStorage: wire.UpdateStorage{Backup: &wrong}})
		<-time.After(time.Minute)
		if s = fx.store.disk("corpus").Status; s.BackupReason != "no target nowhere" || s.Phase != wire.PhaseReady {
			t.Errorf("the plan is wrong, and it is %+v", s)
		}
		fx.stop()
	})
}

// sweeps counts what is swept.
type sweeps struct {
	mu sync.Mutex
	of map[wire.FrameDBID]int // guarded by mu
}

func (s *sweeps) Sweep(_ context.Context, id wire.FrameDBID) (objects.Swept, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.of[id]++
	return objects.Swept{}, nil
}

func (s *sweeps) SweepQuickly(ctx context.Context, id wire.FrameDBID) (objects.Swept, error) {
	return s.Sweep(ctx, id+" quickly")
}

// TestStorageIsSweptByOwner has every FrameDB swept by its owner alone, every ten minutes.
func TestStorageIsSweptByOwner(t *testing.T) {
	testkit.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		b1, b2, _, _ := twoAgents(t)
		s1, s2 := &sweeps{of: map[wire.FrameDBID]int{}}, &sweeps{of: map[wire.FrameDBID]int{}}
		b1.objects, b2.objects = s1, s2
		b1.timing, b2.timing = memory.DefaultTiming(), memory.DefaultTiming()
		b1.store.must(t,
			state.CreateStorage{ID: "corpus", Spec: onDisk()}, state.AssignOwner{Item: state.Item{Storage: "corpus"}, Owner: node},
			state.CreateClusters{Names: []wire.ClusterName{"alpha"}, Spec: spec(1)}, state.AssignOwner{Item: state.Item{Cluster: "alpha"}, Owner: node})
		b1.start() // only now, or the assigner would race with the commands above
		b2.start()
		<-time.After(101 * time.Minute)
		b1.stop()
		b2.stop()
		for _, id := range []wire.FrameDBID{"corpus", "alpha"} {
			if n := s1.of[id]; n < 9 || n > 11 {
				t.Errorf("%s was swept %d times in 101 minutes", id, n)
			}
		}
		if disk, memory := s1.of["corpus quickly"], s1.of["alpha quickly"]; disk < 1190 || memory > 0 {
			t.Errorf("%d quick sweeps of the database and %d of the cluster", disk, memory)
		}
		if len(s2.of) > 0 {
			t.Errorf("the other node swept %v", s2.of)
		}
	})
}
