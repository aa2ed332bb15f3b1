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
