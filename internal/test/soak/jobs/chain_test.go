package jobs

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"net/http"
	"sync"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// step is a job of a chain on the linked files.
type step struct {
	job    *client.Job
	folder string
	// readsFile reports whether the function reads the file with this key. It returns its checksum then, and else nothing.
	readsFile func(key string) bool
	// known has the content of each file when the function last had it.
	known map[place][]byte
}

// runChain lets two steps follow files that are edited, touched, copied and swapped. The first step's results never
// change, so only the source can make the second one repeat a call. No result may be stale, and no call repeated.
func (r *round) runChain() {
	name := r.name + "-first"
	first := &step{job: r.someAgent().Client().Job("site", wire.JobName(name)), folder: r.linked.prefix}
	second := &step{job: first.job.Then(wire.JobName(r.name + "-second"))}
	second.readsFile = func(key string) bool { return objects.SumOf([]byte(key))[0]%4 > 0 }
	defer r.request(http.MethodDelete, "/v1/jobs/site/"+name, nil)
	defer r.request(http.MethodDelete, "/v1/jobs/site/"+r.name+"-second", nil)

	r.runStep(first)
	r.runStep(second)

	r.disguise()
	r.disguise()
	if files := r.plainFiles(); len(files) > 0 {
		r.write(files[r.random.IntN(len(files))], fmt.Append(nil, kindFine, " edited"))
	}

	if r.random.IntN(2) == 0 {
		r.checkLack(first, second)
	}
	r.runStep(first)
	r.runStep(second)
}

// dueIn returns the files for which a step needs a call.
func (r *round) dueIn(s *step) map[place]int {
	due := map[place]int{}
	for at, content := range r.contents {
		former, isKnown := s.known[at]
		hasChanged := !bytes.Equal(former, content) && (s.readsFile == nil || s.readsFile(at.key))

		if origin, _ := r.fileOf(at); origin != nil && (!isKnown || hasChanged) {
			due[at] = 1
		}
	}
	return due
}

// call runs a step, and counts its calls by their files.
func (r *round) call(s *step) (client.JobSummary, map[place]int) {
	var mu sync.Mutex
	calls := map[place]int{} // guarded by mu

	summary, err := s.job.Run(r.t.Context(), client.JobOptions{Folder: s.folder}, func(ctx context.Context, item *client.JobItem) (client.JobResult, error) {
		source, err := item.Source()
		if err != nil {
			return client.JobResult{}, err
		}

		mu.Lock()
		calls[place{string(source.Bucket), string(source.Key)}]++
		mu.Unlock()

		if s.readsFile == nil || !s.readsFile(string(source.Key)) {
			return client.JobResult{}, nil
		}
		content, err := source.Bytes(ctx)
		return client.JobResult{Data: fmt.Append(nil, objects.SumOf(content))}, err
	})
	agenttest.Must(r.t, err)
	return summary, calls
}

func (r *round) runStep(s *step) {
	want := r.dueIn(s)
	summary, calls := r.call(s)
	r.t.Logf("a step: %d calls, %d files reused", len(calls), summary.Reused)
	if !maps.Equal(calls, want) {
		r.t.Errorf("got the calls %v, want %v", calls, want)
	}

	s.known = map[place][]byte{}
	for result, err := range s.job.ReadResults(r.t.Context(), client.JobResultsOptions{Partial: true}) { // an earlier step may be behind
		agenttest.Must(r.t, err)
		got, err := result.Bytes(r.t.Context())
		agenttest.Must(r.t, err)

		at := place{string(result.Bucket), jobwire.FirstKey(string(result.Key))}
		s.known[at] = r.contents[at]
		if s.readsFile != nil && s.readsFile(at.key) && string(got) != objects.SumOf(r.contents[at]).String() {
			r.t.Errorf("%v: got the stale result %s for %.20q", at, got, r.contents[at])
		}
	}
	if missing := r.dueIn(s); len(missing) > 0 {
		r.t.Errorf("got no result for %v", missing)
	}
}

// checkLack runs the second step before the first one knows of the changes.
func (r *round) checkLack(first, second *step) {
	summary, calls := r.call(second)

	if want := len(r.dueIn(first)); len(calls) > 0 || summary.EarlierLeft != int64(want) {
		r.t.Errorf("got %+v after the calls %v, want no call, and %d files left for the first step", summary, calls, want)
	}
}
