package process_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
)

func TestPortConflictWithOtherAgentIsReported(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t)
	port := fx.applyStorage(disk, storageSpec(), secret("first")).Port
	fx.killStorage(disk)

	other := &fixture{t: t, ctx: fx.ctx, cfg: fx.cfg}
	dir := filepath.Join(filepath.Dir(fx.cfg.Dir), "o")
	other.cfg.Dir, other.cfg.SocketDir = filepath.Join(dir, "data"), filepath.Join(dir, "s")
	other.cfg.AnyPort, other.cfg.BaseStoragePort = false, port
	other.open()
	defer other.stopAll()
	other.applyStorage(disk, storageSpec(), secret("first"))

	err := fx.ApplyStorage(fx.ctx, disk, storageSpec(), secret("first"))
	for _, want := range []string{"FrameDB's own", dir, "run kill "} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v lacks %q", err, want)
		}
	}
}
