package groups

import (
	"slices"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/feature"
)

// lacking returns a gate at which some agents lack one level.
func lacking(level feature.Level, names ...wire.NodeName) feature.Gate {
	return feature.ByLevel(map[feature.Level]func() []wire.NodeName{level: func() []wire.NodeName { return names }})
}

func TestConfigKeepsTheMeaningOfItsDeprecatedFields(t *testing.T) {
	t.Parallel()
	naming := func(name wire.NodeName) func() []wire.NodeName {
		return func() []wire.NodeName { return []wire.NodeName{name} }
	}
	h := New(Config{Older: naming("below-2"), BelowFormat4: naming("below-4"), BelowFormat5: naming("below-5")})
	defer h.Close()

	for level, want := range map[feature.Level][]wire.NodeName{
		feature.Groups: {"below-2"}, feature.Video: nil, feature.Stages: {"below-4"}, feature.Fleet: {"below-5"},
	} {
		if got := h.cfg.Features(level); !slices.Equal(got, want) {
			t.Errorf("level %d: got %v, want %v", level, got, want)
		}
	}
}
