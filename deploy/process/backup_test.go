package process_test

import (
	"os"
	"path/filepath"
	"testing"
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
