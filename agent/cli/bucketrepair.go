package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/findings"
	"github.com/framedb/framedb/internal/storage/backup"
	"github.com/framedb/framedb/internal/storage/bodies"
)

const (
	// repairWait is the default of --wait. A rebuild copies each row.
	repairWait = time.Hour
	// resumableFor is how long after its rebuild a repeated repair still restores what is missing.
	resumableFor = 24 * time.Hour
)

// repairOutput is the result of bucket repair.
type repairOutput struct {
	Bucket  wire.FrameDBID      `json:"bucket"`
	Rebuild *wire.BucketRebuild `json:"rebuild,omitempty"`
	// Restored counts the objects from backups, and Backups names those.
	Restored int64             `json:"restored"`
	Backups  []wire.BackupName `json:"backups,omitempty"`
	// Gone and Bare name the objects that stay lost, or without their metadata.
	Gone []string `json:"gone,omitempty"`
	Bare []string `json:"bare,omitempty"`
}

func (a *app) bucketRepair() *cobra.Command {
	var target string
	var wait time.Duration

	cmd := &cobra.Command{
		Use:   "repair NAME",
		Short: "Replace a damaged database, and keep all that can be read",
		Long: `Replace the damaged database of a bucket. The new one gets each row that can be read,
and each large object. The backups then add what is missing, the newest first. The
former database is kept. The bucket answers no call until its rows are copied.

The command names the objects that are gone, and then exits with 1. Run the jobs
again; they compute only those results.

It changes nothing if no damage is known. Repeat it to resume it.`,
		Example: "  framedb bucket repair corpus",
		RunE: a.run(func(ctx context.Context, s *session, args []string) error {
			return s.repairBucket(ctx, wire.FrameDBID(args[0]), target, wait)
		}),
	}

	cmd.Flags().StringVar(&target, "target", "", "the backup target to restore from (default: all)")
	cmd.Flags().DurationVar(&wait, "wait", repairWait, "how long to wait for the new database")
	return cmd
}

// isHealthy reports whether a bucket is ready, and no agent knows its database to be damaged.
func (s *session) isHealthy(ctx context.Context, p *wire.PersistentInstance) (bool, error) {
	if p.Status.Phase != wire.PhaseReady {
		return false, nil
	}

	all, err := s.client.Findings(ctx)
	return !slices.ContainsFunc(all, func(f wire.Finding) bool { return f.Storage == p.ID && findings.AdvisesRepair(&f) }), err
}

func (s *session) repairBucket(ctx context.Context, name wire.FrameDBID, target string, wait time.Duration) error {
	report, err := s.rebuildIfDamaged(ctx, name, wait)
	if err != nil {
		return err
	}

	out := repairOutput{Bucket: name, Rebuild: report}
	if report == nil {
		return s.printLine(out, "%s: no damage is known, so nothing was changed; framedb bucket check %[1]s reads everything", name)
	}

	r := repair{session: s, out: &out, salvage: report.Salvage}
	if r.salvage == nil {
		r.salvage = &wire.BucketSalvage{Finished: time.Now(), Incomplete: "the agent of its node is too old to read the former database"}
	}

	failure := r.restore(ctx, target)
	if err := s.print(out, r.print); err != nil || failure != nil {
		return errors.Join(err, failure)
	}
	if len(out.Gone)+len(out.Bare) > 0 || (!r.knowsAllKeys() && len(out.Backups) == 0) {
		return wire.Errorf(wire.CodeCorrupt, "bucket %s is repaired, but lacks what no backup has. Run its jobs again; they compute only the missing results", name)
	}
	return nil
}

// rebuildIfDamaged returns the report of a new or a recent rebuild, or nil if there is nothing to repair.
func (s *session) rebuildIfDamaged(ctx context.Context, name wire.FrameDBID, wait time.Duration) (*wire.BucketRebuild, error) {
	p, err := s.client.PersistentInstance(ctx, name)
	if err != nil {
		return nil, err
	}
	if p.Bodies == nil || p.Bodies.Node == "" || p.External != nil {
		return nil, wire.Errorf(wire.CodeConflict, "%s is not a bucket on a node with a database of FrameDB's own: "+
			"repair its database with that server's tools, or restore a backup into a new bucket", name)
	}

	isHealthy, err := s.isHealthy(ctx, &p)
	if err != nil {
		return nil, err
	}

	// Without Rebuild, the request only reads the last report.
	adopted, err := s.client.AdoptBucket(ctx, name, wire.AdoptBucket{Node: p.Bodies.Node, Identity: p.Bodies.Identity, Rebuild: !isHealthy}, 0)
	if err != nil {
		return nil, err
	}
	if isHealthy {
		if last := adopted.LastRebuild; last != nil && last.Salvage != nil && time.Since(last.Salvage.Finished) < resumableFor {
			return last, nil
		}
		return nil, nil
	}

	if p.Backup != nil && p.Backup.Keep > 0 {
		s.note("the schedule of %s deletes no backup until you give it --backup-keep again", name)
	}
	if adopted, err = s.awaitRebuilt(ctx, adopted, wait); err != nil {
		return nil, err
	}

	// The new database lists no linked file before a scan, so none of their results would count.
	if len(p.Links) > 0 {
		if _, err := s.client.ScanLinks(ctx, name, wire.ScanLinks{}, func(wire.BackupProgress) {}); err != nil {
			s.note("warning: the results of linked files count again after a scan, which has failed: %s", printable(err.Error()))
		}
	}
	return adopted.LastRebuild, nil
}

// repair restores what a rebuild has lost.
type repair struct {
	*session
	out     *repairOutput
	salvage *wire.BucketSalvage
}

// knowsAllKeys reports whether the report names each loss. Then no other object is restored, so none
// returns that was deleted on purpose.
func (r *repair) knowsAllKeys() bool {
	v := r.salvage
	return v.Incomplete == "" && v.Lost+v.Bare <= backup.MaxPrefixes
}

func (r *repair) restore(ctx context.Context, target string) error {
	r.out.Gone, r.out.Bare = r.salvage.FirstLost, r.salvage.FirstBare
	if err := r.forgetRestored(ctx); err != nil || r.isDone() {
		return err
	}

	backups, failure := r.backupsBefore(ctx, target)
	for _, b := range backups {
		err := r.restoreFrom(ctx, b)
		if wire.CodeOf(err) != wire.CodeCorrupt { // an older backup may have what is damaged in this one
			failure = errors.Join(failure, err)
		}
		if err := r.forgetRestored(ctx); err != nil {
			return errors.Join(failure, err)
		}

		if r.isDone() || (!r.knowsAllKeys() && err == nil && isWhole(&b.Backup)) {
			return nil
		}
	}
	return failure
}

func (r *repair) isDone() bool { return r.knowsAllKeys() && len(r.out.Gone)+len(r.out.Bare) == 0 }

// isWhole reports whether a backup has left out nothing but the folders of links.
func isWhole(b *wire.Backup) bool {
	isObject := func(skipped wire.SkippedObject) bool { return !strings.HasSuffix(skipped.Key, "/") }
	return len(b.Prefixes)+len(b.Keys) == 0 && !slices.ContainsFunc(b.FirstSkipped, isObject)
}

type backupAt struct {
	wire.Backup
	target wire.BackupTargetName
}

// backupsBefore returns the backups from before the rebuild, the newest first. It goes on behind a target that fails.
func (r *repair) backupsBefore(ctx context.Context, target string) (found []backupAt, failure error) {
	target, failure = absoluteTarget(target)
	targets := []string{target}
	if target == "" && failure == nil {
		targets, failure = targetNames(ctx, r.client, "")
	}
	if failure != nil {
		return nil, failure
	}

	for _, name := range targets {
		all, err := r.client.Backups(ctx, r.out.Bucket, wire.BackupTargetName(name))
		if err != nil {
			failure = errors.Join(failure, fmt.Errorf("%w. Then repeat this command", err))
		}

		for _, b := range all {
			if b.Damaged == "" && b.Created.Before(r.salvage.Finished) {
				found = append(found, backupAt{b, wire.BackupTargetName(name)})
			}
		}
	}

	slices.SortFunc(found, func(a, b backupAt) int { return b.Created.Compare(a.Created) })
	return found, failure
}

func (r *repair) restoreFrom(ctx context.Context, b backupAt) error {
	in := wire.RestoreBackup{Target: b.target}
	if r.knowsAllKeys() {
		in.Prefixes = slices.Concat(r.out.Gone, r.out.Bare) // as Keys, one that the backup lacks would fail all
	}

	draw, done := r.progressBar("restoring " + string(b.Name))
	report, err := r.client.RestoreBackup(ctx, r.out.Bucket, b.Name, in, draw)
	done()

	r.out.Restored += report.Objects
	if report.Objects > 0 || (err == nil && !r.knowsAllKeys()) {
		r.out.Backups = append(r.out.Backups, b.Name)
	}
	return err
}

// forgetRestored takes the objects that are whole again out of the output.
func (r *repair) forgetRestored(ctx context.Context) error {
	store, err := r.client.Objects(ctx, r.out.Bucket)
	if err != nil {
		return err
	}
	defer store.Close()

	var gone, bare []string
	for _, key := range slices.Concat(r.out.Gone, r.out.Bare) {
		switch info, err := store.Stat(ctx, objects.Key(key)); {
		case errors.Is(err, wire.ErrNotFound):
			gone = append(gone, key)
		case err != nil:
			return err
		case bodies.IsBare(info):
			bare = append(bare, key)
		}
	}

	r.out.Gone, r.out.Bare = gone, bare
	return nil
}

func (r *repair) print() {
	out, line := r.out, r.bucketLine(r.out.Bucket)
	printRebuilt(line, out.Bucket, out.Rebuild)

	for _, name := range out.Backups {
		line("restored from the backup %s", name)
	}
	if out.Restored > 0 {
		line("%s restored", plural(int(out.Restored), "object"))
	}
	for _, key := range out.Gone {
		line("gone: %s", key)
	}
	for _, key := range out.Bare {
		line("without its metadata: %s", key)
	}

	switch {
	case r.isDone():
		line("nothing is gone")
	case r.knowsAllKeys():
	case len(out.Backups) == 0:
		line("no backup was restored, so further objects and results up to 128 KiB may be gone")
	default:
		line("objects up to 128 KiB that are newer than the backup may be gone, and those deleted since then are back")
	}
}
