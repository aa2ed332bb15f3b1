package agent

import (
	"cmp"
	"context"
	"fmt"

	"github.com/framedb/framedb/agent/internal/config"
	"github.com/framedb/framedb/agent/internal/datadir"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/findings"
	"github.com/framedb/framedb/internal/personal"
	"github.com/framedb/framedb/internal/storage/bodies"
	"github.com/framedb/framedb/internal/storage/buckets"
	"github.com/framedb/framedb/internal/storage/links"
	"github.com/framedb/framedb/internal/text/shell"
)

func openBuckets(_ context.Context, a *agent) error {
	stores, err := buckets.NewStores(a.cfg.Stores)
	if err != nil {
		return err
	}

	origins, err := links.NewOrigins(config.OriginsOf(&a.cfg))
	if err != nil {
		return err
	}

	cache, err := loadCache(a)
	if err != nil {
		return err
	}

	network := a.network()
	a.buckets = buckets.New(buckets.Config{
		Node: a.node, Dir: a.cfg.BodiesDir, DiskLimit: a.storageLimit(a.cfg.BodiesDir), View: a.store.View, Dial: network.Dial,
		Password: a.password, Cache: cache, Stores: stores, Origins: origins, Logger: a.log,
		HasDatabase: a.hasDatabase, Features: a.features(), Embedded: a.sqliteFiles.At, Alive: a.aliveOnceRegistered, Raft: a.store,
		Deployment: a.store.Deployment, ReceiptsDir: a.dir.Join(datadir.ReceiptsDir), AddrFlag: personal.AddrFlag(a.cfg.Personal),
		IsIdle: watchIdleDirectories(a).IsIdle,
		Catalogs: func(ctx context.Context, id wire.FrameDBID, f func(bodies.Catalog) error) error {
			return a.objects.WithCatalog(ctx, id, f) // a.objects is set before the first call
		},
	})

	a.lifecycle.started("buckets", func(context.Context) error {
		a.buckets.Close()
		return nil
	})
	return nil
}

// aliveOnceRegistered is like alive, for a part that starts before gossip. It returns nil until then.
func (a *agent) aliveOnceRegistered() map[wire.NodeName]bool {
	if !a.registered.Load() {
		return nil
	}
	return a.alive()
}

// releaseFolders is the stop of a part that starts before the driver. So no other agent can adopt a folder
// while its database is still ending.
func (a *agent) releaseFolders(context.Context) error {
	if a.buckets != nil {
		a.buckets.ReleaseFolders()
	}
	return nil
}

// hasDatabase implements buckets.Config.HasDatabase. Only its stamp can show that a database of data
// format 6 is another bucket's.
func (a *agent) hasDatabase(ctx context.Context, id wire.FrameDBID, identity string, inFolder bool) (bool, error) {
	folders, keepsFolders := cmp.Or(a.inPod.storageDriver(), a.storage).(deploy.FolderDriver)
	if !keepsFolders {
		return false, nil
	}

	var driver deploy.StorageDriver = folders
	if inFolder {
		driver = folders.InFolder(identity)
	}

	seen, err := driver.ObserveStorage(ctx, id)
	return seen.Data.Bucket == identity || seen.Data.Bucket == deploy.UnknownBucket, err
}

// measureBucket returns the findings of a bucket that this node owns, apart from those of its database's disk.
func (s *spaceMonitor) measureBucket(ctx context.Context, p *wire.PersistentInstance) (found []wire.Finding, err error) {
	if dir := s.buckets.Dir(p); dir != nil {
		found = s.unwritable(p, dir.Path())
		if room, err := dir.Room(); err == nil && room < minRoom {
			found = append(found, wire.Finding{Grade: wire.GradeWrong, Check: findings.Disk, Node: s.node, Storage: p.ID,
				What:   fmt.Sprintf("bucket %s refuses large objects: its disk on node %s is full, apart from storage_min_free", p.ID, s.node),
				Remedy: s.fullDiskRemedy(p, dir.Path()), Command: shell.Join("df", "-h", dir.Path())})
		}
	}

	limit := float64(buckets.Limit(p))
	if limit == 0 || s.trims(p.ID) {
		return found, nil
	}

	used, err := s.objects.Usage(ctx, p.ID)
	if percent := 100 * float64(used) / limit; err == nil && percent > nearlyFull {
		found = append(found, wire.Finding{Grade: wire.GradeWarning, Check: findings.Disk, Node: s.node, Storage: p.ID,
			What:   fmt.Sprintf("bucket %s uses %.0f %% of its size of %s, beyond which it refuses puts", p.ID, percent, p.Bodies.Size),
			Remedy: "Delete objects, or raise --size.", Command: findings.DoubleSize(p)})
	}
	return found, err
}

// unwritable returns a finding if an instance cannot make files in its folder, although there may be space.
func (s *spaceMonitor) unwritable(p *wire.PersistentInstance, folder string) []wire.Finding {
	why, remedy := buckets.WhyUnwritable(folder)
	if why == "" {
		return nil
	}

	return []wire.Finding{{Grade: wire.GradeWrong, Check: findings.Disk, Node: s.node, Storage: p.ID,
		What:   fmt.Sprintf("%s cannot make new files, so puts fail: %s on node %s %s", findings.NameOf(p), folder, s.node, why),
		Remedy: remedy, Command: shell.Join("df", "-i", folder)}}
}
