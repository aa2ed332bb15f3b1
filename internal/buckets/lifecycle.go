package buckets

import (
	"context"

	"github.com/framedb/framedb/client/objects/sqlstore"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/bodies"
)

// The owner of a bucket calls the methods of this file, in the rounds of its actor.

// isNew reports whether a bucket has never been ready. Only then may its folder and its stamp be
// created. Later, an empty one would hide that data was lost.
func isNew(p *wire.PersistentInstance) bool { return p.Status.ObservedGeneration == 0 }

// PrepareBucket creates the folder and then the tables of a new bucket. For any other, it checks
// that the database is the bucket's own.
func (s *Service) PrepareBucket(ctx context.Context, p *wire.PersistentInstance, at sqlstore.Server) error {
	bucket, err := s.Bucket(p)
	if err != nil {
		return err
	}
	bucket.Creating = isNew(p)

	if dir := s.Dir(p); dir != nil && bucket.Creating {
		if err := dir.Create(); err != nil {
			return err
		}
	}

	database, err := sqlstore.OpenServer(bodies.Attach(ctx, &bodies.Attachment{Bucket: *bucket}), at, sqlstore.Config{PoolSize: 1})
	if err != nil {
		return err
	}
	return database.Close()
}

// ProbeBucket returns why the bodies of a bucket cannot be reached, or nil.
func (s *Service) ProbeBucket(_ context.Context, p *wire.PersistentInstance) error {
	if dir := s.Dir(p); dir != nil && !isNew(p) {
		return dir.Probe()
	}
	return nil
}

// RemoveBucket deletes the bodies of a bucket. Its database still runs. If the bucket's node is
// gone, another node removes the bucket, and the files stay on that disk.
func (s *Service) RemoveBucket(_ context.Context, p *wire.PersistentInstance) error {
	if dir := s.Dir(p); dir != nil {
		return dir.Destroy()
	}
	return nil
}
