package recording

import (
	"context"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/recorded"
)

// Holdings says where the recordings of some cameras lie, and which jobs have results for them. Its lists are sorted.
type Holdings struct {
	// Instances have segments of the cameras, or results of jobs for those.
	Instances []wire.FrameDBID
	// Results has the source under which each job's results for a camera are read, such as people.gate.
	Results     []wire.SourceID
	Unreachable []wire.FrameDBID
}

// FindHoldings looks into the folders of all instances, for the cameras that match.
func FindHoldings(ctx context.Context, instances []Instance, matches func(camera string) bool) Holdings {
	var h Holdings
	var mu sync.Mutex
	var listings errgroup.Group
	listings.SetLimit(maxParallel)

	for _, in := range instances {
		listings.Go(func() error {
			hasSegments, results, err := in.holdings(ctx, matches)

			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				h.Unreachable = append(h.Unreachable, in.ID)
			} else if hasSegments || len(results) > 0 {
				h.Instances, h.Results = append(h.Instances, in.ID), append(h.Results, results...)
			}
			return nil
		})
	}
	listings.Wait()

	slices.Sort(h.Instances)
	slices.Sort(h.Unreachable)
	h.Results = slices.Compact(slices.Sorted(slices.Values(h.Results)))
	return h
}

func (in Instance) holdings(ctx context.Context, matches func(string) bool) (hasSegments bool, results []wire.SourceID, err error) {
	cameras, err := in.folders(ctx, recorded.Folder)
	if err != nil {
		return false, nil, err
	}
	jobs, err := in.folders(ctx, jobRoot)
	if err != nil {
		return false, nil, err
	}

	for _, job := range jobs {
		processed, err := in.folders(ctx, jobRoot+job+"/"+recorded.Folder)
		if err != nil {
			return false, nil, err
		}

		for _, camera := range processed {
			if source := wire.SourceID(strings.TrimSuffix(job, partialSuffix) + "." + camera); matches(camera) && in.hasJobResult(ctx, source) {
				results = append(results, source)
			}
		}
	}
	return slices.ContainsFunc(cameras, matches), results, nil
}

// hasJobResult looks at the first object only. A job without fps has the same keys, but other results.
func (in Instance) hasJobResult(ctx context.Context, source wire.SourceID) bool {
	folder, camera, hasJob := in.jobOf(source)
	ctx, cancel := context.WithTimeout(ctx, in.Patience)
	defer cancel()

	return hasJob && slices.ContainsFunc([]string{folder, partialFolder(folder)}, func(folder string) (found bool) {
		page, _ := in.Store.List(ctx, objects.ListOptions{Prefix: folder + recorded.PrefixOf(camera), Limit: 1}) // the caller has just listed the instance
		for i := range page.Objects {
			_, found = jobResultOf(in.ID, &page.Objects[i])
		}
		return found
	})
}

// folders returns the names of the folders directly below a prefix.
func (in Instance) folders(ctx context.Context, prefix string) (names []string, err error) {
	for opts := (objects.ListOptions{Prefix: prefix, Delimiter: "/"}); ; {
		pageCtx, cancel := context.WithTimeout(ctx, in.Patience)
		page, err := in.Store.List(pageCtx, opts)
		cancel()
		if err != nil {
			return nil, err
		}

		for _, folder := range page.Folders {
			names = append(names, strings.TrimSuffix(strings.TrimPrefix(folder, prefix), "/"))
		}
		opts.Cursor = page.Next
		if page.Next == "" {
			return names, nil
		}
	}
}
