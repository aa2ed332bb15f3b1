package jobs

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// limitedService allows one call in each interval, and saves up a few. It is safe for concurrent use.
type limitedService struct {
	*function
	interval, retryAfter time.Duration

	mu sync.Mutex
	// The remaining fields are guarded by mu.
	spentUntil time.Time
	refusals   int
}

func (s *limitedService) admit() error {
	const burst = 5
	s.mu.Lock()
	defer s.mu.Unlock()

	if time.Until(s.spentUntil) > burst*s.interval {
		s.refusals++
		return &client.RefusedError{RetryAfter: s.retryAfter}
	}
	s.spentUntil = time.Now().Add(max(time.Until(s.spentUntil), 0) + s.interval)
	return nil
}

func (s *limitedService) call(ctx context.Context, item *client.JobItem) (client.JobResult, error) {
	content, err := item.Bytes(ctx)
	if err == nil {
		err = s.admit()
	}
	if err != nil {
		return client.JobResult{}, err
	}

	s.noteSuccess(call{place: place{string(item.Bucket), string(item.Key)}})
	return client.JobResult{Data: resultOf("1", objects.SumOf(content))}, nil
}

// runUnderRateLimit lets three programs of the Go client share one limit, in a job of their own. No object may fail.
func (r *round) runUnderRateLimit() {
	const count = 40
	name, want := r.name+"-limited", map[place]string{}
	for number := range count {
		at, content := place{r.someMember(), fmt.Sprint(name, "/", number)}, fmt.Append(nil, kindFine, r.random.Uint64())
		r.request(http.MethodPut, at.path(), content)
		defer r.request(http.MethodDelete, at.path(), nil)
		want[at] = string(resultOf("1", objects.SumOf(content)))
	}
	defer r.request(http.MethodDelete, "/v1/jobs/site/"+name, nil)

	service := &limitedService{function: newFunction(), interval: 50 * time.Millisecond}
	service.retryAfter = time.Duration(r.random.IntN(2)) * service.interval

	var programs sync.WaitGroup
	for range 3 {
		job := r.someAgent().Client().Job("site", wire.JobName(name))
		programs.Go(func() {
			summary, err := job.Run(r.t.Context(), client.JobOptions{Folder: name + "/", Workers: 4, MaxOutage: time.Hour}, service.call)
			if err != nil || summary.Done != count {
				r.t.Errorf("got %+v and %v under a rate limit, want %d done", summary, err, count)
			}
		})
	}
	programs.Wait()

	for result, err := range r.someAgent().Client().Job("site", wire.JobName(name)).Results(r.t.Context()) {
		agenttest.Must(r.t, err)
		data, err := result.Bytes(r.t.Context())
		if at := (place{string(result.Bucket), string(result.Key)}); err == nil && string(data) == want[at] {
			delete(want, at)
		}
	}
	if len(want) > 0 {
		r.t.Errorf("got no result or a wrong one for %d objects under a rate limit", len(want))
	}
	r.t.Logf("under a rate limit: %+v, and %d refusals", service.total(), service.refusals)
}
