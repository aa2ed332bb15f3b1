package keeper

import (
	"iter"
	"maps"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// testSources are Sources without settings.
type testSources map[wire.SourceID]struct{}

func (s testSources) Len() int                     { return len(s) }
func (s testSources) All() iter.Seq[wire.SourceID] { return maps.Keys(s) }
func (testSources) History(wire.SourceID) int      { return 0 }
func (testSources) MinRefCount(wire.SourceID) int  { return 0 }

func (s testSources) Has(id wire.SourceID) bool {
	_, ok := s[id]
	return ok
}

func frame(source wire.SourceID, n int) wire.FrameKey {
	return wire.NewFrameKey(source, 0, 1, uint64(n))
}
