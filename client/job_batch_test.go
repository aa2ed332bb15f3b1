package client

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/semaphore"

	"github.com/framedb/framedb/client/internal/rate"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

// batchCase is an entry of testdata/batches.json, which Python's worker follows too.
type batchCase struct {
	Name  string
	Batch int
	// Arrivals has how many items come together, each time after all earlier ones are answered. Their IDs count from 1.
	Arrivals []int
	// Alone has the suspects of a crash.
	Alone []uint64
	Calls []batchCall
	// Failed has the items that get no result, and Warnings some words of each warning about batches.
	Failed   []uint64
	Warnings []string
}

// batchCall says what a call gets, by Items or by Size, and what the function then does.
type batchCall struct {
	Items []uint64
	Size  int
	Times int // once if it is 0
	Does  string
}

// run answers each item with its ID.
func (c batchCall) run(t *testing.T, items []*JobItem) (results []JobResult, err error) {
	var ids []uint64
	for _, item := range items {
		ids = append(ids, item.id)
		results = append(results, JobResult{Data: fmt.Append(nil, item.id)})
	}
	if !slices.Equal(ids, c.Items) && len(ids) != c.Size {
		t.Errorf("got a call with %v, want %+v", ids, c)
	}

	switch c.Does {
	case "":
	case "fail":
		err = errors.New("out of memory")
	case "omit":
		results = results[:len(results)-1]
	case "return two":
		results = make([]JobResult, 2)
	case "clear":
		clear(items)
	case "reverse":
		slices.Reverse(items)
		slices.Reverse(results)
	case "reverse and fail":
		slices.Reverse(items)
		err = errors.New("out of memory")
	default:
		t.Errorf("got the unknown action %q", c.Does)
	}
	return results, err
}

func TestJobBatchesFollowTheSharedCases(t *testing.T) {
	text, err := os.ReadFile("testdata/batches.json")
	if err != nil {
		t.Fatal(err)
	}

	var cases []batchCase
	if err := json.Unmarshal(text, &cases); err != nil || len(cases) == 0 {
		t.Fatalf("got %d cases and %v", len(cases), err)
	}
	for _, c := range cases {
		t.Run(c.Name, func(t *testing.T) { c.run(t, false) })
		t.Run(c.Name+", item by item", func(t *testing.T) { c.run(t, true) })
	}
}

// run plays the case. An eager worker looks at its queue after each item, which must not change its calls.
func (c batchCase) run(t *testing.T, isEager bool) {
	var calls []batchCall
	for _, call := range c.Calls {
		calls = append(calls, slices.Repeat([]batchCall{call}, max(call.Times, 1))...)
	}

	var warnings []string
	var sent bytes.Buffer
	jc := newBatchConn(c.Batch, &sent, func(text string) { warnings = append(warnings, text) })
	run := jc.run
	run.f = func(_ context.Context, items []*JobItem) ([]JobResult, error) {
		if len(calls) == 0 {
			t.Fatal("got a further call, want none")
		}

		call := calls[0]
		calls = calls[1:]
		return call.run(t, items)
	}

	work := func() {
		for call := jc.items.take(t.Context(), run.size.get()); call != nil; call = jc.items.take(t.Context(), run.size.get()) {
			jc.process(call)
		}
	}

	want := map[uint64]string{}
	for _, count := range c.Arrivals {
		for i := range count {
			id := uint64(len(want) + 1)
			want[id] = fmt.Sprint("result", id)
			jc.items.add(&JobItem{id: id}, slices.Contains(c.Alone, id), i < count-1)
			if isEager {
				work()
			}
		}
		work()
	}

	for _, id := range c.Failed {
		want[id] = "fail"
	}
	if got := answersIn(&sent); !maps.Equal(got, want) || len(calls) > 0 {
		t.Errorf("got the answers %v with %d calls missing, want %v", got, len(calls), want)
	}
	if !slices.EqualFunc(warnings, c.Warnings, strings.Contains) {
		t.Errorf("got the warnings %q, want %q", warnings, c.Warnings)
	}
}

func TestJobBatchInProgressDoesNotFitByChance(t *testing.T) {
	var sent bytes.Buffer
	jc := newBatchConn(4, &sent, func(string) {})

	other := &jobConn{run: jc.run, items: newJobQueue(), out: bufio.NewWriter(io.Discard)}
	for id := range uint64(4) {
		other.items.add(&JobItem{id: 3 + id}, false, id < 3)
	}
	jc.items.add(&JobItem{id: 1}, false, true)
	jc.items.add(&JobItem{id: 2}, false, false)

	jc.run.f = func(ctx context.Context, items []*JobItem) ([]JobResult, error) {
		switch len(items) {
		case 1:
			return batchCall{Size: 1}.run(t, items)
		case 2:
			other.process(other.items.take(ctx, 4))
		}
		return make([]JobResult, 2), nil
	}
	for call := jc.items.take(t.Context(), 4); call != nil; call = jc.items.take(t.Context(), 4) {
		jc.process(call)
	}

	want := map[uint64]string{1: "result1", 2: "result2"}
	if got := answersIn(&sent); !maps.Equal(got, want) {
		t.Errorf("got the answers %v, want %v", got, want)
	}
}

// newBatchConn returns a connection without an agent. Its run still lacks the function.
func newBatchConn(batch int, sent *bytes.Buffer, warn func(string)) *jobConn {
	run := &jobRun{job: &Job{client: &Client{log: slog.New(slog.DiscardHandler)}}, turns: semaphore.NewWeighted(maxJobWorkers)}
	run.limiter = rate.NewLimiter(2, rate.DefaultMaxOutage)
	run.size = &batchSize{size: batch, limit: batch, warn: warn}
	return &jobConn{run: run, items: newJobQueue(), out: bufio.NewWriter(sent)}
}

// answersIn returns the op and the data of all answers for each item.
func answersIn(sent *bytes.Buffer) map[uint64]string {
	answers := map[uint64]string{}
	for in := bufio.NewReader(sent); ; {
		m, err := jobwire.Read(in)
		if err != nil {
			return answers
		}
		if m.Op != jobwire.OpStart {
			answers[m.ID] += string(m.Op) + string(m.Data)
		}
	}
}
