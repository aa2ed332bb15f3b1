package jobs_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/persistent/buckets/checks"
	"github.com/framedb/framedb/internal/persistent/buckets/s3store"
	"github.com/framedb/framedb/internal/persistent/s3client"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/linktest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

// The objects below corpus/docs/ of a place. Each is larger than one piece of a read.
var (
	placeNames = []string{"a", "bad", "c"}
	placeText  = strings.Repeat("x", 300<<10)
)

// breaker makes an object of a place unreadable.
type breaker func(name string) (repair func())

// places fill corpus/docs/ of a new agent, each in a storage of its own that fails in one way.
var places = map[string]func(*fixture) breaker{
	"S3 answers 503 for all requests": linkedS3(refuse(http.MethodHead, http.MethodGet)),
	"S3 answers 503 for a get":        linkedS3(refuse(http.MethodGet)),
	"S3 breaks off a get":             linkedS3(breakOff),
	"a linked file does not open":     linkedDirectory,
	"a store answers 503":             bodiesInStore(refuse(http.MethodGet)),
	"a store breaks off a get":        bodiesInStore(breakOff),
	"a body does not open":            bodiesOnDisk,
}

// s3Fault answers a request for a broken object, or returns false.
type s3Fault func(*s3test.Proxy, http.ResponseWriter, *http.Request) bool

func refuse(methods ...string) s3Fault {
	return func(_ *s3test.Proxy, w http.ResponseWriter, r *http.Request) bool {
		isRefused := slices.Contains(methods, r.Method)
		if isRefused {
			s3test.Refuse(w, http.StatusServiceUnavailable, "SlowDownRead", "Resource requested is unreadable")
		}
		return isRefused
	}
}

// breakOff sends the head of the true response, and none of its bytes.
func breakOff(proxy *s3test.Proxy, w http.ResponseWriter, r *http.Request) bool {
	const passing = "X-Test-Passing"
	if r.Method != http.MethodGet || r.Header.Get(passing) != "" {
		return false
	}

	r.Header.Set(passing, "true")
	proxy.ServeHTTP(headOnly{w}, r)
	return true
}

type headOnly struct{ http.ResponseWriter }

func (w headOnly) Write([]byte) (int, error) {
	http.NewResponseController(w.ResponseWriter).Flush()
	panic(http.ErrAbortHandler)
}

// startS3 returns a server with the bucket lake, and what breaks the keys with a suffix.
func startS3(t *testing.T, fault s3Fault) (*s3test.Server, s3client.Target, breaker) {
	s3 := s3test.Start(t)
	s3.MakeBucket("lake")
	proxy := s3.Proxy()

	var broken sync.Map
	proxy.Fail(func(w http.ResponseWriter, r *http.Request) bool {
		_, isBroken := broken.Load(r.URL.Path[strings.LastIndexByte(r.URL.Path, '/')+1:])
		return isBroken && fault(proxy, w, r)
	})

	target := s3client.Target{
		Name: "lake", Endpoint: proxy.Endpoint, Bucket: "lake", Insecure: true, AccessKeyFile: s3.AccessKeyFile, SecretKeyFile: s3.SecretKeyFile,
	}
	return s3, target, func(base string) func() {
		broken.Store(base, true)
		return func() { broken.Delete(base) }
	}
}

func linkedS3(fault s3Fault) func(*fixture) breaker {
	return func(fx *fixture) breaker {
		s3, target, breakKey := startS3(fx.t, fault)
		for _, name := range placeNames {
			s3.Write("lake", "in/"+name, []byte(placeText))
		}

		fx.API = apitest.StartWithOrigin(fx.t, target)
		fx.Bucket("corpus", fx.database)
		fx.Link("corpus", "docs/", "lake:in/")
		return breakKey
	}
}

func linkedDirectory(fx *fixture) breaker {
	origin := linktest.NewOrigin(fx.t)
	for _, name := range placeNames {
		origin.Write(name, placeText)
	}

	fx.API = apitest.Start(fx.t)
	fx.Bucket("corpus", fx.database)
	fx.Link("corpus", "docs/", origin.Path)
	return origin.Refuse
}

func (fx *fixture) fillPlace() {
	for _, name := range placeNames {
		fx.put("corpus/docs/"+name, placeText)
	}
}

func bodiesInStore(fault s3Fault) func(*fixture) breaker {
	return func(fx *fixture) breaker {
		_, target, breakKey := startS3(fx.t, fault)
		stores, err := s3store.NewClients([]s3client.Target{target})
		must(fx.t, err)

		fx.API = apitest.StartWithStores(fx.t, stores, func(*httpapi.Config) {})
		files := fx.BucketWith("corpus", fx.database, wire.Bodies{Store: "lake"})
		fx.fillPlace()
		return func(name string) func() { return breakKey(files.NameOf(fx.t, "docs/"+name).String()) }
	}
}

func bodiesOnDisk(fx *fixture) breaker {
	fx.API = apitest.Start(fx.t)
	files := fx.Bucket("corpus", fx.database)
	fx.fillPlace()

	// Not even root can open a link to itself.
	return func(name string) func() {
		path := files.PathOf(fx.t, "docs/"+name)
		must(fx.t, errors.Join(os.Link(path, path+".aside"), os.Symlink(path, path+".loop"), os.Rename(path+".loop", path)))
		return func() { must(fx.t, os.Rename(path+".aside", path)) }
	}
}

func runPlaces(t *testing.T, test func(*fixture, breaker)) {
	testkit.Slow(t)
	t.Parallel()
	database := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0")

	// The cases mostly wait, so they do not queue for the slots of t.Parallel.
	var all sync.WaitGroup
	defer all.Wait()
	for name, start := range places {
		all.Go(func() {
			t.Run(name, func(t *testing.T) {
				fx := &fixture{t: t, database: database}
				test(fx, start(fx))
			})
		})
	}
}

// watchFindings runs the upkeep of the agent until the test ends. await wants one finding with the words,
// or none if they are empty.
func (fx *fixture) watchFindings() (await func(words string)) {
	monitor := checks.NewMonitor(fx.Buckets.Checks(), prometheus.NewRegistry(), slog.New(slog.DiscardHandler))

	var upkeep sync.WaitGroup
	upkeep.Go(func() { monitor.Run(fx.t.Context()) })
	upkeep.Go(func() { fx.Buckets.Links().Run(fx.t.Context()) })
	fx.t.Cleanup(upkeep.Wait)

	return func(words string) {
		fx.t.Helper()
		testkit.Eventually(fx.t, func() error {
			got := slices.Concat(monitor.Findings(), fx.Buckets.Links().Findings())
			if (words == "" && len(got) == 0) || (words != "" && len(got) == 1 && strings.Contains(got[0].What, words)) {
				return nil
			}
			return fmt.Errorf("got the findings %+v, want %q", got, words)
		})
	}
}

// runLengths runs a job whose function ignores an error of its read. onPause gets each reason to wait.
func (fx *fixture) runLengths(ctx context.Context, onPause func(reason string)) (client.JobSummary, error) {
	opts := client.JobOptions{Folder: "docs/", Progress: func(p wire.JobProgress) {
		if p.Paused != "" {
			onPause(p.Paused)
		}
	}}

	return fx.Client().Job("corpus", "length").Run(ctx, opts, func(ctx context.Context, item *client.JobItem) (client.JobResult, error) {
		data, _ := item.Bytes(ctx)
		return client.JobResult{Data: fmt.Append(nil, len(data))}, nil
	})
}

func (fx *fixture) wantLengths() {
	fx.t.Helper()
	want := map[string]string{}
	for _, name := range placeNames {
		want["docs/"+name] = fmt.Sprint(len(placeText))
	}
	fx.wantResults("corpus/length", want)
}

func TestUnreadableObjectFailsAlone(t *testing.T) {
	runPlaces(t, func(fx *fixture, breakObject breaker) {
		ctx, cancel := context.WithCancelCause(fx.t.Context())
		defer cancel(nil)
		neverPause := func(reason string) { cancel(errors.New("the job has paused: " + reason)) }
		repair := breakObject("bad")

		// In the second run, no other object is left.
		for range 2 {
			sum, err := fx.runLengths(ctx, neverPause)
			failed, _ := errors.AsType[*client.JobFailedError](err)
			if failed == nil || sum.Done != 2 || len(failed.Failures) != 1 || failed.Failures[0].Key != "docs/bad" {
				fx.t.Fatalf("got %+v and %v (%v), want two results and the failure of docs/bad", sum, err, context.Cause(ctx))
			}
		}

		store, err := fx.Client().Objects(ctx, "corpus")
		must(fx.t, err)
		got, err := store.GetMany(ctx, []objects.Key{"docs/bad", "docs/c"}, 1<<20)
		must(fx.t, err)
		if !errors.Is(got[0].Err, wire.ErrCorrupt) || string(got[1].Data) != placeText {
			fx.t.Errorf("got %v and %v, want ErrCorrupt and the other object", got[0].Err, got[1].Err)
		}

		await := fx.watchFindings()
		await(`object "docs/bad" of`)
		repair()
		await("")

		_, err = fx.runLengths(ctx, neverPause)
		must(fx.t, err)
		fx.wantLengths()
	})
}

// The storage still lists its objects, and has its marker.
func TestOutageOfReadsBlamesNoObject(t *testing.T) {
	runPlaces(t, func(fx *fixture, breakObject breaker) {
		var repairs []func()
		for _, name := range placeNames {
			repairs = append(repairs, breakObject(name))
		}

		var job sync.WaitGroup
		var hasFailed atomic.Bool
		fx.t.Cleanup(job.Wait)
		job.Go(func() {
			_, err := fx.runLengths(fx.t.Context(), func(string) {})
			hasFailed.Store(err != nil)
		})

		await := fx.watchFindings()
		await("node n1 cannot read the")
		for _, repair := range repairs {
			repair()
		}

		job.Wait()
		if attempts := string(fx.call(http.MethodGet, "/metrics", "")); hasFailed.Load() || strings.Contains(attempts, `outcome="failed"`) {
			fx.t.Errorf("got a failed attempt, and the job %+v; want none", fx.status("corpus/length"))
		}
		fx.wantLengths()
		await("")
	})
}
