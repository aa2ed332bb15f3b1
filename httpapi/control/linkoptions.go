package control

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// planDefaultExcludes decides whether a link hides the default excludes. A link without them that has
// not asked for that is older than they are, and stays so when it is changed.
func planDefaultExcludes(cmd *state.PutLink, members []*wire.PersistentInstance) {
	spec := &cmd.Spec
	isOlder := func(l wire.Link) bool {
		return l.Folder == spec.Folder && !l.HasDefaultExcludes && !l.NoDefaultExcludes
	}
	hasOlder := slices.ContainsFunc(members, func(p *wire.PersistentInstance) bool { return slices.ContainsFunc(p.Links, isOlder) })

	cmd.HasDefaultExcludes = !spec.NoDefaultExcludes && !hasOlder
}
