package client

import (
	"bufio"
	"context"
	"io"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"golang.org/x/sync/semaphore"

	"github.com/framedb/framedb/client/internal/rate"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

func TestJobSuspectRunsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running sync.Map // for each key, the channel that ends its call
		run := &jobRun{turns: semaphore.NewWeighted(maxJobWorkers), size: &batchSize{size: 1, limit: 1}}
		run.limiter = rate.NewLimiter(maxJobWorkers, rate.DefaultMaxOutage)
		run.f = func(_ context.Context, items []*JobItem) ([]JobResult, error) {
			end := make(chan struct{})
			running.Store(string(items[0].Key), end)
			<-end
			return []JobResult{{}}, nil
		}

		begin := func(key string, isAlone bool) {
			fields := &jobwire.Item{Bucket: "corpus", Key: key, Checksum: objects.SumOf(nil).String(), Inline: true, Alone: isAlone}
			item, err := newJobItem(nil, &jobwire.Message{Item: fields})
			if err != nil {
				t.Fatal(err)
			}

			jc := &jobConn{run: run, items: newJobQueue(), out: bufio.NewWriter(io.Discard)}
			jc.items.add(item, isAlone, false)
			go jc.process(jc.items.take(t.Context(), 1))
			synctest.Wait()
		}
		begin("a", false)
		begin("b", false)
		begin("suspect", true)
		begin("c", false)

		for _, want := range [][]string{{"a", "b"}, {"suspect"}, {"c"}} {
			calls := map[string]chan struct{}{}
			for key, end := range running.Range {
				calls[key.(string)] = end.(chan struct{})
			}
			if got := slices.Sorted(maps.Keys(calls)); !slices.Equal(got, want) {
				t.Errorf("got the calls %q at once, want %q", got, want)
			}

			running.Clear()
			for _, end := range calls {
				close(end)
			}
			synctest.Wait()
		}
	})
}
