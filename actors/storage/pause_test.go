package storage

import "testing"

func TestPauseIsLeftOutOnceANewDatabaseIsPrepared(t *testing.T) {
	t.Parallel()
	applied, prepared := Past{Applied: 1}, Past{Applied: 1, Prepared: 1}

	for name, c := range map[string]struct {
		observed      uint64
		before, after Past
		want          bool
	}{
		"its server starts": {0, Past{}, applied, false},
		"prepared":          {0, applied, prepared, true},
		"a later round":     {0, prepared, prepared, false},
		"opened again":      {1, applied, prepared, false},
	} {
		in := Input{Past: c.before}
		in.Row.Status.ObservedGeneration = c.observed

		if got := needsNoPause(&in, c.after); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
