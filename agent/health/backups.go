package health

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/lib/shell"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/transfer/backup"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// manyResults is the number of results from which a bucket without a backup gets a notice.
	manyResults = 1000
	// UnsavedInterval is the pause between two counts of a bucket's results.
	UnsavedInterval = 10 * time.Second
	// verdictLife is how long the targets are not asked again, unless this agent makes a backup.
	verdictLife = 10 * time.Minute
	// verdictTimeout limits the requests for one bucket.
	verdictTimeout = time.Minute
)

// UnsavedResults reports this node's buckets that have many results, but neither a backup nor a schedule.
type UnsavedResults struct {
	Node     wire.NodeName
	View     func() *state.View
	Catalogs bodies.Catalogs
	Backups  BackupTargets
	Buckets  *buckets.Service
	// TakesPaths is true if any directory can be a target, as on a personal agent.
	TakesPaths bool

	mu       sync.Mutex
	verdicts map[wire.FrameDBID]backupVerdict // guarded by mu; replaced, never changed
}

// BackupTargets are the agent's places for backups.
type BackupTargets interface {
	Targets() []wire.BackupTarget
	Repository(wire.BackupTargetName) (*backup.Repository, error)
}

// backupVerdict is what the targets have said about a bucket with many results.
type backupVerdict struct {
	isUnsaved bool
	at        time.Time
	completed int64 // the backups that this agent had made by then
}

func (u *UnsavedResults) Run(ctx context.Context) {
	for retry.Sleep(ctx, retry.NextTick(UnsavedInterval)) {
		u.Look(ctx, time.Now())
	}
}

// needsBackups leaves out an external database, whose copies FrameDB cannot count.
func (u *UnsavedResults) needsBackups(p *wire.PersistentInstance) bool {
	return p.Layout().IsBucket() && p.External == nil && p.Backup == nil && p.Status.Owner == u.Node && findings.Answers(p)
}

func (u *UnsavedResults) Look(ctx context.Context, now time.Time) {
	before, completed := u.snapshot(), u.completed()

	verdicts := map[wire.FrameDBID]backupVerdict{}
	for _, p := range u.View().PersistentInstances() {
		if _, hasMany := before[p.ID]; !u.needsBackups(p) || (!hasMany && u.Buckets.IsIdle(p)) {
			continue
		}

		limited, cancel := context.WithTimeout(ctx, verdictTimeout)
		if old, found := before[p.ID]; found && old.completed == completed && now.Sub(old.at) < verdictLife {
			verdicts[p.ID] = old
		} else if u.hasManyResults(limited, p.ID) {
			// Without a verdict there is no notice, and the next round asks again.
			if isSaved, err := u.hasBackup(limited, p.ID); err == nil {
				verdicts[p.ID] = backupVerdict{isUnsaved: !isSaved, at: now, completed: completed}
			}
		}
		cancel()
	}

	u.mu.Lock()
	defer u.mu.Unlock()
	u.verdicts = verdicts
}

func (u *UnsavedResults) snapshot() map[wire.FrameDBID]backupVerdict {
	u.mu.Lock()
	defer u.mu.Unlock()

	return u.verdicts
}

func (u *UnsavedResults) completed() (n int64) {
	for _, target := range u.Backups.Targets() {
		if repo, err := u.Backups.Repository(target.Name); err == nil {
			n += repo.Completed()
		}
	}
	return n
}

func (u *UnsavedResults) hasManyResults(ctx context.Context, id wire.FrameDBID) bool {
	var results []bodies.Entry
	err := u.Catalogs(ctx, id, func(catalog bodies.Catalog) (err error) {
		results, err = catalog.List(ctx, jobwire.Root, "", manyResults)
		return err
	})
	return err == nil && len(results) == manyResults
}

// hasBackup fails if it finds none and a target cannot be asked, such as a disk that is unplugged.
func (u *UnsavedResults) hasBackup(ctx context.Context, id wire.FrameDBID) (_ bool, failure error) {
	for _, target := range u.Backups.Targets() {
		repo, err := u.Backups.Repository(target.Name)
		if err != nil {
			continue
		}

		all, err := repo.List(ctx, id)
		if len(all) > 0 {
			return true, nil
		}
		failure = errors.Join(failure, err)
	}
	return false, failure
}

func (u *UnsavedResults) Findings() (list []wire.Finding) {
	verdicts := u.snapshot()
	for _, p := range u.View().PersistentInstances() {
		if verdicts[p.ID].isUnsaved && u.needsBackups(p) {
			list = append(list, u.finding(p.ID))
		}
	}
	return list
}

func (u *UnsavedResults) finding(id wire.FrameDBID) wire.Finding {
	f := wire.Finding{Grade: wire.GradeWarning, Check: findings.Backups, Notice: true, Storage: id,
		What: fmt.Sprintf("bucket %s has %d or more results and no backup, so one bad disk would lose them", id, manyResults)}

	if u.TakesPaths {
		f.Remedy = "Prepare a directory on another disk with framedb backup init DIRECTORY, and back the bucket up there."
		f.Command = shell.Join("framedb", "backup", "create", string(id), "--target", "DIRECTORY")
		return f
	}

	target := "TARGET"
	f.Remedy = "Add a directory on another disk, or a location in S3, to the setting backup_targets. Restart the agent, and schedule backups."
	if all := u.Backups.Targets(); len(all) > 0 {
		target, f.Remedy = string(all[0].Name), "Schedule backups."
	}
	f.Command = shell.Join("framedb", "bucket", "update", string(id), "--backup", "@daily", "--backup-target", target, "--backup-keep", "7")
	return f
}

// versionsInterval is how long a finding about an S3 bucket's versions may outlast its remedy.
const versionsInterval = time.Minute

// VersionCheck watches the versioning of S3 buckets.
type VersionCheck struct {
	Buckets *buckets.Service
	Repos   map[wire.BackupTargetName]*backup.Repository
}

// Run notices the stores and backup targets that keep what is deleted. It returns when ctx has ended.
func (v VersionCheck) Run(ctx context.Context) {
	for pause := time.Duration(0); retry.Sleep(ctx, pause); pause = retry.NextTick(versionsInterval) {
		v.Buckets.Stores().WatchVersions(ctx)
		for _, repo := range v.Repos {
			repo.WatchVersions(ctx)
		}
	}
}

func (v VersionCheck) Findings() []wire.Finding {
	list := v.Buckets.Stores().VersionFindings()
	for _, name := range slices.Sorted(maps.Keys(v.Repos)) {
		if remedy := v.Repos[name].VersionsRemedy(); remedy != "" {
			list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: findings.Backups, Notice: true, Remedy: remedy,
				What: fmt.Sprintf("backup target %s keeps deleted objects as versions, so deleting backups frees no space", name)})
		}
	}
	return list
}
