package links

import (
	"context"
	"errors"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/hang"
	"github.com/framedb/framedb/internal/persistent/s3url"
)

// Grants reports whether this agent takes any directory from its own user.
func (s *Service) Grants() bool { return s.cfg.Origins.isDev }

// Check makes sure that this agent may and can read the origin of a new link. The spec has passed
// Validate. isGranted says that the agent's own user asks.
//
// Errors: ErrInvalidArgument with Field "origin" or "follow_symlinks", and the remedy; ctx's.
func (s *Service) Check(ctx context.Context, spec wire.LinkSpec, isGranted bool) error {
	l := &link{Link: wire.Link{LinkSpec: spec}, service: s}
	if isGranted {
		l.GrantedBy = s.cfg.Node
	}

	seen, err := enterUnchecked(ctx, l, func(ctx context.Context, t tree, _ *hang.Watch) (*grant, error) {
		if bucket, isS3 := t.(*s3Tree); isS3 {
			return nil, checkPrefix(ctx, bucket)
		}

		d := t.(*directory)
		if err := s.checkNewRoot(d); err != nil {
			return nil, err
		}
		for _, followed := range d.followed {
			if err := s.checkNewRoot(followed); err != nil {
				return nil, wire.InField("follow_symlinks", err)
			}
		}
		return d.describe()
	})
	if seen != nil {
		s.admissions.noteChecked(spec.Origin, seen)
	}

	if errors.Is(err, wire.ErrUnavailable) {
		if cause := wire.AsError(err); cause.Field == "follow_symlinks" {
			return &wire.Error{Code: wire.CodeInvalidArgument, Message: cause.Message, Field: cause.Field}
		}
		return wire.InField("origin", wire.Errorf(wire.CodeInvalidArgument, "%s", wire.AsError(err).Message))
	}
	return err
}

func (s *Service) checkNewRoot(d *directory) error {
	if err := s.cfg.Origins.checkMovedSecrets(d); err != nil {
		return err
	}
	return s.checkNotWatched(d)
}

// checkPrefix takes a prefix without objects for a typing error, because S3 has no empty folders.
func checkPrefix(ctx context.Context, t *s3Tree) error {
	if s3url.Is(t.origin) {
		return checkURL(ctx, t)
	}

	has, err := t.hasObjects(ctx)
	if err == nil && !has {
		return unavailable("%s has no objects: check the prefix, which follows that of the entry in the setting origins", t.origin)
	}
	return err
}

// checkNotWatched finds a watched directory under another name. Raft compares the names themselves.
func (s *Service) checkNotWatched(d *directory) error {
	for _, in := range s.cfg.View().Ingestions() {
		if watched := in.Directory; watched != nil && watched.Node == s.cfg.Node {
			if d.overlaps(watched.Path) {
				return unavailable("source %s watches %q, and moves or deletes its files: give another directory, or first delete that ingestion",
					in.Source, watched.Path)
			}
		}
	}
	return nil
}

// Shows reports whether a link of this node has files of this directory, under any name.
func (s *Service) Shows(ctx context.Context, dir string) bool {
	for _, p := range s.cfg.View().PersistentInstances() {
		for _, l := range s.linksIn(p, "") {
			if !l.isMounted() {
				continue
			}

			overlaps, _ := enterUnchecked(ctx, l, func(_ context.Context, t tree, _ *hang.Watch) (bool, error) {
				return slices.ContainsFunc(t.(*directory).roots(), func(root *directory) bool { return root.overlaps(dir) }), nil
			})
			if overlaps {
				return true
			}
		}
	}
	return false
}
