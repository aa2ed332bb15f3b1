//go:build linux

package integration

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// jobFixture is a job on the real API, with a folder of its own.
type jobFixture struct {
	testing.TB
	*client.Job
	store *objects.Store
	opts  client.JobOptions
}

func (fx jobFixture) must(err error) {
	fx.Helper()
	if err != nil {
		fx.Fatal(err)
	}
}

func (fx jobFixture) put(name, text string) {
	fx.Helper()
	_, err := fx.store.Put(fx.Context(), objects.Key(fx.opts.Folder+name), strings.NewReader(text), objects.PutOptions{})
	fx.must(err)
}

func (fx jobFixture) wantResults(want map[string]string) {
	fx.Helper()
	got := map[string]string{}
	for result, err := range fx.ReadResults(fx.Context(), client.JobResultsOptions{Partial: true}) {
		fx.must(err)
		data, err := result.Bytes(fx.Context())
		fx.must(err)
		got[strings.TrimPrefix(string(result.Key), fx.opts.Folder)] = string(data)
	}

	if !maps.Equal(got, want) {
		fx.Errorf("got the results %.40q, want %.40q", got, want)
	}
}

// wantFailures compares the beginning of each cause, in the order of the keys.
func (fx jobFixture) wantFailures(err error, want ...string) []wire.JobFailure {
	fx.Helper()
	failed, _ := errors.AsType[*client.JobFailedError](err)
	if failed == nil || len(failed.Failures) != len(want) {
		fx.Fatalf("got %v, want the failures %q", err, want)
	}

	for i, f := range failed.Failures {
		if !strings.HasPrefix(f.Message, want[i]) {
			fx.Errorf("%s: got %.200q, want %q", f.Key, f.Message, want[i])
		}
	}
	return failed.Failures
}

func echo(ctx context.Context, item *client.JobItem) (client.JobResult, error) {
	data, err := item.Bytes(ctx)
	return client.JobResult{Data: data}, err
}

// longResult has begun to be stored when the rest is read.
func longResult(rest io.Reader) client.JobResult {
	return client.JobResult{Reader: io.MultiReader(bytes.NewReader(make([]byte, jobwire.MaxData+1)), rest)}
}

type readFunc func([]byte) (int, error)

func (f readFunc) Read(p []byte) (int, error) { return f(p) }

func TestJob(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	api := apitest.Start(t)
	api.Bucket("corpus", mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0"))
	c := api.Client()
	store, err := c.Objects(t.Context(), "corpus")
	if err != nil {
		t.Fatal(err)
	}

	for name, test := range map[string]func(jobFixture){
		"ReadsAndStoresAnySize":      testJobSizes,
		"NamesEachFailure":           testJobFailures,
		"TriesABatchOneByOne":        testJobBatch,
		"HalvesABatchThatIsTooLarge": testJobBatchSize,
		"DropsAReorderedBatch":       testJobReorder,
		"ReturnsAChangedObject":      testJobChange,
		"EndsACallAtItsTimeout":      testJobTimeout,
		"BlamesNothingIfCanceled":    testJobCancel,
		"SharesWhatItHasFetched":     testJobRecall,
		"FindsTheRate":               testJobRate,
		"EndsAtItsLimit":             testJobLimit,
		"FailsAReaderIfUnfinished":   testJobUnfinished,
		"StopsIfAllWorkersHang":      testJobHang,
		"SparesWorkersForOthers":     testJobSpare,
		"RefusesAChangedFunction":    testJobFingerprint,
		"ShowsAStreamAsInWork":       testJobStreamInWork,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(jobFixture{t, c.Job("corpus", wire.JobName(name)), store, client.JobOptions{Folder: name + "/"}})
		})
	}
}

func testJobUnfinished(fx jobFixture) {
	wantRead := func(selection wire.JobSelection, wantCount int, wantErr error) {
		fx.Helper()
		var count int
		var last error
		for _, last = range fx.SelectedResults(fx.Context(), selection) {
			if last == nil {
				count++
			}
		}
		if count != wantCount || !errors.Is(last, wantErr) {
			fx.Errorf("got %d results and %v, want %d and %v", count, last, wantCount, wantErr)
		}
	}

	fx.put("a", "a")
	_, err := fx.Run(fx.Context(), fx.opts, echo)
	fx.must(err)
	fx.put("b", "b")
	fx.put("c", "c")
	wantRead(wire.JobSelection{}, 1, nil)

	fx.opts.Limit = 1
	_, err = fx.Run(fx.Context(), fx.opts, echo)
	fx.must(err)
	wantRead(wire.JobSelection{}, 2, wire.ErrConflict)
	wantRead(wire.JobSelection{Include: []string{"a"}}, 1, nil)
}

func testJobSizes(fx jobFixture) {
	want := map[string]string{"empty": "", "small": "s", "large": string(testkit.Noise("large", jobwire.MaxData+5))}
	for name, text := range want {
		fx.put(name, text)
	}

	var path atomic.Value
	for version, f := range map[string]func(context.Context, *client.JobItem) (client.JobResult, error){
		"bytes": echo,
		"reader": func(ctx context.Context, item *client.JobItem) (client.JobResult, error) {
			r, err := item.Open(ctx)
			return client.JobResult{Reader: r}, err
		},
		"file": func(ctx context.Context, item *client.JobItem) (client.JobResult, error) {
			local, err := item.Local(ctx)
			if err != nil {
				return client.JobResult{}, err
			}
			path.Store(local.Path)
			file, err := os.Open(local.Path)
			return client.JobResult{Reader: file}, err
		},
	} {
		fx.opts.Version, fx.opts.Workers = version, 2
		sum, err := fx.Run(fx.Context(), fx.opts, f)
		if err != nil || sum.Done != 3 || sum.Stored != 3 {
			fx.Fatalf("%s: got %+v and %v, want 3 done and stored", version, sum, err)
		}
		fx.wantResults(want)
	}

	if _, err := os.Lstat(path.Load().(string)); !errors.Is(err, os.ErrNotExist) {
		fx.Errorf("got %v for an item's path after the run, want it removed", err)
	}
}

func testJobFailures(fx jobFixture) {
	for _, name := range []string{"1-error", "2-panic", "3-stream", "good"} {
		fx.put(name, name)
	}

	_, err := fx.Run(fx.Context(), fx.opts, func(ctx context.Context, item *client.JobItem) (client.JobResult, error) {
		switch strings.TrimPrefix(string(item.Key), fx.opts.Folder) {
		case "1-error":
			return client.JobResult{}, errors.New("long" + strings.Repeat("\x00", jobwire.MaxLine/4))
		case "2-panic":
			panic("boom")
		case "3-stream":
			return longResult(iotest.ErrReader(io.ErrUnexpectedEOF)), nil
		}
		return echo(ctx, item)
	})

	failures := fx.wantFailures(err, "long", "panic: boom", "unexpected EOF")
	if !strings.Contains(failures[1].Traceback, "testJobFailures") {
		fx.Errorf("got the traceback %q, want the function in it", failures[1].Traceback)
	}
	fx.wantResults(map[string]string{"good": "good"})
}

func testJobBatch(fx jobFixture) {
	for _, name := range []string{"a", "bad", "c"} {
		fx.put(name, name)
	}

	largest := 0
	_, err := fx.RunBatches(fx.Context(), fx.opts, 8, func(ctx context.Context, items []*client.JobItem) (results []client.JobResult, _ error) {
		largest = max(largest, len(items))
		for _, item := range items {
			if result, _ := echo(ctx, item); string(result.Data) != "bad" {
				results = append(results, result)
			}
		}
		return results, nil
	})

	fx.wantFailures(err, "the function has returned 0 results for 1 items")
	fx.wantResults(map[string]string{"a": "a", "c": "c"})
	if largest != 3 {
		fx.Errorf("got batches of up to %d, want 3", largest)
	}
}

func echoAll(ctx context.Context, items []*client.JobItem) (results []client.JobResult, _ error) {
	for _, item := range items {
		result, _ := echo(ctx, item)
		results = append(results, result)
	}
	return results, nil
}

func testJobBatchSize(fx jobFixture) {
	for i := range 70 {
		fx.put(fmt.Sprint(i), "")
	}

	var warnings []string
	fx.opts.Warn = func(text string) { warnings = append(warnings, text) }
	tooLarge := 0
	_, err := fx.RunBatches(fx.Context(), fx.opts, 4, func(ctx context.Context, items []*client.JobItem) ([]client.JobResult, error) {
		if len(items) > 2 {
			tooLarge++
			return nil, errors.New("out of memory")
		}
		return echoAll(ctx, items)
	})

	if err != nil || tooLarge > 2 || len(warnings) != 1 || !strings.Contains(warnings[0], "halved: out of memory") {
		fx.Errorf("got %v, %d failed batches and %q, want at most 2 and one warning", err, tooLarge, warnings)
	}
}

func testJobReorder(fx jobFixture) {
	want := map[string]string{"a": "a", "b": "b", "c": "c"}
	for name := range want {
		fx.put(name, name)
	}

	_, err := fx.RunBatches(fx.Context(), fx.opts, 3, func(ctx context.Context, items []*client.JobItem) ([]client.JobResult, error) {
		slices.Reverse(items)
		return echoAll(ctx, items)
	})
	fx.must(err)
	fx.wantResults(want)
}

// The function swallows the error, and the object changes more often than it may fail.
func testJobChange(fx jobFixture) {
	text := strings.Repeat("x", 200_000)
	fx.put("a", text)

	changes := 0
	sum, err := fx.Run(fx.Context(), fx.opts, func(ctx context.Context, item *client.JobItem) (client.JobResult, error) {
		if changes++; changes <= 3 {
			text += "y"
			fx.put("a", text)
		}
		result, _ := echo(ctx, item)
		return result, nil
	})

	if err != nil || sum.Stored != 1 {
		fx.Errorf("got %+v and %v, want one result stored", sum, err)
	}
	fx.wantResults(map[string]string{"a": text})
}

func testJobTimeout(fx jobFixture) {
	fx.put("call", "")
	fx.put("stream", "")

	fx.opts.Timeout = 200 * time.Millisecond
	_, err := fx.Run(fx.Context(), fx.opts, func(ctx context.Context, item *client.JobItem) (client.JobResult, error) {
		if strings.HasSuffix(string(item.Key), "/call") {
			<-ctx.Done()
			return client.JobResult{}, nil
		}

		return longResult(readFunc(func([]byte) (int, error) {
			<-ctx.Done()
			return 0, io.EOF
		})), nil
	})

	fx.wantFailures(err, "it took longer than the timeout of 200ms", "it took longer than the timeout of 200ms")
	fx.wantResults(map[string]string{})
}

func testJobCancel(fx jobFixture) {
	fx.put("a", "a")
	fx.put("b", "b")

	// More often than an object may kill its worker.
	for range 4 {
		ctx, cancel := context.WithCancel(fx.Context())
		_, err := fx.Run(ctx, fx.opts, func(ctx context.Context, item *client.JobItem) (client.JobResult, error) {
			cancel()
			if strings.HasSuffix(string(item.Key), "/b") {
				return client.JobResult{}, ctx.Err()
			}
			return echo(ctx, item)
		})
		cancel()

		if !errors.Is(err, context.Canceled) {
			fx.Fatalf("got %v, want the cancellation", err)
		}
	}

	fx.wantResults(map[string]string{"a": "a"})
	if status, err := fx.Status(fx.Context()); err != nil || status.Left != 1 || status.Failed != 0 {
		fx.Errorf("got %+v and %v, want one object left", status, err)
	}
}

// The first worker has both objects, and ends its call only when the second has finished the other.
func testJobRecall(fx jobFixture) {
	fx.put("a", "a")
	fx.put("b", "b")
	fx.opts.KeepResults = true

	shared, ended := make(chan struct{}), make(chan error, 1)
	_, err := fx.Run(fx.Context(), fx.opts, func(ctx context.Context, item *client.JobItem) (client.JobResult, error) {
		go func() {
			_, err := fx.Run(fx.Context(), fx.opts, func(ctx context.Context, item *client.JobItem) (client.JobResult, error) {
				defer close(shared)
				return echo(ctx, item)
			})
			ended <- err
		}()

		select {
		case <-shared:
		case <-time.After(testkit.PollTimeout):
			fx.Error("the idle worker has got nothing")
		}
		return echo(ctx, item)
	})

	fx.must(errors.Join(err, <-ended))
	fx.wantResults(map[string]string{"a": "a", "b": "b"})
}

// The function of a streamed result is still at work.
func testJobStreamInWork(fx jobFixture) {
	fx.put("a", "a")

	_, err := fx.Run(fx.Context(), fx.opts, func(ctx context.Context, _ *client.JobItem) (client.JobResult, error) {
		// The agent has read the first part when the second has been written.
		rest := longResult(readFunc(func([]byte) (int, error) {
			// The coordinator hears of the start a little later than the session.
			err := testkit.Try(testkit.PollTimeout, func() error {
				if status, err := fx.Status(ctx); err != nil || len(status.InWork) != 1 {
					return fmt.Errorf("got %+v and %v, want an object in work", status, err)
				}
				return nil
			})
			if err != nil {
				fx.Error(err)
			}
			return 0, io.EOF
		}))
		return longResult(rest.Reader), nil
	})
	fx.must(err)
}
