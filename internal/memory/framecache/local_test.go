package framecache

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/sharedmem"
)

// spillCounter makes every source local.
type spillCounter struct {
	LocalSources
	spills int
}

func (*spillCounter) Node() wire.NodeName                        { return "n1" }
func (*spillCounter) Keeps(wire.ClusterName, wire.SourceID) bool { return true }
func (c *spillCounter) Spilled(wire.SourceID, int64)             { c.spills++ }

func TestSpillIsReportedOnlyForLackOfRoom(t *testing.T) {
	t.Parallel()
	s, counter := newStore(t), new(spillCounter)
	s.cfg.Local = counter
	offer := &sharedmem.Offer{Cluster: "c", Values: []sharedmem.Value{{Key: "cam?0?0__1__8x8", Length: 192}}}

	s.grown = make(chan struct{}) // the first segment takes long
	if l, _, _ := s.reserveLocal(offer); l != nil || counter.spills != 0 {
		t.Fatalf("with a late segment: got %v and %d spills, want neither", l, counter.spills)
	}

	s.locals.bytes = s.localLimit()
	if l, _, _ := s.reserveLocal(offer); l != nil || counter.spills != 1 {
		t.Fatalf("without room: got %v and %d spills, want only one spill", l, counter.spills)
	}
}
