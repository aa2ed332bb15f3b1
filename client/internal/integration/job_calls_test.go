//go:build linux

package integration

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// fill stores objects whose text is their name, and returns these texts.
func (fx jobFixture) fill(count int) map[string]string {
	texts := map[string]string{}
	for i := range count {
		name := fmt.Sprintf("%03d", i)
		fx.put(name, name)
		texts[name] = name
	}
	return texts
}

// The API serves two calls at once. The first two last until it has refused a further one.
func testJobRate(fx jobFixture) {
	var served atomic.Int64
	places, hasRefused := make(chan struct{}, 2), make(chan struct{})
	noteRefusal := sync.OnceFunc(func() { close(hasRefused) })
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		select {
		case places <- struct{}{}:
			<-hasRefused
			served.Add(1)
			<-places
		default:
			noteRefusal()
			w.WriteHeader(http.StatusTooManyRequests)
		}
	}))
	defer api.Close()

	var warnings []string
	want := fx.fill(30)
	fx.opts.Workers, fx.opts.Warn = 10, func(text string) { warnings = append(warnings, text) }
	_, err := fx.Run(fx.Context(), fx.opts, func(ctx context.Context, item *client.JobItem) (client.JobResult, error) {
		res, err := api.Client().Get(api.URL)
		if err != nil {
			return client.JobResult{}, err
		}
		defer res.Body.Close()

		if err := client.RefusalOf(res); err != nil {
			return client.JobResult{}, fmt.Errorf("asking: %w", err)
		}
		return echo(ctx, item)
	})

	fx.must(err)
	fx.wantResults(want)
	if served.Load() != 30 || len(warnings) != 1 || !strings.Contains(warnings[0], "a call was refused") {
		fx.Errorf("got %d paid calls and the warnings %q, want 30 and one of a refusal", served.Load(), warnings)
	}
}

func TestRefusalOfReadsTheStatusAndRetryAfter(t *testing.T) {
	const none = -1
	for _, c := range []struct {
		status int
		header string
		want   time.Duration
	}{
		{429, "", 0}, {529, "", 0}, {503, "7", 7 * time.Second}, {403, "0.5", time.Second / 2}, {429, "NaN", 0}, {429, "-1", 0},
		{429, "Wed, 21 Oct 2015 07:28:00 GMT", 0}, {500, "", none}, {202, "7", none},
	} {
		got, err := time.Duration(none), client.RefusalOf(&http.Response{StatusCode: c.status, Header: http.Header{"Retry-After": {c.header}}})
		if refusal, isRefusal := errors.AsType[*client.RefusedError](err); isRefusal {
			got = refusal.RetryAfter
		}
		if got != c.want {
			t.Errorf("%d with %q: got %v, want %v", c.status, c.header, got, c.want)
		}
	}
}

func testJobLimit(fx jobFixture) {
	var calls atomic.Int64
	fx.fill(20)
	fx.opts.Workers, fx.opts.Limit = 3, 6

	sum, err := fx.RunBatches(fx.Context(), fx.opts, 4, func(_ context.Context, items []*client.JobItem) ([]client.JobResult, error) {
		calls.Add(int64(len(items)))
		return make([]client.JobResult, len(items)), nil
	})
	if want := (wire.JobProgress{Done: 6, Left: 14}); err != nil || sum.JobProgress != want || sum.Stored != 6 || calls.Load() != 6 {
		fx.Errorf("got %+v and %v after %d calls, want %+v after 6", sum, err, calls.Load(), want)
	}

	fx.opts.Limit, fx.opts.KeepResults = 1, true
	_, err = fx.Run(fx.Context(), fx.opts, func(context.Context, *client.JobItem) (client.JobResult, error) {
		return client.JobResult{}, errors.New("typo")
	})
	fx.wantFailures(err, "typo")
}

// hang returns a function that ignores its context until the test ends.
func (fx jobFixture) hang(calls *atomic.Int64) func(context.Context, *client.JobItem) (client.JobResult, error) {
	return func(context.Context, *client.JobItem) (client.JobResult, error) {
		calls.Add(1)
		<-fx.Context().Done()
		return client.JobResult{}, nil
	}
}

func testJobHang(fx jobFixture) {
	fx.fill(8)
	fx.opts.Workers, fx.opts.Timeout, fx.opts.MaxOutage = 2, 200*time.Millisecond, time.Millisecond

	_, err := fx.Run(fx.Context(), fx.opts, fx.hang(new(atomic.Int64)))
	if !errors.Is(err, client.ErrWorkerBroken) || !strings.Contains(err.Error(), "workers hang") || !strings.Contains(err.Error(), fx.opts.Folder) {
		fx.Errorf("got %v, want a broken worker that names what hangs", err)
	}
}

// Three attempts for each object would take all workers.
func testJobSpare(fx jobFixture) {
	var calls atomic.Int64
	fx.fill(2)
	fx.opts.Workers, fx.opts.Timeout = 5, 300*time.Millisecond

	_, err := fx.Run(fx.Context(), fx.opts, fx.hang(&calls))
	fx.wantFailures(err, "it took longer", "it took longer")
	if errors.Is(err, client.ErrWorkerBroken) || calls.Load() >= 5 {
		fx.Errorf("got %v after %d calls, want a worker to stay free", err, calls.Load())
	}
}

func testJobFingerprint(fx jobFixture) {
	fx.fill(3)
	run := func(fingerprint, wantRefusal string, wantStored int64) {
		fx.Helper()
		fx.opts.Fingerprint = fingerprint

		var calls atomic.Int64
		sum, err := fx.Run(fx.Context(), fx.opts, func(ctx context.Context, item *client.JobItem) (client.JobResult, error) {
			calls.Add(1)
			return echo(ctx, item)
		})

		isAsWanted := err == nil
		if wantRefusal != "" {
			isAsWanted = errors.Is(err, wire.ErrConflict) && strings.Contains(err.Error(), wantRefusal)
		}
		if !isAsWanted || sum.Stored != wantStored || calls.Load() != wantStored {
			fx.Errorf("%s: got %+v and %v after %d calls, want %d stored and %q", fingerprint, sum, err, calls.Load(), wantStored, wantRefusal)
		}
	}

	run("first", "", 3)
	_, err := fx.Redo(fx.Context(), objects.Key(fx.opts.Folder+"001"))
	fx.must(err)
	run("second", "already (2)", 0)
	fx.opts.KeepResults = true
	run("second", "", 1)

	fx.opts.Version, fx.opts.KeepResults = "2", false
	run("second", "", 3)
	run("second", "", 0)
	run("third", "already (3)", 0)
}
