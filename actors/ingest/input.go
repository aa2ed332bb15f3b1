package ingest

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/actors/ingest/watch"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/ingest/images"
	"github.com/framedb/framedb/client/wire"
)

// Queues is the cluster that a queue is on, such as a *frames.Cluster.
type Queues interface {
	// Redis returns the plain client of the master of this moment.
	Redis(ctx context.Context) (*redis.Client, error)
}

// Fetcher fetches the frames of one source from one input. It is one at a time
// for each input, on one agent.
type Fetcher struct {
	Service *Service
	Source  wire.SourceID
	Input   Input
	Queues  Queues // of Input.Cluster; nil for a directory

	now func() time.Time // for files; nil is time.Now

	mu     sync.Mutex
	status FetchStatus // guarded by mu
}

// FetchStatus reports the failures of a Fetcher.
type FetchStatus struct {
	Refused int64           // elements or files that were put aside
	Refusal error           // why the last of them was
	Trouble error           // why the input cannot be read now
	Skipped []watch.Skipped // files that are left alone
}

// Status returns the current status.
func (f *Fetcher) Status() FetchStatus {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.status
}

func (f *Fetcher) refused(why error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.status.Refused++
	f.status.Refusal = why
}

func (f *Fetcher) troubled(why error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.status.Trouble = why
}

// Run fetches until ctx ends. What it cannot take now stays where it is: in its
// queue or directory. What can never be taken is put aside and told of: queues
// have a list for it, <key>:bad, directories the directory "bad".
func (f *Fetcher) Run(ctx context.Context) {
	log := f.Service.log.With("source", f.Source, "input", f.Input.Kind)
	one := f.open(log)
	defer one.close()
	for failures := 0; ctx.Err() == nil; {
		n, err := one.fetch(ctx)
		f.troubled(err)
		switch {
		case err != nil && ctx.Err() == nil:
			log.Warn("cannot read the input; retrying", "err", err)
			sleep(ctx, backoff(failures))
			failures++
		case n == 0:
			one.wait(ctx)
			failures = 0
		default:
			failures = 0
		}
	}
}

// fetcher fetches once.
type fetcher interface {
	// fetch takes in what is there, within a bound, and returns how much it was.
	fetch(ctx context.Context) (int, error)
	// wait returns when there may be something again.
	wait(ctx context.Context)
	close()
}

func (f *Fetcher) open(log *slog.Logger) fetcher {
	switch f.Input.Kind {
	case InputList:
		return &listFetcher{Fetcher: f, log: log}
	case InputStream:
		return &streamFetcher{Fetcher: f, log: log}
	default:
		return newDirFetcher(f, log)
	}
}

// queuePause is how long an empty queue is left alone.
const queuePause = 20 * time.Millisecond

// level is what a fetched frame must reach before it is taken from where it
// was: it is not there any more afterwards.
func (f *Fetcher) level() ingest.Level {
	route, err := f.Service.cfg.Router.Route(f.Source)
	if err != nil {
		return ingest.Level{}
	}
	if l := route.Settings.level(ingest.Level{}); l.Promise != ingest.Received {
		return l
	}
	return ingest.Level{Promise: ingest.Master}
}

// takeAll ingests frames, and again those that cannot be taken now, until all
// are taken or refused for good. The errors of those, by index, are returned.
//
// The grant is that of their data, which are kept in it until nobody needs them.
//
// Errors: those of Ingest that concern no frame; ctx's.
func (f *Fetcher) takeAll(ctx context.Context, fs []ingest.Frame, grant *Grant) (bad map[int]error, err error) {
	defer grant.Release()
	bad = map[int]error{}
	todo := make([]int, len(fs))
	for i := range todo {
		todo[i] = i
	}
	for failures := 0; len(todo) > 0; failures++ {
		part := make([]ingest.Frame, len(todo))
		for i, at := range todo {
			part[i] = fs[at]
		}
		results, err := f.Service.Ingest(ctx, f.Source, part, Options{Level: f.level(), Grant: grant.lend()})
		if err != nil && !errors.Is(err, wire.ErrOverloaded) {
			return bad, err
		}
		var again []int
		wait := backoff(failures)
		for i, at := range todo {
			switch {
			case err != nil || results[i].Error != nil && !forGood(results[i].Error):
				again = append(again, at)
			case results[i].Error != nil:
				bad[at] = results[i].Error
			}
		}
		if todo = again; len(todo) > 0 {
			sleep(ctx, wait)
		}
		if ctx.Err() != nil {
			return bad, ctx.Err()
		}
	}
	return bad, nil
}

// parseElement reads what is one frame in a queue: a picture, or a frame with its
// head, as in a stream of frames. One without key and ID gets id.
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

// maxBad bounds the list of what could not be taken.
const maxBad = 1000
