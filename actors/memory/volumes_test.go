package memory

import (
	"context"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

// releasingDriver counts the requests to delete volumes.
type releasingDriver struct {
	*fakeDeps
	releases int
}

func (d *releasingDriver) ReleaseVolumes(context.Context, wire.ClusterName) error {
	d.releases++
	return nil
}

func TestVolumesStayWhileTheClusterIsNotReady(t *testing.T) {
	t.Parallel()
	deps, w := newOwnerWorker(t)
	driver := &releasingDriver{fakeDeps: deps}
	w.cfg.Driver, w.cfg.Store = driver, deps.Store

	if res := w.round(t.Context()); res.Ready || driver.releases != 0 {
		t.Errorf("got %+v and %d releases, want none for a cluster without members", res, driver.releases)
	}
}

func TestVolumesAreReleasedOnlyUnderTheLease(t *testing.T) {
	t.Parallel()
	for expired, want := range map[bool]int{false: 1, true: 0} {
		deps, w := newOwnerWorker(t)
		driver := &releasingDriver{fakeDeps: deps}
		w.cfg.Driver, deps.lapsed = driver, expired

		w.releaseVolumes(t.Context())
		if driver.releases != want {
			t.Errorf("lease expired %v: got %d releases, want %d", expired, driver.releases, want)
		}
	}
}
