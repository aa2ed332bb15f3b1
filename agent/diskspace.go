package agent

import (
	"context"
	"path/filepath"

	"github.com/framedb/framedb/agent/internal/config"
	"github.com/framedb/framedb/agent/internal/datadir"
	"github.com/framedb/framedb/agent/internal/diskspace"
	"github.com/framedb/framedb/internal/retry"
)

// meterDisks has a goroutine of its own, because counting the files of a large bucket takes long.
func meterDisks(_ context.Context, a *agent) error {
	a.meter = diskspace.New(diskspace.Config{
		Dirs: map[string]diskspace.Kind{
			filepath.Clean(a.cfg.BodiesDir):  diskspace.Objects,
			a.dir.Join(datadir.StorageDir):   diskspace.Objects,
			a.dir.Join(datadir.SpoolDir):     diskspace.Waiting,
			a.dir.Join(datadir.RecordingDir): diskspace.Waiting,
			a.dir.Join(datadir.RaftDir):      diskspace.State,
			a.dir.Join(datadir.ProcessDir):   diskspace.State,
			a.dir.Join(datadir.CacheDir):     diskspace.State,
		},
		Highest: func(dir string) int64 { return max(config.StorageMinFreeOn(&a.cfg, dir), config.SpoolMinFree(&a.cfg)) },
	})

	a.runLoop("disk usage", func(ctx context.Context) {
		for retry.Sleep(ctx, retry.NextTick(spaceInterval)) {
			a.meter.Update(ctx)
		}
	})
	return nil
}

// diskLimit is diskspace.Disk.Limit for one setting.
type diskLimit func() (minFree int64, whyFull string)

// storageLimit returns the limit of persistent instances on the disk of a directory.
func (a *agent) storageLimit(dir string) diskLimit {
	return limitOn(a, dir, config.StorageMinimumOn(&a.cfg, dir))
}

// spoolLimit returns the limit of the spool, and of the segments that wait.
func spoolLimit(a *agent) diskLimit { return limitOn(a, a.cfg.DataDir, config.SpoolMinimum(&a.cfg)) }

func limitOn(a *agent, dir string, minimum diskspace.Minimum) diskLimit {
	disk := a.meter.Of(dir)
	return func() (int64, string) { return disk.Limit(minimum) }
}
