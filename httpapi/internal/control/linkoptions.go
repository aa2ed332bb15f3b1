package control

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/feature"
	"github.com/framedb/framedb/raftstore/state"
)

// planLinkOptions decides those fields of a link that need data format 8.
//
// A link without default excludes that has not asked for that is older than they are. It stays so when it
// is changed, and while an older agent is registered, each new link is such a one.
func (s *Service) planLinkOptions(cmd *state.PutLink, members []*wire.PersistentInstance) error {
	spec := &cmd.Spec
	if len(spec.FollowSymlinks) > 0 {
		if err := s.Require(feature.SQLite, "follow_symlinks"); err != nil {
			return err
		}
	}
	if !s.cfg.Features.Allows(feature.SQLite) {
		spec.NoDefaultExcludes = false
		return nil
	}

	isOlder := func(l wire.Link) bool {
		return l.Folder == spec.Folder && !l.HasDefaultExcludes && !l.NoDefaultExcludes
	}
	hasOlder := slices.ContainsFunc(members, func(p *wire.PersistentInstance) bool { return slices.ContainsFunc(p.Links, isOlder) })

	cmd.HasDefaultExcludes = !spec.NoDefaultExcludes && !hasOlder
	return nil
}

// checkAdoptedLinkOptions refuses links whose fields an older agent would drop.
func (s *Service) checkAdoptedLinkOptions(links []wire.Link) error {
	for _, l := range links {
		if l.HasDefaultExcludes || l.NoDefaultExcludes || len(l.FollowSymlinks) > 0 {
			return s.cfg.Features.Require(feature.SQLite, "", "the settings of the link "+l.Folder)
		}
	}
	return nil
}
