package cache

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/units"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/buckets/reports"
)

// parallelWarm is how many objects one call of Warm fetches at a time.
const parallelWarm = 4

// WarmRequest asks for objects on this node.
type WarmRequest struct {
	Bucket *wire.PersistentInstance
	Store  *objects.Store
	// Key names one object. If it is empty or ends with a slash, it names all objects with that prefix.
	Key string
	// Allows reports whether the caller may read an object. The others are left out, as in a listing.
	Allows func(objects.Key) bool
	// Progress must not block. It is not called concurrently, or after Warm has returned.
	Progress func(wire.BackupProgress)
}

// Warm fetches objects into the cache, or verifies their files if those are on this node. It then reports
// what the node has. If the objects exceed the cache, it fetches and evicts nothing.
//
// Errors: ErrNotFound if there is no such object, and those of listing the bucket.
func (s *Service) Warm(ctx context.Context, req WarmRequest) (wire.WarmReport, error) {
	w := &warming{Service: s, req: req, report: wire.WarmReport{Node: s.cfg.Node}, causes: map[objects.Key]error{}}
	defer w.stopProgress()

	// Each step lists the objects again, so the memory does not grow with their number.
	distant, err := w.measure(ctx)
	if err != nil {
		return w.report, err
	}
	if limit := s.cfg.Cache.Limit(); distant > limit {
		w.report.Incomplete = fmt.Sprintf("the objects take %s, and the cache holds %s: raise the agent's setting object_cache, or warm fewer objects",
			units.FormatSize(distant), units.FormatSize(limit))
		return w.report, nil
	}

	if err := w.fetchAll(ctx); err != nil {
		return w.report, err
	}

	// A fetch may have failed, and its object may have been evicted or replaced since.
	err = w.each(ctx, func(info objects.Info) { w.count(ctx, info) })
	w.report.FetchedBytes = w.stopProgress().Moved
	return w.report, err
}

// warming is the state of one call of Warm.
type warming struct {
	*Service
	req    WarmRequest
	report wire.WarmReport

	mu        sync.Mutex
	progress  wire.BackupProgress   // guarded by mu
	isStopped bool                  // guarded by mu
	causes    map[objects.Key]error // of the first failed fetches; guarded by mu
}

// each calls f for the objects of the request, in the order of their keys.
func (w *warming) each(ctx context.Context, f func(objects.Info)) error {
	isFolder := w.req.Key == "" || strings.HasSuffix(w.req.Key, "/")

	for opts := (objects.ListOptions{Prefix: w.req.Key}); ; {
		page, err := w.req.Store.ListSorted(ctx, opts)
		if err != nil {
			return err
		}

		for _, info := range page.Objects {
			if (isFolder || string(info.Key) == w.req.Key) && w.req.Allows(info.Key) && ctx.Err() == nil {
				f(info)
			}
		}

		opts.After = page.Next
		if page.Next == "" || !isFolder || ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

// isSmall is false for an object with damaged metadata, whose size is unknown.
func isSmall(info objects.Info) bool { return info.Size <= bodies.MaxInline && !info.Damaged }

// measure sets the totals of the progress, and returns the bytes that need the cache.
func (w *warming) measure(ctx context.Context) (distant int64, err error) {
	var totals wire.BackupProgress
	var found bool
	hasFiles := w.cfg.Folders.Dir(w.req.Bucket) != nil

	err = w.each(ctx, func(info objects.Info) {
		found = true
		if isSmall(info) {
			return
		}

		totals.TotalObjects++
		totals.TotalBytes += info.Size

		isHere := hasFiles
		if info.Linked {
			isHere = w.cfg.Links.IsMounted(w.req.Bucket.ID, info.Key)
		}
		if !isHere {
			distant += info.Size
		}
	})
	if err == nil && !found {
		return 0, wire.InField("key", wire.Errorf(wire.CodeNotFound,
			"bucket %s has no object or folder %q: see framedb object ls, and end a folder with a slash", w.req.Bucket.ID, w.req.Key))
	}

	w.advance(func(p *wire.BackupProgress) { *p = totals })
	return distant, err
}

func (w *warming) fetchAll(ctx context.Context) error {
	var fetches errgroup.Group
	fetches.SetLimit(parallelWarm)
	defer fetches.Wait()

	return w.each(ctx, func(info objects.Info) {
		if !isSmall(info) {
			fetches.Go(func() error {
				w.fetch(ctx, info)
				return nil
			})
		}
	})
}

func (w *warming) requestFor(key objects.Key) LocalRequest {
	return LocalRequest{ID: w.req.Bucket.ID, Store: w.req.Store, Key: key}
}

func (w *warming) fetch(ctx context.Context, info objects.Info) {
	counter := &fetchCounter{warming: w, left: info.Size}
	req := w.requestFor(info.Key)
	req.fetched = counter
	req.failed = func(err error) { w.noteFailure(info.Key, err) }

	_ = w.Prefetch(ctx, req) // count meets the same error

	w.advance(func(p *wire.BackupProgress) {
		p.Objects++
		p.Bytes += counter.left
		counter.left = 0
	})
}

// fetchCounter adds the bytes of one object to the progress.
type fetchCounter struct {
	warming *warming
	left    int64 // guarded by the mu of warming
}

func (c *fetchCounter) Write(piece []byte) (int, error) {
	c.warming.advance(func(p *wire.BackupProgress) {
		n := min(int64(len(piece)), c.left)
		c.left -= n
		p.Bytes += n
		p.Moved += int64(len(piece))
	})
	return len(piece), nil
}

func (w *warming) advance(change func(*wire.BackupProgress)) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if !w.isStopped {
		change(&w.progress)
		w.req.Progress(w.progress)
	}
}

// stopProgress returns the last progress. A fetch goes on after its request if others wait for it.
func (w *warming) stopProgress() wire.BackupProgress {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.isStopped = true
	return w.progress
}

func (w *warming) noteFailure(key objects.Key, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if len(w.causes) < reports.MaxNamed {
		w.causes[key] = err
	}
}

// count adds an object to the report. It fetches nothing.
func (w *warming) count(ctx context.Context, info objects.Info) {
	if isSmall(info) {
		w.report.Small++
		return
	}

	call := &localCall{Service: w.Service, LocalRequest: w.requestFor(info.Key)}
	file, err := call.openPresent(ctx)
	if file != nil {
		file.Close()
		w.report.Objects++
		w.report.Bytes += call.info.Size
		return
	}

	w.report.Missing++
	w.report.FirstMissing = reports.AppendFirst(w.report.FirstMissing, wire.SkippedObject{Key: string(info.Key), Why: w.whyMissing(info.Key, err)})
}

// whyMissing prefers err, which may be nil, to the failure of the object's fetch.
func (w *warming) whyMissing(key objects.Key, err error) string {
	if err == nil {
		w.mu.Lock()
		err = w.causes[key]
		w.mu.Unlock()
	}

	_, hasCode := errors.AsType[*wire.Error](err)
	switch {
	case err == nil:
		return "it was replaced or evicted meanwhile: repeat the command, and raise the agent's setting object_cache if other objects need the cache too"
	case hasCode:
		return wire.AsError(err).Message
	case err == errWrongFile:
		return "its file on this node is damaged: repeat the command"
	}

	// The error of a cache's file has that file's name, which is secret.
	return fmt.Sprintf("%v: free space on the disk of the agent's data directory, or raise its setting object_cache", folders.WithoutName(err))
}

// openPresent returns the verified file of the current version. It returns neither a file nor an error if
// the node lacks it.
func (c *localCall) openPresent(ctx context.Context) (*os.File, error) {
	if err := c.find(ctx); err != nil {
		return nil, err
	}

	switch {
	case c.info.Linked:
		if original := c.cfg.Links.Original(ctx, c.ID, c.info, c.Recipient.mayHave); original != nil {
			return original, nil
		}
		return c.openCopy(ctx, nil, c.linked, c.info.Size)
	case c.dir != nil && !isSmall(c.info):
		return c.openBody(ctx)
	}
	return c.openCached(ctx)
}
