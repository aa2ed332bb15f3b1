package memory

import (
	"context"

	"github.com/framedb/framedb/client/wire"
)

// volumeReleaser is a driver whose volumes outlive their members.
type volumeReleaser interface {
	ReleaseVolumes(ctx context.Context, name wire.ClusterName) error
}

// releaseVolumes deletes the volumes that the cluster no longer uses. The cluster must be ready:
// until then, such a volume may hold the only copy. The next round retries a failure.
func (w *worker) releaseVolumes(ctx context.Context) {
	driver, ok := w.cfg.Driver.(volumeReleaser)
	if !ok || w.mayAct(ctx) != nil {
		return
	}

	// A hanging API server must not delay the next round, which may have to fail over.
	ctx, cancel := context.WithTimeout(ctx, 2*queryTimeout)
	defer cancel()
	if err := driver.ReleaseVolumes(ctx, w.cfg.Cluster); err != nil {
		w.cfg.Logger.Warn("could not delete unused volumes", "cluster", w.cfg.Cluster, "err", err)
	}
}
