package links

import (
	"context"
	"errors"
	"io"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// parallelChecksums is how many files AddContents reads at once. More would make a spinning disk seek all the time.
const parallelChecksums = 4

// State returns what tells a linked file from others with its stamp.
//
// Errors: those of Confirm.
func (s *Service) State(ctx context.Context, bucket wire.FrameDBID, key objects.Key, stamp objects.Sum) (bodies.FileState, error) {
	_, stat, err := s.statWithStamp(ctx, bucket, key, stamp)
	return stat.FileState, err
}

// statWithStamp has the errors of Confirm.
func (s *Service) statWithStamp(ctx context.Context, bucket wire.FrameDBID, key objects.Key, stamp objects.Sum) (*link, Stat, error) {
	l := s.linkOf(bucket, key)
	if l == nil {
		return nil, Stat{}, errOtherVersion(key)
	}

	stat, err := l.stat(ctx, key)
	if errors.Is(err, wire.ErrNotFound) || (err == nil && stat.Sum != stamp) {
		return nil, Stat{}, errOtherVersion(key)
	}
	return l, stat, err
}

func errOtherVersion(key objects.Key) error {
	return wire.Errorf(wire.CodePrecondition, "the file of %q has changed or vanished", key)
}

// Checksum reads a linked file that has this stamp. It returns the true checksum, and the state that the file has
// afterwards. It prefers this node's copy for the listed ctime, which is what the holder of a Held has got.
//
// Errors: those of Confirm; ctx's.
func (s *Service) Checksum(
	ctx context.Context, bucket wire.FrameDBID, key objects.Key, stamp objects.Sum, changed int64,
) (objects.Sum, bodies.FileState, error) {
	l, stat, err := s.statWithStamp(ctx, bucket, key, stamp)
	if err != nil {
		return objects.Sum{}, bodies.FileState{}, err
	}

	stat.Changed = changed
	sum, err := l.objectOf(stat).checksum(ctx)
	if err != nil {
		return objects.Sum{}, bodies.FileState{}, err
	}

	state, err := s.State(ctx, bucket, key, stamp)
	return sum, state, err
}

// checksum reads and closes the object.
func (o *object) checksum(ctx context.Context) (objects.Sum, error) {
	defer o.Close()

	for summer := objects.NewSummer(); ; {
		piece, err := o.Next(ctx)
		switch {
		case err == io.EOF:
			return summer.Sum(), nil
		case errors.Is(err, wire.ErrConflict):
			return objects.Sum{}, errOtherVersion(o.info.Key)
		case err != nil:
			return objects.Sum{}, err
		}
		summer.Write(piece)
	}
}

// AddContents reads listed files, and sets their Content. Later listings have it too, until a scan finds
// another stamp or ctime. It leaves out a file that has changed again, or that alone cannot be read.
//
// Errors: ErrUnavailable, and ctx's. Some files may have their Content then.
func (s *Service) AddContents(ctx context.Context, bucket wire.FrameDBID, listed []*bodies.Entry) error {
	for _, l := range s.linksOf(bucket, "") {
		files := slices.DeleteFunc(slices.Clone(listed), func(f *bodies.Entry) bool { return !overlaps(&l.Link, string(f.Key)) })

		readErr := l.readContents(ctx, files)
		if err := l.storeContents(ctx, files); err != nil && ctx.Err() == nil { // a full disk only costs another read
			s.cfg.Logger.Warn("the checksums of linked files are not stored", "framedb_id", bucket, "err", err)
		}
		if readErr != nil {
			return readErr
		}
	}
	return ctx.Err()
}

func (l *link) readContents(ctx context.Context, files []*bodies.Entry) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelChecksums)
	if l.isS3() {
		group.SetLimit(parallelReads)
	}

	for _, f := range files {
		group.Go(func() (err error) {
			listed := Stat{f.Info, bodies.FileState{Changed: f.Changed}}
			if f.Content, err = l.objectOf(listed).checksum(ctx); errors.Is(err, wire.ErrUnavailable) {
				return err
			}
			return nil
		})
	}
	return group.Wait()
}

func (l *link) storeContents(ctx context.Context, files []*bodies.Entry) error {
	var rows []bodies.LinkedFile
	for _, f := range files {
		if f.Content != (objects.Sum{}) {
			rows = append(rows, bodies.LinkedFile{Key: f.Key, Stamp: f.Sum, Changed: f.Changed, Content: f.Content})
		}
	}
	if rows == nil {
		return nil
	}

	return l.service.withTables(ctx, l.bucket, func(tables bodies.LinkTables) error {
		if err := tables.Prepare(ctx); err != nil { // the last scan may be of data format 7
			return err
		}
		return tables.PutContents(ctx, l.id(), rows)
	})
}
