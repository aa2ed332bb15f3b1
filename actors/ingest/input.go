package ingest

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/actors/ingest/watch"
	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/images"
)

// Queues is the cluster that a queue is on, such as a *frames.Cluster.
type Queues interface {
	// Redis returns a client of the current master.
	Redis(ctx context.Context) (*redis.Client, error)
}

// Fetcher fetches the frames of one source from a queue or a directory. Each input has one
// Fetcher at a time in the whole deployment.
type Fetcher struct {
	Service *Service
	Source  wire.SourceID
	Input   Input
	Queues  Queues // of Input.Cluster; nil for a directory
	// Store has the objects of Input.Target. LinkFolders returns that bucket's links, and may be nil.
	Store       *objects.Store
	LinkFolders func() []string
	// Expiry returns that bucket's expiry rules, and may be nil.
	Expiry func() wire.ExpiryRules

	now      func() time.Time // nil is time.Now
	noLeases bool             // see watch.Config

	mu     sync.Mutex
	status FetchStatus // guarded by mu
	noRoom error       // guarded by mu: why some files wait, although the input can be read
	stuck  error       // guarded by mu: likewise
}

// FetchStatus reports the failures of a Fetcher.
type FetchStatus struct {
	Refused int64           // elements or files that were dead-lettered
	Refusal error           // the reason for the latest refusal
	Trouble error           // why the input cannot be read now
	Skipped []watch.Skipped // files that are ignored or not complete yet
}

// Status returns the current status.
func (f *Fetcher) Status() FetchStatus {
	f.mu.Lock()
	defer f.mu.Unlock()

	status := f.status
	status.Trouble = cmp.Or(status.Trouble, f.noRoom, f.stuck)
	return status
}

func (f *Fetcher) refused(cause error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.status.Refused++
	f.status.Refusal = cause
}

func (f *Fetcher) setTrouble(cause error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.status.Trouble = cause
}

// Run fetches until ctx ends. Frames that cannot be ingested now stay in their queue or
// directory. Unusable input is reported and moved to the dead-letter list <key>:bad, or to
// the subdirectory "bad".
func (f *Fetcher) Run(ctx context.Context) {
	log := f.Service.log.With("source", f.Source, "input", f.Input.Kind)
	source := f.open(log)
	parts := []func(context.Context){func(ctx context.Context) { f.fetchFrom(ctx, source, log) }}
	if f.Input.Kind == InputList || f.Input.Kind == InputStream {
		parts = append(parts, newQueueKeeper(f, source, log).run)
	}
	task.Run(ctx, parts...)
}

// fetchFrom fetches until ctx ends, and then closes source.
func (f *Fetcher) fetchFrom(ctx context.Context, source fetcher, log *slog.Logger) {
	defer source.close()
	for backoff := newBackoff(); ctx.Err() == nil; {
		n, err := source.fetch(ctx)
		f.setTrouble(err)
		switch {
		case err != nil && ctx.Err() == nil:
			log.Warn("cannot read the input; retrying", "err", err)
			backoff.Sleep(ctx)
		case n == 0:
			source.wait(ctx)
			backoff.Reset()
		default:
			backoff.Reset()
		}
	}
}

// fetcher reads one kind of input.
type fetcher interface {
	// fetch ingests one bounded batch and returns the number of elements or files.
	fetch(ctx context.Context) (int, error)
	// wait returns when new input may be available.
	wait(ctx context.Context)
	close()
}

func (f *Fetcher) open(log *slog.Logger) fetcher {
	switch f.Input.Kind {
	case InputList:
		return &listFetcher{Fetcher: f, log: log}
	case InputStream:
		return &streamFetcher{Fetcher: f, log: log, acked: make(chan struct{}, 1)}
	default:
		return newDirFetcher(f, log)
	}
}

func (f *Fetcher) clock() func() time.Time {
	if f.now == nil {
		return time.Now
	}
	return f.now
}

// queuePause is the polling interval of an empty queue.
const queuePause = 20 * time.Millisecond

// ingestAll ingests frames and retries until each is accepted or permanently refused. It
// returns the refusals by index.
//
// The grant holds the frames' data; ingestAll releases it.
//
// Errors: those of Ingest that apply to the whole call; ctx's.
func (f *Fetcher) ingestAll(ctx context.Context, fs []ingest.Frame, grant *Grant) (bad map[int]error, err error) {
	defer grant.Release()
	bad = map[int]error{}
	todo := make([]int, len(fs))
	for i := range todo {
		todo[i] = i
	}
	for backoff := newBackoff(); len(todo) > 0; {
		part := make([]ingest.Frame, len(todo))
		for i, at := range todo {
			part[i] = fs[at]
		}
		results, err := f.Service.Ingest(ctx, f.Source, part, Options{Grant: grant.lend(), isOnlyCopy: true})
		if err != nil && !errors.Is(err, wire.ErrOverloaded) {
			return bad, err
		}
		var toRetry []int
		for i, at := range todo {
			switch {
			case err != nil || results[i].Error != nil && !isPermanent(results[i].Error):
				toRetry = append(toRetry, at)
			case results[i].Error != nil:
				bad[at] = results[i].Error
			}
		}
		if todo = toRetry; len(todo) > 0 {
			backoff.Sleep(ctx)
		}
		if ctx.Err() != nil {
			return bad, ctx.Err()
		}
	}
	return bad, nil
}

// parseElement parses a queue element: a picture, or a frame in the stream format. A frame
// with neither key nor ID gets id.
func parseElement(b []byte, id wire.RequestID) (f ingest.Frame, err error) {
	if ingest.IsStream(b) {
		f, err = ingest.Unmarshal(b)
	} else {
		var img images.Image
		img, err = images.Only(b)
		f.Sizes = []ingest.Size{{Name: img.Size(), Data: img.Data}}
	}
	if f.ID == "" && f.Key == (wire.FrameKey{}) {
		f.ID = id
	}
	return f, err
}
