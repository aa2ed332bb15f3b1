package cache

import (
	"testing"

	"github.com/framedb/framedb/client/objects"
)

func TestJoinFetchesOnlyWhatIsPrefetchedAndSmall(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		size         int64
		isPrefetched bool
		fetches      int64
	}{
		"prefetched":     {maxJoined, true, 1},
		"too large":      {maxJoined + 1, true, 0},
		"not prefetched": {maxJoined, false, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s, instance, req := startSlowInstance(t, 1<<20)
			close(instance.released)
			req.IfMatch = []objects.Sum{objects.SumOf(instance.data)}

			release := s.Hold(Version{ID: req.ID, Key: req.Key, Sum: req.IfMatch[0], Size: c.size}, c.isPrefetched)
			defer release()

			s.Join(t.Context(), req)
			instance.wantOpens(t, c.fetches)
		})
	}
}
