package process_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/newest"
)

func TestBackupFilesGoOnceRedisHasStoppedWritingThem(t *testing.T) {
	fx := newFixture(t)
	s := specWithoutFailover(1)
	s.Backup = true
	master := fx.create("alpha", s)[0].Redis

	for _, step := range []struct {
		appendOnly   string
		backup, kept bool
	}{{"yes", false, true}, {"no", true, true}, {"no", false, false}} {
		fx.do(master, "CONFIG", "SET", "appendonly", step.appendOnly)
		s.Backup = step.backup
		fx.apply("alpha", s)

		if _, err := os.Stat(filepath.Join(fx.cfg.Dir, "alpha", "0", "appendonlydir")); (err == nil) != step.kept {
			t.Errorf("%+v: got %v for the files", step, err)
		}
	}
}

func (fx *fixture) snapshotOf(ordinal int) string {
	return filepath.Join(fx.cfg.Dir, "alpha", fmt.Sprint(ordinal), "dump.rdb")
}

// settle applies a spec for as long as the driver asks for that, as the cluster's owner does.
func (fx *fixture) settle(s wire.ClusterSpec) {
	fx.t.Helper()
	fx.eventually(func() error {
		found, err := fx.Observe(fx.ctx, "alpha")
		if err != nil || !found.FilesLost {
			return err
		}
		return errors.Join(errors.New("the driver asks for an Apply"), fx.Apply(fx.ctx, "alpha", s))
	})
}

func (fx *fixture) wantGone(path string) {
	fx.t.Helper()
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		fx.t.Errorf("got %v for %s, want no such file", err, path)
	}
}

func TestSnapshotOfAFullCopyDoesNotStayBesideABackup(t *testing.T) {
	fx := newFixture(t)
	s := specWithoutFailover(2)
	s.Backup = true
	members := fx.create("alpha", s)
	master, replica := members[0].Redis, members[1].Redis

	// A replica with data of its own stores its next copy in a file.
	fx.do(replica, "REPLICAOF", "NO", "ONE")
	fx.do(replica, "SET", "other", "content")
	fx.do(replica, "REPLICAOF", master.Host, master.Port)
	fx.synced("alpha", 2)

	fx.wantGone(fx.snapshotOf(1))
}

func TestSnapshotGoesWhenBackupIsSwitchedOff(t *testing.T) {
	fx := newFixture(t)
	s := specWithoutFailover(1)
	s.Backup = true
	master := fx.create("alpha", s)[0].Redis
	fx.do(master, "SAVE")

	fx.apply("alpha", s)
	if _, err := os.Stat(fx.snapshotOf(0)); err != nil {
		t.Errorf("with backup: got %v, want the file that an operator has saved", err)
	}

	s.Backup = false
	fx.do(master, "CONFIG", "SET", "appendonly", "no")
	fx.apply("alpha", s)
	fx.wantGone(fx.snapshotOf(0))
}

func TestSnapshotOfAStoppedMemberLoadsOnce(t *testing.T) {
	fx := newFixture(t)
	s := specWithoutFailover(1)
	master := fx.create("alpha", s)[0].Redis
	fx.do(master, "SET", "restored", "content")
	fx.do(master, "SAVE")

	for _, wantKeys := range []bool{true, false} {
		fx.killEverything("alpha")
		fx.apply("alpha", s)
		fx.settle(s)

		if got := fx.do(master, "INFO", "keyspace"); strings.Contains(got, "keys=1") != wantKeys {
			t.Errorf("got %q, want the key: %v", got, wantKeys)
		}
	}
}

func TestSnapshotStaysWhileRedisLoadsIt(t *testing.T) {
	fx := newFixture(t)
	s := specWithoutFailover(2)
	members := fx.create("alpha", s)
	master, replica := members[0].Redis, members[1].Redis
	fx.do(master, "CONFIG", "SET", "rdbcompression", "no")
	fx.do(master, "EVAL", "for i = 1, 3000 do redis.call('SET', i, string.rep('x', 1024)) end return 'OK'", 0)

	// The replica takes minutes to load its next copy, and answers between the keys.
	fx.do(replica, "CONFIG", "SET", "key-load-delay", 50_000, "loading-process-events-interval-bytes", 1024)
	fx.do(replica, "REPLICAOF", "NO", "ONE")
	fx.do(replica, "SET", "other", "content")
	fx.do(replica, "REPLICAOF", master.Host, master.Port)
	fx.eventually(func() error {
		if got := fx.do(replica, "INFO", "persistence"); !newest.IsLoading(got) {
			return fmt.Errorf("got %q, want a Redis that is loading", got)
		}
		return nil
	})

	fx.apply("alpha", s)
	if _, err := os.Stat(fx.snapshotOf(1)); err != nil {
		t.Errorf("got %v, want the file that Redis is loading", err)
	}
	fx.do(replica, "CONFIG", "SET", "key-load-delay", 0)
}

func TestBackupFilesGoAfterAMemberHasMissedTheSwitch(t *testing.T) {
	fx := newFixture(t)
	s := specWithoutFailover(1)
	s.Backup = true
	fx.create("alpha", s)
	fx.killEverything("alpha")

	s.Backup = false
	fx.apply("alpha", s)
	fx.settle(s)
	fx.wantGone(filepath.Join(fx.cfg.Dir, "alpha", "0", "appendonlydir"))
}

func TestBackupThatCannotBeReadHoldsItsCluster(t *testing.T) {
	fx := newFixture(t)
	s := specWithoutFailover(2)
	s.Backup = true
	members := fx.create("alpha", s)
	fx.do(members[0].Redis, "SET", "frame", "content")
	fx.killEverything("alpha")
	fx.removeFiles("alpha/0/appendonlydir/*.rdb")

	if err := fx.Apply(fx.ctx, "alpha", s); err == nil {
		t.Error("got no error, want that of the backup")
	}
	if got := fx.observe("alpha"); !got[0].Redis.Absent || got[1].Redis.Absent || got[1].Redis.Running {
		t.Errorf("got %+v, want an absent master and a waiting replica", got)
	}
}
