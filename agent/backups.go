package agent

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/actors/persistent"
	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/internal/lib/clocks"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/shell"
	"github.com/framedb/framedb/internal/transfer/backup"
)

// scheduledJob is the job name of scheduled backups. An instance has one plan at a time, and
// backups from earlier plans also count towards Keep.
const scheduledJob backup.JobName = "planned"

// maxPlanned limits the concurrent scheduled backups of an agent; further backups wait. A
// backup runs backup.DefaultParallel transfers, each of which uses up to 32 MiB.
const maxPlanned = 2

// backups holds the configured backup targets and runs scheduled backups.
type backups struct {
	targets  []backup.Target
	repos    map[wire.BackupTargetName]*backup.Repository
	store    func(wire.FrameDBID) *objects.Store
	slots    chan struct{} // semaphore for maxPlanned
	now      func() time.Time
	doubts   func() []clocks.Doubt
	links    func(wire.FrameDBID) []string
	identity func(wire.FrameDBID) string
	paths    *backupPaths // nil unless the agent is personal
}

var (
	_ persistent.Backups = (*backups)(nil)
	_ control.Backups    = (*backups)(nil)
)

// newBackups opens no connections. It returns the errors of backup.New with the
// configuration key added.
func newBackups(targets []backup.Target, cfg backup.Config, store func(wire.FrameDBID) *objects.Store) (*backups, error) {
	b := &backups{
		targets: targets, repos: map[wire.BackupTargetName]*backup.Repository{},
		store: store, slots: make(chan struct{}, maxPlanned), now: time.Now,
		doubts:   func() []clocks.Doubt { return nil },
		links:    func(wire.FrameDBID) []string { return nil },
		identity: func(wire.FrameDBID) string { return "" },
	}
	for i, t := range targets {
		repo, err := backup.New(t, cfg)
		if err != nil {
			b.close()
			return nil, config.InTarget(i, err)
		}
		b.repos[wire.BackupTargetName(t.Name)] = repo
	}
	return b, nil
}

func (b *backups) close() {
	for _, repo := range b.repos {
		repo.Close()
	}
}

// openBackups opens no connections, so an unreachable target cannot prevent a start.
func openBackups(_ context.Context, a *agent) error {
	metrics, err := backup.NewMetrics(a.metrics)
	if err != nil {
		return err
	}

	cfg := backup.Config{Metrics: metrics, Logger: a.log, Packs: true}
	a.backups, err = newBackups(a.cfg.BackupTargets, cfg, a.objects.Store)
	if err != nil {
		return err
	}
	if a.cfg.Personal {
		a.backups.paths = loadBackupPaths(a, cfg)
	}
	a.backups.doubts = a.clocks.Doubts
	a.backups.links = func(id wire.FrameDBID) []string { return a.store.View().LinkFolders(id) }
	a.backups.identity = func(id wire.FrameDBID) string {
		return httpapi.BackupIdentity(a.store.View(), a.store.Deployment(), id)
	}
	a.lifecycle.started("backup targets", func(context.Context) error { a.backups.close(); return nil })
	return nil
}

func (b *backups) Targets() []wire.BackupTarget {
	if b.paths != nil {
		return b.paths.targets()
	}

	all := make([]wire.BackupTarget, len(b.targets))
	for i, t := range b.targets {
		all[i] = wire.BackupTarget{
			Name: wire.BackupTargetName(t.Name), Endpoint: t.Endpoint, Bucket: t.Bucket, Prefix: t.Prefix, Region: t.Region, Insecure: t.Insecure,
			Directory: t.Directory,
		}
	}
	return all
}

func (b *backups) Repository(target wire.BackupTargetName) (*backup.Repository, error) {
	if b.paths != nil {
		return b.paths.repository(string(target))
	}

	repo, found := b.repos[target]
	if found {
		return repo, nil
	}
	var names []string
	for _, t := range b.targets {
		names = append(names, t.Name)
	}
	available := "none; add one to backup_targets in the agent's configuration"
	if len(names) > 0 {
		available = strings.Join(names, ", ")
	}
	if filepath.IsAbs(string(target)) {
		available += ". Only a personal agent takes a path: any other needs it as the directory of an entry of backup_targets"
	}
	return nil, wire.InField("target", wire.Errorf(wire.CodeNotFound, "%.100q is not a backup target of this agent; configured targets: %s", target, available))
}

// Due reports whether a backup should run now. An instance without a backup is due at
// once, for the most recent scheduled time. A missed backup is made as soon as possible.
// If several backups were missed, only the latest is made.
func (b *backups) Due(_ wire.FrameDBID, plan wire.BackupPlan, last, now time.Time) (bool, error) {
	schedule, err := b.schedule(plan)
	if err != nil {
		return false, err
	}

	// A backup with a time far ahead would count as the latest one, and stop all others until that time.
	isFarAhead := func(d clocks.Doubt) bool { return d.Database == "" && max(d.Ahead, d.Jump) > clocks.Hold }
	if slices.ContainsFunc(b.doubts(), isFarAhead) {
		return false, nil
	}
	if last.IsZero() {
		return true, nil
	}
	_, due := schedule.Due(last, now)
	return due, nil
}

func (b *backups) schedule(plan wire.BackupPlan) (backup.Schedule, error) {
	if _, err := b.Repository(wire.BackupTargetName(plan.Target)); err != nil {
		return backup.Schedule{}, planFieldError("target", err)
	}
	schedule, err := backup.ParseSchedule(plan.Schedule)
	if err != nil {
		return backup.Schedule{}, planFieldError("schedule", err)
	}
	return schedule, nil
}

// planFieldError turns err into a validation error for a field of the backup plan.
func planFieldError(field string, err error) error {
	e := *wire.AsError(err)
	e.Code, e.Field = wire.CodeInvalidArgument, "backup."+field
	e.Message = e.Field + ": " + strings.TrimPrefix(e.Message, field+": ")
	return &e
}

// Run makes the backup for the latest scheduled time, unless it exists. The backup is
// named after that time, so two agents that both consider themselves the owner make only
// one.
func (b *backups) Run(ctx context.Context, id wire.FrameDBID, plan wire.BackupPlan) (name string, at time.Time, err error) {
	select {
	case b.slots <- struct{}{}:
		defer func() { <-b.slots }()
	case <-ctx.Done():
		return "", time.Time{}, ctx.Err()
	}
	schedule, err := b.schedule(plan)
	if err != nil {
		return "", time.Time{}, err
	}
	repo, err := b.Repository(wire.BackupTargetName(plan.Target))
	if err != nil {
		return "", time.Time{}, err
	}

	// A fast clock hides objects as expired, so this backup must not displace an older one.
	if slices.ContainsFunc(b.doubts(), func(d clocks.Doubt) bool { return d.Database == "" || d.Database == string(id) }) {
		plan.Keep = 0
	}

	report, err := backup.Run(ctx, backup.Job{
		Name: scheduledJob, Instant: schedule.Last(b.now()), FrameDB: id, Identity: b.identity(id), Store: b.store(id),
		Repository: repo, Keep: plan.Keep, SkipDamaged: true, Links: b.links(id),
	})
	if err == nil && report.SkippedDamaged > 0 {
		err := fmt.Errorf("backup %s lacks %s: see framedb backup list %s --target %s. This is reported until the next scheduled backup",
			report.Name, findings.Count(int(report.SkippedDamaged), "damaged object"), id, shell.Quote(plan.Target))
		return string(report.Name), report.Created, err
	}
	if err != nil && report.Name != "" {
		err = fmt.Errorf("backup %s succeeded, but deleting old backups failed: %w", report.Name, err)
	}
	return string(report.Name), report.Created, err
}
