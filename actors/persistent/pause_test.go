package persistent

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestPauseIsLeftOutOnceANewDatabaseIsPrepared(t *testing.T) {
	t.Parallel()
	applied, prepared := Past{Applied: 1}, Past{Applied: 1, Prepared: 1}

	for name, c := range map[string]struct {
		observed      uint64
		before, after Past
		isEmbedded    bool
		want          bool
	}{
		"its server starts": {0, Past{}, applied, false, false},
		"it has no server":  {0, Past{}, applied, true, true},
		"prepared":          {0, applied, prepared, false, true},
		"a later round":     {0, prepared, prepared, true, false},
		"opened again":      {1, applied, prepared, true, false},
	} {
		in := Input{Past: c.before}
		in.Row.Status.ObservedGeneration = c.observed
		in.Row.Bodies = &wire.Bodies{}

		if got := needsNoPause(&in, c.after, func() bool { return c.isEmbedded }); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
