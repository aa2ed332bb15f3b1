package process_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
)

// savedIn reports whether a key is in the one file that was saved in dir.
func (fx *fixture) savedIn(dir, key string) bool {
	fx.t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*", "dump.rdb"))
	if err != nil || len(files) != 1 {
		fx.t.Fatalf("%s holds the files %v, want one: %v", dir, files, err)
	}
	text, err := os.ReadFile(files[0])
	if err != nil {
		fx.t.Fatal(err)
	}
	return strings.Contains(string(text), key)
}

// A cluster that is set aside stops, and its data stays on disk.
func TestQuarantineKeepsData(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t)
	members := fx.create("alpha", specWithoutFailover(3))
	fx.do(members[0].Redis, "SET", "cam-1?0?0__1__1x1", "frame")
	dir, err := fx.SetAside(fx.ctx, "alpha")
	if err != nil || dir == "" {
		t.Fatalf("%q, %v", dir, err)
	}
	if left := fx.processes(); len(left) != 0 {
		t.Errorf("processes %v are left", left)
	}
	if d, err := fx.Observe(fx.ctx, "alpha"); err != nil || d.Exists {
		t.Errorf("after: %+v, %v", d, err)
	}
	if !fx.savedIn(dir, "cam-1?0?0__1__1x1") {
		t.Error("the frame is not in the file")
	}
	fx.open()
	fx.create("alpha", specWithoutFailover(1)) // its name is free, and a later start sweeps nothing
	if !fx.savedIn(dir, "cam-1?0?0__1__1x1") {
		t.Error("the frame is gone after a restart")
	}
}

func TestQuarantineKeepsNothingOfEmptyCluster(t *testing.T) {
	fx := newFixture(t)
	fx.create("alpha", spec(2))
	for range 2 {
		if dir, err := fx.SetAside(fx.ctx, "alpha"); err != nil || dir != "" {
			t.Errorf("%q, %v", dir, err)
		}
	}
	if left, err := leftIn(fx.cfg.Dir); err != nil || len(left) != 0 {
		t.Errorf("%v are left, %v", left, err)
	}
}

// A member that cannot save, as on a full disk, keeps running with its data.
func TestQuarantineDoesNotStopUnsavedMember(t *testing.T) {
	fx := newFixture(t)
	m := fx.create("alpha", spec(1))[0]
	fx.do(m.Redis, "SET", "k", "v")
	blocker := filepath.Join(fx.cfg.Dir, "alpha", "0", "dump.rdb", "x")
	if err := os.MkdirAll(blocker, 0o700); err != nil {
		t.Fatal(err)
	}
	if dir, err := fx.SetAside(fx.ctx, "alpha"); err == nil {
		t.Errorf("it is said to be in %q", dir)
	}
	if got := fx.do(m.Redis, "GET", "k"); got != "v" {
		t.Errorf("the key is %q", got)
	}
	if err := os.RemoveAll(filepath.Dir(blocker)); err != nil {
		t.Fatal(err)
	}
	dir, err := fx.SetAside(fx.ctx, "alpha")
	if err != nil || !fx.savedIn(dir, "k") {
		t.Errorf("%q, %v", dir, err)
	}
}
