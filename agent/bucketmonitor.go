package agent

import (
	"context"
	"sync"

	"github.com/framedb/framedb/internal/storage/buckets"
)

// monitorBuckets starts the slow check, the upkeep of links, and the search for findings of buckets.
func monitorBuckets(_ context.Context, a *agent) error {
	a.bucketMonitor = buckets.NewMonitor(a.buckets, a.metrics, a.log)
	a.unsaved = &unsavedResults{buckets: a.buckets, node: a.node, view: a.store.View, catalogs: a.objects.WithCatalog,
		backups: a.backups, takesPaths: a.backups.paths != nil}
	a.versions = versionCheck{buckets: a.buckets, repos: a.backups.repos}

	a.runLoop("bucket monitor", func(ctx context.Context) {
		var loops sync.WaitGroup
		defer loops.Wait()

		loops.Go(func() { a.buckets.Links().Run(ctx) })
		loops.Go(func() { a.versions.watchVersions(ctx) })
		loops.Go(func() { a.unsaved.run(ctx) })
		a.bucketMonitor.Run(ctx)
	})
	return nil
}
