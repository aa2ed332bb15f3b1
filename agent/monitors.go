package agent

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/agent/health"
	"github.com/framedb/framedb/agent/health/diskspace"
	"github.com/framedb/framedb/internal/lib/clocks"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/persistent/buckets/checks"
)

// monitorBuckets starts the slow check, the upkeep of links, the moves, and the search for findings of buckets.
func monitorBuckets(_ context.Context, a *agent) error {
	a.bucketMonitor = checks.NewMonitor(a.buckets.Checks(), a.metrics, a.log)
	a.unsaved = &health.UnsavedResults{Buckets: a.buckets, Node: a.node, View: a.store.View, Catalogs: a.objects.WithCatalog,
		Backups: a.backups, TakesPaths: a.backups.paths != nil}
	a.versions = health.VersionCheck{Buckets: a.buckets, Repos: a.backups.repos}

	a.runLoop("bucket monitor", func(ctx context.Context) {
		var loops sync.WaitGroup
		defer loops.Wait()

		loops.Go(func() { a.buckets.Links().Run(ctx) })
		loops.Go(func() { a.buckets.Moves().Run(ctx) })
		loops.Go(func() { a.versions.Run(ctx) })
		loops.Go(func() { a.unsaved.Run(ctx) })
		a.bucketMonitor.Run(ctx)
	})
	return nil
}

// openClocks comes before all parts that delete by age.
func openClocks(_ context.Context, a *agent) error {
	var lastSeen time.Time
	if info, err := os.Stat(a.dir.Join(datadir.ClockFile)); err == nil {
		lastSeen = info.ModTime()
	}

	a.clocks = clocks.New(lastSeen)
	return nil
}

// watchClocks compares this node's clock with the others, once the store knows them.
func watchClocks(_ context.Context, a *agent) error {
	a.runLoop("clocks", func(ctx context.Context) {
		for ok := a.store.WaitReady(ctx) == nil; ok; ok = retry.Sleep(ctx, health.ClockInterval) {
			a.clockCheck().Compare(ctx)
		}
	})
	return nil
}

func (a *agent) clockCheck() health.ClockCheck {
	return health.ClockCheck{Node: a.node, Clocks: a.clocks, Dir: a.dir, Log: a.log, Members: a.members, AskReady: a.askReady}
}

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
		for retry.Sleep(ctx, retry.NextTick(health.SpaceInterval)) {
			a.meter.Update(ctx)
		}
	})
	return nil
}

// storageLimit returns the limit of persistent instances on the disk of a directory.
func (a *agent) storageLimit(dir string) health.DiskLimit {
	return limitOn(a, dir, config.StorageMinimumOn(&a.cfg, dir))
}

// spoolLimit returns the limit of the spool, and of the segments that wait.
func spoolLimit(a *agent) health.DiskLimit {
	return limitOn(a, a.cfg.DataDir, config.SpoolMinimum(&a.cfg))
}

func limitOn(a *agent, dir string, minimum diskspace.Minimum) health.DiskLimit {
	disk := a.meter.Of(dir)
	return func() (int64, string) { return disk.Limit(minimum) }
}

// registerHealth registers the findings of all parts, causes before their effects, and the gauges.
func registerHealth(_ context.Context, a *agent) error {
	node := &health.Parts{
		Node: a.node, Config: &a.cfg, Dir: a.dir, Store: a.store, Gossip: a.gossip, Driver: a.driver,
		Objects: a.objects, Damaged: &a.damaged, Backups: a.backups, SQLite: a.sqlite, Actors: a.actors, Outages: &a.outages, Crashes: a.crashes,
		Ingest: a.ingest.Service, Disks: a.disks, Repairs: &a.repairs, Certs: a.certs, RedisTLS: a.redisTLS,
		Ready: a.ready, Members: a.members, Servers: a.servers, Inputs: a.ingest.intake.Inputs, IngestProblems: a.ingest.degraded,
	}

	a.health.Register(node.MachineFindings, a.security().Findings, a.space.Findings)
	a.health.Register(a.recorder.Findings)
	a.health.Register(node.ConnectionFindings, node.DamageFindings, a.bucketMonitor.Findings, a.buckets.Links().Findings)
	a.health.Register(node.DataFindings, a.clockCheck().Findings, a.mover.Findings, node.TornBackupFindings)
	a.health.Register(a.versions.Findings, a.traitFindings, a.unsaved.Findings, a.disks.Findings, node.WorkFindings)
	registerCameraHealth(a)
	a.health.Register(node.CertificateFindings, node.IngestFindings, a.ingest.queues.Findings)
	return a.metrics.Register(node)
}

func watchOtherDisks(_ context.Context, a *agent) error {
	a.disks = &health.OtherDisks{Node: a.node, DataDir: a.cfg.DataDir, CheckBodies: a.buckets.Folders().CheckWritable}
	a.disks.Paths = func() []string {
		paths := []string{a.cfg.BodiesDir}
		for _, target := range a.backups.Targets() {
			if target.Directory != "" {
				paths = append(paths, target.Directory)
			}
		}
		return paths
	}

	a.runLoop("other disks", func(ctx context.Context) {
		for pause := time.Duration(0); retry.Sleep(ctx, pause); pause = retry.NextTick(health.OtherDisksInterval) {
			a.disks.Measure()
		}
	})
	return nil
}

func watchSpace(_ context.Context, a *agent) error {
	a.space = &health.SpaceMonitor{Node: a.node, Dir: a.dir.Join(datadir.StorageDir), LimitOn: a.storageLimit, View: a.store.View, Objects: a.objects, Log: a.log,
		Locator: a.locator(), Buckets: a.buckets, Local: a.storage.StorageNodeBound(), RoomOn: a.roomOn}
	a.space.Trims = a.recorder.Trims
	a.runLoop("disk space", func(ctx context.Context) {
		for retry.Sleep(ctx, retry.NextTick(health.SpaceInterval)) {
			a.space.MeasureAll(ctx)
		}
	})
	return nil
}

func watchSizes(_ context.Context, a *agent) error {
	sizes := &health.Sizes{Node: a.node, View: a.store.View, Usage: a.objects.Usage, IsIdle: a.buckets.IsIdle, UsedMemory: a.actors.UsedMemory}
	a.runLoop("sizes", func(ctx context.Context) {
		for retry.Sleep(ctx, retry.NextTick(health.SizesInterval)) {
			sizes.Measure(ctx)
		}
	})
	return a.metrics.Register(sizes)
}
