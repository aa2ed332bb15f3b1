package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

const (
	// repairWait is the default of --wait. A rebuild copies each row.
	repairWait = time.Hour
	// resumableFor is how long after its rebuild a repeated repair still restores what is missing.
	resumableFor = 24 * time.Hour
	// maxNamedKeys is the number of lost keys up to which the report of a rebuild has them all.
	maxNamedKeys = 1000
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
	// Unverified has the objects that are back, but perhaps in an older version.
	Unverified []unverifiedObject `json:"unverified,omitempty"`
}

// unverifiedObject was lost, and exists again. It differs from the lost version, or that is unknown.
type unverifiedObject struct {
	Key string `json:"key"`
	// Backup and AsOf are empty if it was back before this command restored anything.
	Backup wire.BackupName `json:"backup,omitempty"`
	AsOf   time.Time       `json:"as_of,omitzero"`
}

func bucketRepair(a *command.App) *cobra.Command {
	var target string
	var wait time.Duration

	cmd := &cobra.Command{
		Use:   "repair NAME",
		Short: "Replace a damaged database, and keep all that can be read",
		Long: `Replace the damaged database of a bucket. The new one gets each row that can be read,
and each large object. The backups then add what is missing, the newest first. The
previous database is kept. The bucket answers no call until its rows are copied.

The command names the objects that are gone, and those that may be back in an older
version. It exits with 1 unless it knows that all objects are as before. Run the jobs
again; they compute only the missing results.

If over 1,000 keys are lost, or their names are unknown, it restores the whole newest
backup, which also brings back deleted objects. An object that has lost only its
metadata keeps its bytes, and gets the entry framedb-metadata-lost. If a table's root
page or the schema is damaged, only a backup has the small objects.

It needs room for a second database, and for a further copy of a truncated SQLite file.
It changes nothing unless framedb status advises it. Repeat it within a day to resume it.`,
		Example:           "  framedb bucket repair corpus",
		ValidArgsFunction: a.CompleteFrom(1, command.BucketNames, nil),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			return repairBucket(ctx, s, wire.FrameDBID(args[0]), target, wait)
		}),
	}

	cmd.Flags().StringVar(&target, "target", "", "the backup target to restore from (default: all)")
	cmd.Flags().DurationVar(&wait, "wait", repairWait, "how long to wait for the new database")
	return cmd
}

// isHealthy reports whether a bucket is ready, and no agent knows its database to be damaged.
func isHealthy(ctx context.Context, s *command.Session, p *wire.PersistentInstance) (bool, error) {
	if p.Status.Phase != wire.PhaseReady {
		return false, nil
	}

	isAdvised, err := isRepairAdvised(ctx, s, p)
	return !isAdvised, err
}

// isRepairAdvised reports whether a finding advises the repair of a bucket.
func isRepairAdvised(ctx context.Context, s *command.Session, p *wire.PersistentInstance) (bool, error) {
	all, err := s.Client.Findings(ctx)
	if slices.ContainsFunc(all, func(f wire.Finding) bool { return f.Storage == p.ID && findings.AdvisesRepair(&f) }) {
		return true, nil
	}
	return false, err
}

// needsRebuild reports whether a rebuild is to be started or awaited. It fails if one could do harm.
func needsRebuild(ctx context.Context, s *command.Session, p *wire.PersistentInstance) (bool, error) {
	if p.Status.Adoption == wire.AdoptionRebuild || p.Status.Adoption == wire.AdoptionRebuilding {
		return true, nil
	}

	switch isAdvised, err := isRepairAdvised(ctx, s, p); {
	case err != nil:
		return false, err
	case isAdvised:
		return true, nil
	case p.Status.Phase != wire.PhaseReady:
		return false, wire.Errorf(wire.CodeConflict, "no damage is known, so nothing was changed; bucket %s is %s",
			p.ID, command.JoinSet(": ", string(p.Status.Phase), p.Status.Reason))
	}
	return false, nil
}

func repairBucket(ctx context.Context, s *command.Session, name wire.FrameDBID, target string, wait time.Duration) error {
	p, err := s.Client.PersistentInstance(ctx, name)
	if err != nil {
		return explainUnknown(ctx, s, name, err)
	}

	report, err := rebuildIfDamaged(ctx, s, &p, wait)
	if err != nil {
		return err
	}

	out := repairOutput{Bucket: name, Rebuild: report}
	if report == nil {
		return s.PrintLine(out, "%s: no damage is known, so nothing was changed; framedb bucket check %[1]s reads everything", name)
	}

	// The new database lists no linked file before a scan, so none of their results would count.
	if len(p.Links) > 0 {
		if _, err := s.Client.ScanLinks(ctx, name, wire.ScanLinks{}, func(wire.BackupProgress) {}); err != nil {
			s.Note("warning: the results of linked files count again after a scan, which has failed: %s", command.Printable(err.Error()))
		}
	}

	r := repair{Session: s, out: &out, salvage: report.Salvage}
	if r.salvage == nil {
		r.salvage = &wire.BucketSalvage{Finished: time.Now(), Incomplete: "the rebuild has not read the former database"}
	}

	failure := r.restore(ctx, target)
	if err := s.Print(out, r.print); err != nil || failure != nil {
		return errors.Join(err, failure)
	}
	return r.shortfall()
}

// rebuildIfDamaged returns the report of a new or a recent rebuild, or nil if there is nothing to repair.
func rebuildIfDamaged(ctx context.Context, s *command.Session, p *wire.PersistentInstance, wait time.Duration) (*wire.BucketRebuild, error) {
	name := p.ID
	switch layout := p.Layout(); {
	case layout.IsBucket() && layout.HasCopies:
		return nil, wire.Errorf(wire.CodeConflict, "bucket %s has three copies: replace a damaged one with framedb bucket move %[1]s --from NODE --to NODE", name)
	case layout.Kind != wire.FilesOnNode || p.External != nil:
		return nil, wire.Errorf(wire.CodeConflict, "%s is not a bucket on a node with a database of FrameDB's own: "+
			"repair its database with that server's tools, or restore a backup into a new bucket", name)
	}

	needsRebuild, err := needsRebuild(ctx, s, p)
	if err != nil {
		return nil, err
	}

	// Without Rebuild, the request only reads the last report.
	adopted, err := s.Client.AdoptBucket(ctx, name, wire.AdoptBucket{Node: p.Bodies.Node, Identity: p.Bodies.Identity, Rebuild: needsRebuild}, 0)
	if err != nil {
		return nil, err
	}
	if !needsRebuild {
		if last := adopted.LastRebuild; last != nil && last.Salvage != nil && time.Since(last.Salvage.Finished) < resumableFor {
			s.Note("no new damage is known, so this resumes the repair of %s; framedb bucket check %s reads everything", command.LocalTime(last.Salvage.Finished), name)
			return last, nil
		}
		return nil, nil
	}

	if p.Backup != nil && p.Backup.Keep > 0 {
		s.Note("the schedule of %s deletes no backup until you give it --backup-keep again", name)
	}
	adopted, err = awaitRebuilt(ctx, s, adopted, wait)
	return adopted.LastRebuild, err
}

// repair restores what a rebuild has lost.
type repair struct {
	*command.Session
	out     *repairOutput
	salvage *wire.BucketSalvage
}

// knowsAllKeys reports whether the report names each loss. Then no other object is restored, so none
// returns that was deleted on purpose.
func (r *repair) knowsAllKeys() bool {
	v := r.salvage
	return v.Incomplete == "" && v.Lost+v.Bare <= maxNamedKeys
}

func (r *repair) restore(ctx context.Context, target string) error {
	r.out.Gone, r.out.Bare = r.salvage.FirstLost, r.salvage.FirstBare
	if err := r.noteReturned(ctx, wire.Backup{}); err != nil || r.isDone() {
		return err
	}

	backups, failure := r.backupsBefore(ctx, target)
	for _, b := range backups {
		err := r.restoreFrom(ctx, b)
		if wire.CodeOf(err) != wire.CodeCorrupt { // an older backup may have what is damaged in this one
			failure = errors.Join(failure, err)
		}
		if err := r.noteReturned(ctx, b.Backup); err != nil {
			return errors.Join(failure, err)
		}

		if r.isDone() || (!r.knowsAllKeys() && err == nil && isWhole(&b.Backup)) {
			return nil
		}
	}
	return failure
}

// isDone reports whether no backup can add anything.
func (r *repair) isDone() bool { return r.knowsAllKeys() && len(r.out.Gone)+len(r.out.Bare) == 0 }

// shortfall returns nil only if each object is known to be as it was before the damage.
func (r *repair) shortfall() error {
	const rerun = "Run its jobs again; they compute only the missing results"

	var what string
	switch {
	case len(r.out.Gone)+len(r.out.Bare) > 0:
		what = "lacks what no backup has. " + rerun
	case !r.knowsAllKeys() || r.out.Rebuild.LeftOut > 0:
		what = "may lack objects, or have older versions of them. " + rerun
	case len(r.out.Unverified) > 0:
		what = "may have an older version of " + command.Plural(len(r.out.Unverified), "object") + ". Store those again that have changed since their backup"
	default:
		return nil
	}
	return wire.Errorf(wire.CodeCorrupt, "bucket %s is repaired, but %s", r.out.Bucket, what)
}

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
		targets, failure = command.TargetNames(ctx, r.Client, "")
	}
	if failure != nil {
		return nil, failure
	}

	for _, name := range targets {
		all, err := r.Client.Backups(ctx, r.out.Bucket, wire.BackupTargetName(name))
		if err != nil {
			failure = errors.Join(failure, fmt.Errorf("%w. Then repeat this command", err))
		}

		for _, b := range all {
			isOfAnotherBucket := b.Foreign && b.Identity != ""
			if b.Damaged == "" && !isOfAnotherBucket && b.Created.Before(r.salvage.Finished) {
				found = append(found, backupAt{b, wire.BackupTargetName(name)})
			}
		}
	}

	slices.SortFunc(found, func(a, b backupAt) int { return b.Created.Compare(a.Created) })
	return found, failure
}

func (r *repair) restoreFrom(ctx context.Context, b backupAt) error {
	var keys []string
	if r.knowsAllKeys() {
		keys = slices.Concat(r.out.Gone, r.out.Bare)
	}

	draw, done := progressBar(r.Session, "restoring "+string(b.Name))
	restored, err := r.restoreKeys(ctx, b, keys, draw)
	done()

	r.out.Restored += restored
	if restored > 0 || (err == nil && !r.knowsAllKeys()) {
		r.out.Backups = append(r.out.Backups, b.Name)
	}
	return err
}

// restoreKeys restores those of the keys that a backup has, or all its objects if there are no keys.
// One key that the backup lacks fails a whole request, so each half is then tried alone.
func (r *repair) restoreKeys(ctx context.Context, b backupAt, keys []string, draw func(wire.BackupProgress)) (restored int64, _ error) {
	report, err := r.Client.RestoreBackup(ctx, r.out.Bucket, b.Name, wire.RestoreBackup{Target: b.target, Keys: keys}, draw)

	isAbsent := wire.CodeOf(err) == wire.CodeNotFound && wire.AsError(err).Field == "keys"
	isInDamagedManifest := wire.CodeOf(err) == wire.CodeCorrupt && report.Lost == 0
	if len(keys) == 0 || (!isAbsent && !isInDamagedManifest) {
		return report.Objects, err
	}
	if len(keys) == 1 {
		return report.Objects, nil
	}

	restored = report.Objects
	for half := range slices.Chunk(keys, (len(keys)+1)/2) {
		n, err := r.restoreKeys(ctx, b, half, draw)
		restored += n
		if err != nil && wire.CodeOf(err) != wire.CodeCorrupt {
			return restored, err
		}
	}
	return restored, nil
}

// noteReturned moves the objects that are back to Unverified, unless they are as before. from is the backup
// that was restored last, if any.
func (r *repair) noteReturned(ctx context.Context, from wire.Backup) error {
	keys := slices.Concat(r.out.Gone, r.out.Bare)
	if len(keys) == 0 {
		return nil
	}

	store, err := r.Client.Objects(ctx, r.out.Bucket)
	if err != nil {
		return err
	}
	defer store.Close()

	var gone, bare []string
	var back []unverifiedObject
	for _, key := range keys {
		switch info, err := store.Stat(ctx, objects.Key(key)); {
		case errors.Is(err, wire.ErrNotFound):
			gone = append(gone, key)
		case err != nil:
			return err
		case bodies.IsBare(info):
			bare = append(bare, key)
		case bodies.Digest(info) != r.salvage.LostDigests[key]:
			back = append(back, unverifiedObject{Key: key, Backup: from.Name, AsOf: from.Created})
		}
	}

	r.out.Gone, r.out.Bare = gone, bare
	r.out.Unverified = append(r.out.Unverified, back...)
	return nil
}

func (r *repair) print() {
	out, line := r.out, bucketLine(r.Session, r.out.Bucket)
	printRebuilt(line, out.Bucket, out.Rebuild)

	for _, name := range out.Backups {
		line("restored from the backup %s", name)
	}
	if out.Restored > 0 {
		line("%s restored", command.Plural(int(out.Restored), "object"))
	}
	for _, o := range out.Unverified {
		if o.Backup == "" {
			line("stored or restored since the rebuild: %s", o.Key)
		} else {
			line("as of %s, from the backup %s: %s", command.LocalTime(o.AsOf), o.Backup, o.Key)
		}
	}
	for _, key := range out.Gone {
		line("gone: %s", key)
	}
	for _, key := range out.Bare {
		line("without its metadata: %s", key)
	}

	switch {
	case r.shortfall() == nil:
		line("nothing is gone")
	case r.knowsAllKeys():
	case len(out.Backups) == 0:
		line("no backup was restored, so further objects and results up to 128 KiB may be gone")
	default:
		line("objects up to 128 KiB that are newer than the backup may be gone or back in an older version, and those deleted since then are back")
	}
}
