package keeper

import (
	"iter"

	"github.com/framedb/framedb/client/wire"
)

// Sources are the sources of a cluster that have consumer groups. A value never changes.
//
// It is an interface because the map behind it, groups.Sources, is public. The Keeper asks for the
// sources with each batch of notifications, so it cannot afford a copy.
type Sources interface {
	// Len returns the number of sources.
	Len() int
	// All yields the sources in no particular order.
	All() iter.Seq[wire.SourceID]
	// Has reports whether a source is among them.
	Has(wire.SourceID) bool
	// History returns how many frames of a source the cluster keeps for new groups.
	History(wire.SourceID) int
	// MinRefCount returns the lowest reference count that is certain to include the groups'
	// reference, or 0 if all frames of the source include it.
	MinRefCount(wire.SourceID) int
}
