package buckets

import (
	"context"
	"errors"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/buckets/s3store"
	"github.com/framedb/framedb/internal/persistent/buckets/stall"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

// The owner of a bucket calls the methods of this file and of removal.go, in the rounds of its actor.

// maxCreations is how many SQLite databases an agent creates at once. Without a limit, hundreds of creations
// on a busy machine slow each other down until many exceed stall.Limit and start again.
const maxCreations = 4

// home is where the bodies of a bucket lie, as its owner sees it.
type home interface {
	IsMarked(ctx context.Context) (bool, error)
	// Mark creates the place, and then its marker.
	Mark(ctx context.Context) error
	// Probe returns an ErrUnavailable unless the marker is there.
	Probe(ctx context.Context) error
}

// dirHome is a Dir as a home.
type dirHome struct{ *folders.Dir }

func (d dirHome) IsMarked(context.Context) (bool, error) { return d.HasMarker() }
func (d dirHome) Mark(context.Context) error             { return d.Create() }
func (d dirHome) Probe(context.Context) error            { return d.Dir.Probe() }

// homeOf returns nil if the bodies are on another node. It does so too for members, which each have a Keeper.
func (s *Service) homeOf(p *wire.PersistentInstance) (home, error) {
	if p.Layout().Kind == wire.FilesInStore {
		return s.stores.FolderOf(p)
	}
	if dir := s.folders.Dir(p); dir != nil && !dir.IsMember() {
		return dirHome{dir}, nil
	}
	return nil, nil
}

// PrepareBucket creates the tables and then the marker of a new bucket. For any other, it checks
// that the database is the bucket's own.
func (s *Service) PrepareBucket(ctx context.Context, p *wire.PersistentInstance, at sqlstore.Server) error {
	if err := s.folders.HoldFolder(p); err != nil {
		return err
	}
	if err := s.prepare(ctx, p, at); err != nil {
		return err
	}

	s.folders.ClaimFolder(p)
	return nil
}

func (s *Service) prepare(ctx context.Context, p *wire.PersistentInstance, at sqlstore.Server) error {
	bucket, err := s.Bucket(p)
	if err != nil {
		return err
	}
	bucket.Creating = folders.IsNew(p) && p.Status.Adoption == ""

	home, err := s.homeOf(p)
	if err != nil {
		return err
	}
	if home == nil || !bucket.Creating {
		return openOnce(ctx, bucket, at)
	}

	ctx, end, err := s.beginCreation(ctx, at)
	if err != nil {
		return err
	}
	defer end()

	isMarked, err := checkHalves(ctx, p, home, at)
	if err != nil {
		return err
	}
	if err := openOnce(ctx, bucket, at); err != nil || isMarked {
		return err
	}
	if err := home.Mark(ctx); err != nil {
		return err
	}

	if dir := s.folders.Dir(p); dir != nil && !dir.HasBodies() {
		return dir.MarkAllRecorded()
	}
	return nil
}

// beginCreation waits for a turn if the database is SQLite, and then starts the time limit of a creation.
// The turn ends with the returned context, so a call that hangs on a disk does not keep it.
func (s *Service) beginCreation(ctx context.Context, at sqlstore.Server) (context.Context, context.CancelFunc, error) {
	if at.IsEmbedded() {
		if err := s.creations.Acquire(ctx, 1); err != nil {
			return nil, nil, err
		}
	}

	ctx, end := context.WithTimeout(ctx, stall.Limit)
	if at.IsEmbedded() {
		context.AfterFunc(ctx, func() { s.creations.Release(1) })
	}
	return ctx, end, nil
}

// checkHalves refuses a bucket that is created again with only one of its halves. An empty database
// would hide its objects, and a new marker would make them look damaged.
func checkHalves(ctx context.Context, p *wire.PersistentInstance, home home, at sqlstore.Server) (isMarked bool, err error) {
	if isMarked, err = home.IsMarked(ctx); err != nil {
		return false, err
	}

	err = withTables(ctx, p, at, func(_ bodies.Tables, found bodies.Contents) error {
		switch {
		case isMarked && found.Claim == bodies.Unclaimed:
			return wire.Errorf(wire.CodeConflict, "the bodies of bucket %s exist, but the database %q does not know them: "+
				"remove the bucket, which deletes nothing, and create it with the database that it had", p.ID, at.Database)
		case !isMarked && found.Claim == bodies.Own && found.HasBodies:
			return home.Probe(ctx)
		}
		return nil
	})
	return isMarked, err
}

// openOnce checks or writes the stamp, and creates the missing tables.
func openOnce(ctx context.Context, bucket *bodies.Bucket, at sqlstore.Server) error {
	database, err := sqlstore.OpenServer(ctx, at, sqlstore.Config{PoolSize: 1, Bucket: bucket})
	if err != nil {
		return err
	}
	return database.Close()
}

// withTables calls f with the database as it is, and creates nothing. If the server lacks the
// database, that is unclaimed, and the tables are nil.
func withTables(ctx context.Context, p *wire.PersistentInstance, at sqlstore.Server, f func(bodies.Tables, bodies.Contents) error) error {
	bucket := &bodies.Bucket{ID: p.ID, Identity: p.Bodies.Identity}
	tables, err := sqlstore.OpenTables(ctx, at, sqlstore.Config{PoolSize: 1, Patience: time.Second, Bucket: bucket})
	if errors.Is(err, wire.ErrNotFound) {
		return f(nil, bodies.Contents{Claim: bodies.Unclaimed})
	} else if err != nil {
		return err
	}
	defer tables.Close()

	found, err := tables.Inspect(ctx)
	if err != nil {
		return err
	}
	return f(tables, found)
}

// ProbeBucket returns why the bodies of a bucket cannot be reached, or nil. It keeps the description in a folder up to date.
func (s *Service) ProbeBucket(ctx context.Context, p *wire.PersistentInstance) error {
	home, err := s.homeOf(p)
	if err != nil || home == nil || (folders.IsNew(p) && p.Status.Adoption == "") {
		return err
	}

	if folder, isStore := home.(*s3store.Folder); isStore {
		return s.stores.Probe(ctx, p.Bodies.Identity, folder)
	}
	if err := home.Probe(ctx); err != nil || folders.IsNew(p) {
		return err
	}

	s.folders.ClaimFolder(p)
	return nil
}

// ProbeDatabase returns an error if an external database has lost the stamp of a bucket that has been
// ready. Connections that are open do not check it again. A database that does not answer is no error here.
func (s *Service) ProbeDatabase(ctx context.Context, p *wire.PersistentInstance, at sqlstore.Server) error {
	if p.External == nil || folders.IsNew(p) || p.Status.Adoption != "" {
		return nil
	}

	isLost := false
	_ = withTables(ctx, p, at, func(_ bodies.Tables, found bodies.Contents) error {
		isLost = found.Claim == bodies.Unclaimed || found.Claim == bodies.Foreign
		return nil
	})
	if !isLost {
		return nil
	}

	remedy := "restore that database"
	if dir := s.folders.Dir(p); dir != nil {
		remedy += ". If you have no copy of it, run " + dir.RebuildCommand()
	}
	return wire.Errorf(wire.CodeUnavailable, "its external database %q was emptied or replaced: %s", at.Database, remedy)
}
