package objectapi

import (
	"context"
	"slices"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/transfer/backup"
)

// backupProbe is the key that checkReachable looks up to test an instance before anything
// is written to S3.
const backupProbe objects.Key = "framedb.probe"

// checkReachable returns an error unless the instance exists and responds.
func checkReachable(ctx context.Context, store *objects.Store) error {
	_, err := store.Stat(ctx, backupProbe)
	if wire.CodeOf(err) == wire.CodeNotFound && wire.AsError(err).Field == "" {
		return nil // the probe object need not exist
	}
	return err
}

// backupLocation identifies the backups of one instance at one target.
type backupLocation struct {
	id   wire.FrameDBID
	repo *backup.Repository
	name wire.BackupName // empty unless the request names a backup
}

// backupsOf locates an instance's backups at a target. The instance need not exist,
// because backups outlive it. A member's ID refers to its cluster's backups.
func (s *Service) backupsOf(id wire.FrameDBID, target wire.BackupTargetName) (backupLocation, error) {
	switch {
	case target == "":
		return backupLocation{}, wire.InField("target", wire.Errorf(wire.CodeMissingField, "is required"))
	case s.cfg.Backups == nil:
		return backupLocation{}, wire.InField("target", wire.Errorf(wire.CodeNotFound, "this agent has no backup targets"))
	}
	if cluster, _, member := id.SplitMember(); member {
		id = wire.FrameDBID(cluster)
	}
	repo, err := s.cfg.Backups.Repository(target)
	return backupLocation{id: id, repo: repo}, err
}

// backupNamed is like backupsOf for the single backup that the path names.
func (s *Service) backupNamed(c *gin.Context, target wire.BackupTargetName) (backupLocation, error) {
	id, err := web.PathName[wire.FrameDBID](c, "framedb_id")
	if err != nil {
		return backupLocation{}, err
	}
	name := wire.BackupName(c.Param("backup"))
	if err := name.Validate(); err != nil {
		return backupLocation{}, web.Respell(err, map[string]string{"name": "backup"})
	}
	at, err := s.backupsOf(id, target)
	at.name = name
	return at, err
}

func queryTarget(c *gin.Context) (wire.BackupTargetName, error) {
	q, err := web.QueryOf(c)
	return wire.BackupTargetName(q.Get("target")), err
}

// backupError translates an error's field to its name in the API. S3 errors refer to
// fields of the target.
func backupError(err error) error {
	if err == nil || wire.CodeOf(err) == wire.CodeInternal {
		return err // errors without a code pass through
	}
	e := web.Respell(err, map[string]string{
		"endpoint": "target.endpoint", "bucket": "target.bucket", "region": "target.region", "ca_file": "target.ca_file",
		"access_key_file": "target.access_key_file", "secret_key_file": "target.secret_key_file",
		"session_token_file": "target.session_token_file", "directory": "target.directory", "credentials": "target.credentials",
	})
	if e.Code == wire.CodeNotFound && e.Field == "" {
		missing := *e
		missing.Field = "backup"
		return &missing
	}
	return e
}

func (s *Service) ListBackupTargets(*gin.Context) (web.Reply, error) {
	if s.cfg.Backups == nil {
		return web.OK([]wire.BackupTarget{})
	}
	return web.OK(web.EmptyNotNull(s.cfg.Backups.Targets()))
}

func (s *Service) ListBackups(c *gin.Context) (web.Reply, error) {
	id, err := web.PathName[wire.FrameDBID](c, "framedb_id")
	if err != nil {
		return web.Reply{}, err
	}
	q, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	ofAllNodes, err := web.ParseFlag(q, "all_nodes")
	if err != nil {
		return web.Reply{}, err
	}
	target := wire.BackupTargetName(q.Get("target"))
	at, err := s.backupsOf(id, target)
	if err != nil {
		return web.Reply{}, err
	}

	list := []wire.Backup{}
	for _, id := range s.withMembers(c, at.id) {
		all, err := at.repo.List(c.Request.Context(), id)
		if err != nil {
			return web.Reply{}, backupError(err)
		}

		identity := s.cfg.Control.BackupIdentity(id)
		for i := range all {
			row := backupRow(&all[i])
			row.Foreign = identity != "" && row.Damaged == "" && row.Identity != identity
			list = append(list, row)
		}
	}

	isDirectory := func(t wire.BackupTarget) bool { return t.Name == target && t.Directory != "" }
	if ofAllNodes && slices.ContainsFunc(s.cfg.Backups.Targets(), isDirectory) {
		if list, err = s.cfg.Control.AddBackupsOfOtherNodes(c, id, target, list); err != nil {
			return web.Reply{}, err
		}
	}
	return web.OK(list)
}

// withMembers returns id, and its members if it names a set of buckets. A set has no backups of its
// own, but a removed instance of that name may have left some.
func (s *Service) withMembers(c *gin.Context, id wire.FrameDBID) []wire.FrameDBID {
	ids := []wire.FrameDBID{id}

	buckets, _ := s.cfg.Control.BucketsNamed(c, id) // other instances, and those that are gone, have backups too
	for _, p := range buckets {
		if p.ID != id {
			ids = append(ids, p.ID)
		}
	}

	return ids
}

// DeleteBackup deletes a backup and marks unreferenced data, which a later sweep
// deletes.
func (s *Service) DeleteBackup(c *gin.Context) (web.Reply, error) {
	target, err := queryTarget(c)
	if err != nil {
		return web.Reply{}, err
	}
	at, err := s.backupNamed(c, target)
	if err != nil {
		return web.Reply{}, err
	}
	if err := at.repo.Delete(c.Request.Context(), at.id, at.name); err != nil {
		return web.Reply{}, backupError(err)
	}
	s.sweepBackups(c.Request.Context(), at)
	return web.EmptyReply(c, 204)
}

// sweepBackups sweeps the data that no backup references. It only logs failures, because
// the caller did not ask for a sweep and the next sweep retries.
func (s *Service) sweepBackups(ctx context.Context, at backupLocation) {
	if _, err := at.repo.Sweep(ctx, at.id); err != nil {
		s.cfg.Logger.Warn("backups could not be swept", "framedb_id", at.id, "err", err)
	}
}

func (s *Service) CreateBackup(c *gin.Context, in *wire.CreateBackup) (web.Reply, error) {
	id, err := web.PathName[wire.FrameDBID](c, "framedb_id")
	if err != nil {
		return web.Reply{}, err
	}
	if in.Name == "" {
		in.Name = wire.ManualBackup(time.Now())
	}
	if err := in.Name.Validate(); err != nil {
		return web.Reply{}, err
	}
	at, err := s.backupsOf(id, in.Target)
	if err != nil {
		return web.Reply{}, err
	}
	store := s.cfg.Objects.Store(id)
	if err := checkReachable(c.Request.Context(), store); err != nil {
		return web.Reply{}, err
	}
	opts := backup.Options{Name: in.Name, Selection: selectionOf(in.Prefixes, in.Keys), SkipDamaged: in.SkipDamaged}
	opts.Links, opts.Identity = s.cfg.View().LinkFolders(id), s.cfg.Control.BackupIdentity(id)
	return streamJob(s, c, in.Name, func(ctx context.Context, progress func(backup.Progress)) (wire.BackupReport, error) {
		opts.Progress = progress
		report, err := at.repo.Backup(ctx, at.id, store, opts)
		switch e := wire.AsError(err); {
		case err == nil:
			s.sweepBackups(ctx, at)
		case e.Code == wire.CodeNotFound && e.Field == "":
			err = wire.InField("keys", err) // every other not-found error has a field
		}
		return wire.BackupReport{Backup: backupRow(&report.Summary), Sent: report.Sent, Gone: report.Gone, Links: report.Links}, err
	})
}

func (s *Service) RestoreBackup(c *gin.Context, in *wire.RestoreBackup) (web.Reply, error) {
	if err := web.CheckOptional("to", in.To); err != nil {
		return web.Reply{}, err
	}
	at, err := s.backupNamed(c, in.Target)
	if err != nil {
		return web.Reply{}, err
	}
	to, field := in.To, "to"
	if to == "" {
		to, field = at.id, "framedb_id"
	}
	store := s.cfg.Objects.Store(to)
	if err := checkReachable(c.Request.Context(), store); err != nil {
		return web.Reply{}, web.Respell(err, map[string]string{"framedb_id": field})
	}
	opts := backup.RestoreOptions{Selection: selectionOf(in.Prefixes, in.Keys), Overwrite: in.Overwrite, IgnoreExpiry: in.IgnoreExpiry}
	opts.Links, opts.Expiry = s.cfg.View().LinkFolders(to), s.cfg.View().ExpiryRules(to)
	row, found := s.cfg.View().Persistent(to)
	isBucket := found && row.Layout().IsBucket() && s.cfg.Buckets != nil
	if isBucket {
		opts = backup.IntoBucket(opts, func(ctx context.Context, f func(bodies.Catalog) error) error {
			return s.cfg.Buckets.Catalog(ctx, to, f)
		})
	}
	return streamJob(s, c, at.name, func(ctx context.Context, progress func(backup.Progress)) (wire.RestoreReport, error) {
		opts.Progress = progress
		done, err := at.repo.Restore(ctx, at.id, at.name, store, opts)
		if err == nil && isBucket {
			s.cfg.Buckets.Folders().NoteRestore(row)
		}
		return wire.RestoreReport{
			Objects: done.Objects, Bytes: done.Bytes, Same: done.Same, Kept: done.Kept, FirstKept: texts(done.FirstKept), Expired: done.Expired,
			Lost: done.Lost, FirstLost: skippedRows(done.FirstLost),
		}, err
	})
}

func (s *Service) VerifyBackup(c *gin.Context, in *wire.VerifyBackup) (web.Reply, error) {
	at, err := s.backupNamed(c, in.Target)
	if err != nil {
		return web.Reply{}, err
	}
	return streamJob(s, c, at.name, func(ctx context.Context, progress func(backup.Progress)) (wire.VerifyReport, error) {
		found, err := at.repo.Verify(ctx, at.id, at.name, backup.VerifyOptions{Progress: progress})
		return wire.VerifyReport{
			Objects: found.Objects, Bytes: found.Bytes, Damaged: found.Damaged, FirstDamaged: skippedRows(found.FirstDamaged),
		}, err
	})
}

func selectionOf(prefixes, keys []string) backup.Selection {
	sel := backup.Selection{Prefixes: prefixes}
	for _, k := range keys {
		sel.Keys = append(sel.Keys, objects.Key(k))
	}
	return sel
}

func backupRow(s *backup.Summary) wire.Backup {
	return wire.Backup{
		Name: s.Name, FrameDB: s.FrameDB, Identity: s.Identity, Instant: s.Instant,
		Prefixes: givenPrefixes(s.Selection.Prefixes), Keys: texts(s.Selection.Keys),
		Created: s.Created, Finished: s.Finished, Objects: s.Objects, Bytes: s.Bytes,
		Skipped: s.Skipped, FirstSkipped: skippedRows(s.FirstSkipped), Damaged: s.Damaged,
	}
}

// givenPrefixes drops a lone empty prefix, which selects everything.
func givenPrefixes(all []string) []string {
	if len(all) == 1 && all[0] == "" {
		return nil
	}
	return all
}

func texts(keys []objects.Key) []string {
	var all []string
	for _, k := range keys {
		all = append(all, string(k))
	}
	return all
}

func skippedRows(skipped []backup.Skipped) []wire.SkippedObject {
	var rows []wire.SkippedObject
	for _, s := range skipped {
		rows = append(rows, wire.SkippedObject{Key: string(s.Key), Why: s.Why})
	}
	return rows
}
