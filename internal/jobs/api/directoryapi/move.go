package directoryapi

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/lib/listing"
	"github.com/framedb/framedb/internal/lib/personal"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/dirbucket"
)

// directoryMove points the link of a directory's bucket at a new path.
type directoryMove struct {
	bucket wire.FrameDBID
	spec   wire.LinkSpec
	// displaced is the bucket that the new path has so far, if any. It has no results.
	displaced wire.FrameDBID
}

// moveDirectory moves the bucket of a directory, and those of the directories below it. It returns the first one.
func (s *Service) moveDirectory(c *gin.Context, from, to string) (wire.Directory, error) {
	if err := checkDirectoryPath("moved_from", from); err != nil {
		return wire.Directory{}, err
	}

	moves, err := s.planMoves(c, from, to)
	if err != nil {
		return wire.Directory{}, err
	}
	if len(moves) == 0 {
		return wire.Directory{}, errNoJobs("moved_from", from)
	}

	for _, move := range moves {
		// The displaced bucket stays, because a running worker may just have stored its first result.
		if move.displaced != "" {
			if _, err := s.cfg.Control.RemoveLink(c, move.displaced, dirbucket.Folder); err != nil {
				return wire.Directory{}, err
			}
		}
		if _, err := s.cfg.Control.CreateLink(c, move.bucket, move.spec); err != nil {
			return wire.Directory{}, err
		}
	}
	return wire.Directory{Path: moves[0].spec.Origin, Bucket: moves[0].bucket, Folder: dirbucket.Folder}, nil
}

// planMoves leaves out a subdirectory that is missing at the new path. If from has a bucket of its own, it
// also leaves out a subdirectory that has results there.
func (s *Service) planMoves(c *gin.Context, from, to string) (moves []directoryMove, err error) {
	ctx := c.Request.Context()
	all := dirbucket.Below(s.cfg.View().PersistentInstances(), s.cfg.Node, from)

	for _, p := range all {
		move := directoryMove{bucket: p.ID, spec: dirbucket.LinkOf(p).LinkSpec}
		below := strings.TrimPrefix(move.spec.Origin, from)
		move.spec.Origin = path.Join(to, below)

		isDisplaced := slices.ContainsFunc(moves, func(earlier directoryMove) bool { return earlier.displaced == p.ID })
		_, err := s.cfg.Buckets.Links().FileID(ctx, move.spec, s.cfg.Control.IsGranted(c))
		if isDisplaced || errors.Is(err, wire.ErrInvalidArgument) {
			continue
		}
		if err == nil {
			move.displaced, err = s.displacedBy(ctx, move, moves)
		}

		isOptional := below != "" && dirbucket.LinkOf(all[0]).Origin == from
		if isOptional && errors.Is(err, wire.ErrConflict) {
			continue
		} else if err != nil {
			return nil, err
		}
		moves = append(moves, move)
	}
	return moves, nil
}

// displacedBy returns the other bucket that a move's target has after the earlier moves, or "".
//
// Errors: ErrConflict if that has results; those of its database.
func (s *Service) displacedBy(ctx context.Context, move directoryMove, earlier []directoryMove) (wire.FrameDBID, error) {
	other, link := s.directoryAt(move.spec.Origin)
	hasLeft := slices.ContainsFunc(earlier, func(m directoryMove) bool { return m.bucket == other.Bucket })
	if link == nil || other.Bucket == move.bucket || hasLeft {
		return "", nil
	}

	return other.Bucket, s.cfg.Buckets.Catalog(ctx, other.Bucket, func(catalog bodies.Catalog) error {
		if found, err := hasResults(ctx, catalog); !found {
			return err
		}

		return wire.InField("path", wire.Errorf(wire.CodeConflict,
			"%q has a bucket of its own already: delete that with its results by framedb%s bucket remove %s, and repeat this command",
			other.Path, personal.AddrFlag(s.cfg.IsPersonal), other.Bucket))
	})
}

// hasResults reports whether a bucket's jobs have stored more than their definitions and failures.
func hasResults(ctx context.Context, catalog bodies.Catalog) (bool, error) {
	for from := ""; ; {
		next, err := catalog.List(ctx, jobwire.Root, from, 1)
		if err != nil || len(next) == 0 {
			return false, err
		}

		key := string(next[0].Key)
		name, _, _ := strings.Cut(strings.TrimPrefix(key, jobwire.Root), ".")
		failures := jobwire.FailuresFolder(wire.JobName(name))

		switch {
		case strings.Contains(name, "/"):
			return true, nil
		case key == jobwire.DefinitionKey(wire.JobName(name)):
			from = key + "\x00"
		case strings.HasPrefix(key, failures):
			from = listing.Beyond(failures)
		default:
			return true, nil
		}
	}
}
