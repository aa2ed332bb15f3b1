//go:build !race

package jobs_test

import (
	"fmt"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// The folder has more objects than the window and several pages, and failures in each part.
func TestJobBeyondItsWindowProcessesEachObjectOnce(t *testing.T) {
	const count, badEvery = 6500, 1000

	runCases(t, map[string]func(*fixture){"twice": func(fx *fixture) {
		var puts errgroup.Group
		puts.SetLimit(64)
		for i := range count {
			text := map[bool]string{true: "bad", false: "fine"}[i%badEvery == badEvery-1]
			puts.Go(func() error {
				return fx.Buckets.Catalog(fx.t.Context(), "corpus", func(c bodies.Catalog) error {
					_, err := c.Swap(fx.t.Context(), objects.Key(fmt.Sprintf("docs/%05d", i)), strings.NewReader(text), bodies.SwapOptions{})
					return err
				})
			})
		}
		must(fx.t, puts.Wait())

		const bad = count / badEvery
		for _, want := range []int{count + 2*bad, 3 * bad} {
			last, keys := fx.connect("corpus/upper", jobwire.Hello{Folder: "docs/", Batch: 32}).run()
			if *last.Progress != (wire.JobProgress{Done: count - bad, Failed: bad}) || len(keys) != want {
				fx.t.Errorf("got %+v after %d attempts, want all but %d done after %d", last.Progress, len(keys), bad, want)
			}
		}
	}})
}
