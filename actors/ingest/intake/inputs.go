package intake

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// input is one place that this node fetches frames from.
type input struct {
	source wire.SourceID
	Input
}

// Fetch runs a Fetcher for each input of this node until ctx ends, and waits for them.
// A Fetcher that panics is restarted after a pause.
func (i *Intake) Fetch(ctx context.Context, service *ingest.Service) {
	var work sync.WaitGroup
	defer work.Wait()
	running := map[input]context.CancelFunc{}
	for {
		v := i.cfg.View()
		wanted := i.inputs(v)
		for in, stop := range running {
			if !wanted[in] {
				stop()
				delete(running, in)
			}
		}
		for in := range wanted {
			if running[in] != nil {
				continue
			}
			own, stop := context.WithCancel(ctx)
			running[in] = stop
			work.Go(func() { i.supervise(own, service, in) })
		}
		if v.Changed(ctx) != nil {
			for _, stop := range running {
				stop()
			}
			return
		}
	}
}

// inputs returns the inputs of this node.
func (i *Intake) inputs(v *state.View) map[input]bool {
	kinds := append([]Kind{i.queueOf, i.directoryOf}, i.cfg.Kinds...)

	all := map[input]bool{}
	for _, row := range v.Ingestions() {
		for _, kind := range kinds {
			if in := kind(v, row); in != nil {
				all[input{row.Source, in}] = true
			}
		}
	}
	return all
}

// crashPause is the delay before a crashed Fetcher restarts.
const crashPause = 5 * time.Second

func (i *Intake) supervise(ctx context.Context, service *ingest.Service, in input) {
	log := i.cfg.Logger.With("source", in.source, "input", in.Name())
	f := in.NewFetcher(service, in.source)
	i.mu.Lock()
	i.fetchers[f] = true
	i.mu.Unlock()
	defer func() {
		i.mu.Lock()
		defer i.mu.Unlock()
		delete(i.fetchers, f)
	}()
	log.Info("input started")
	defer log.Info("input stopped")
	task.Repeat(ctx, crashPause, f.Run, func(p *task.Panic) { log.Error("input crashed; restarting", "in", crashPause, "panic", p) })
}

// Inputs returns the status of this node's inputs, sorted by source.
func (i *Intake) Inputs() []wire.IngestInput {
	i.mu.Lock()
	defer i.mu.Unlock()
	all := []wire.IngestInput{}
	for f := range i.fetchers {
		all = append(all, f.Status())
	}
	slices.SortFunc(all, func(a, b wire.IngestInput) int {
		if c := strings.Compare(string(a.Source), string(b.Source)); c != 0 || a.Queue != nil == (b.Queue != nil) {
			return c
		} else if a.Queue != nil {
			return -1
		}
		return 1
	})
	return all
}
