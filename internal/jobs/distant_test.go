package jobs_test

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/cache"
	"github.com/framedb/framedb/internal/persistent/buckets/s3store"
	"github.com/framedb/framedb/internal/persistent/s3client"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

// The sizes of an object that travels with its item, and of one that becomes a file.
const smallSize, largeSize = 100, bodies.MaxInline + 100

func TestJobOnDistantObjects(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	database := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0")

	for name, test := range map[string]func(*lake){
		"fetches small objects at once, and each once": func(l *lake) { distantJobFetchesOnce(l, smallSize) },
		"fetches large objects at once, and each once": func(l *lake) { distantJobFetchesOnce(l, largeSize) },
		"does the same for a bucket in a store":        distantJobFetchesBodiesOnce,
		"shares its fetch with a plain get":            distantJobSharesFetchWithGet,
		"cuts a range from the fetched copy":           distantJobReadsARangeOfItsCopy,
		"repeats no failed fetch for each range":       distantJobGivesUpAFetch,
		"gets only the ranges without prefetch":        distantJobReadsRanges,
		"stores nothing for bytes that have changed":   distantJobComparesStamps,
		"gives no range of another version":            distantJobRefusesOtherVersion,
		"blames no object for a refused key":           distantJobWaitsForItsKey,
		"blames no object for a brief refusal":         distantJobOutlastsABriefRefusal,
		"knows a small object under another ETag":      func(l *lake) { distantJobKnowsItsBytes(l, smallSize) },
		"knows a large object under another ETag":      func(l *lake) { distantJobKnowsItsBytes(l, fileSize) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(startLake(&fixture{t: t, database: database}))
		})
	}
}

// lake is a server of S3 that counts the requests for objects.
type lake struct {
	*fixture
	s3     *s3test.Server
	target s3client.Target

	mu       sync.Mutex
	requests map[string]int // by method and range; guarded by mu
	fault    s3test.Fault   // guarded by mu
}

func startLake(fx *fixture) *lake {
	l := &lake{fixture: fx, s3: s3test.Start(fx.t)}
	l.s3.MakeBucket("lake")
	l.watch(nil)

	proxy := l.s3.Proxy()
	proxy.Fail(func(w http.ResponseWriter, r *http.Request) bool {
		l.mu.Lock()
		fault := l.fault
		if isForObject(r) {
			l.requests[strings.TrimSpace(r.Method+" "+r.Header.Get("Range"))]++
		}
		l.mu.Unlock()

		return fault != nil && fault(w, r)
	})

	l.target = s3client.Target{
		Name: "lake", Endpoint: proxy.Endpoint, Bucket: "lake", Insecure: true, AccessKeyFile: l.s3.AccessKeyFile, SecretKeyFile: l.s3.SecretKeyFile,
	}
	return l
}

// isForObject is false for a listing, and for the marker of a store.
func isForObject(r *http.Request) bool {
	return r.URL.RawQuery == "" && !strings.HasSuffix(r.URL.Path, "/bucket")
}

func isDownload(r *http.Request) bool { return r.Method == http.MethodGet && isForObject(r) }

// watch begins a new count. fault may be nil.
func (l *lake) watch(fault s3test.Fault) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.requests, l.fault = map[string]int{}, fault
}

func (l *lake) wantRequests(want map[string]int) {
	l.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()

	if !maps.Equal(l.requests, want) {
		l.t.Errorf("got the requests %v, want %v", l.requests, want)
	}
}

// inFlight returns a fault that answers no download until this many are in progress.
func inFlight(count int64) s3test.Fault {
	var arrived atomic.Int64
	isReached := make(chan struct{})

	return func(_ http.ResponseWriter, r *http.Request) bool {
		if !isDownload(r) {
			return false
		}
		if arrived.Add(1) == count {
			close(isReached)
		}

		select {
		case <-isReached:
		case <-r.Context().Done():
		}
		return false
	}
}

// padded returns an object of a size that a job turns into the word.
func padded(word string, size int) string { return word + strings.Repeat(" ", size-len(word)) }

// numbered returns objects by their names, and the results of a job on them.
func numbered(count, size int) (texts, results map[string]string) {
	texts, results = map[string]string{}, map[string]string{}
	for i := range count {
		name := fmt.Sprintf("%02d", i)
		texts[name], results["docs/"+name] = padded(name, size), name
	}
	return texts, results
}

// linkObjects shows objects as corpus/docs/.
func (l *lake) linkObjects(texts map[string]string) {
	for name, text := range texts {
		l.s3.Write("lake", "in/"+name, []byte(text))
	}

	l.API = apitest.StartWithOrigin(l.t, l.target)
	l.Bucket("corpus", l.database)
	l.Link("corpus", "docs/", "lake:in/")
}

// runWords runs a job in batches of 8. It calls afterRead for each object that it has read.
func (l *lake) runWords(opts client.JobOptions, afterRead func(key objects.Key, word string)) {
	l.t.Helper()
	opts.Folder = "docs/"

	_, err := l.Client().Job("corpus", "words").RunBatches(l.t.Context(), opts, 8, func(ctx context.Context, items []*client.JobItem) ([]client.JobResult, error) {
		var results []client.JobResult
		for _, item := range items {
			data, _ := item.Bytes(ctx)
			word := strings.TrimSpace(string(data))
			afterRead(item.Key, word)
			results = append(results, client.JobResult{Data: []byte(word)})
		}
		return results, nil
	})
	must(l.t, err)
}

func ignoreRead(objects.Key, string) {}

func distantJobFetchesOnce(l *lake, size int) {
	texts, results := numbered(16, size) // two batches, which a worker gets before its first result
	l.linkObjects(texts)

	l.watch(inFlight(16))
	l.runWords(client.JobOptions{}, ignoreRead)
	l.wantRequests(map[string]int{"GET": 16, "HEAD": 16})
	l.wantResults("corpus/words", results)
}

// fileSize is that of an object that never travels with its item.
const fileSize = jobwire.MaxData + 100

// The second version finds a large object in the cache.
func distantJobKnowsItsBytes(l *lake, size int) {
	l.linkObjects(map[string]string{"same": padded("same", size), "other": padded("old", size)})
	l.runWords(client.JobOptions{}, ignoreRead)
	l.awaitNoWorkers("corpus/words")

	opts := client.JobOptions{Version: "2"}
	l.runWords(opts, ignoreRead)

	l.s3.Write("lake", "in/other", []byte(padded("new", size)))
	l.s3.ChangeETags()
	l.runWords(opts, func(key objects.Key, _ string) {
		if key != "docs/other" {
			l.t.Errorf("got a call for %s, which has kept its bytes", key)
		}
	})
	l.wantResults("corpus/words", map[string]string{"docs/same": "same", "docs/other": "new"})
}

func distantJobFetchesBodiesOnce(l *lake) {
	stores, err := s3store.NewClients([]s3client.Target{l.target})
	must(l.t, err)
	l.API = apitest.StartWithCachedStores(l.t, stores)
	l.BucketWith("corpus", l.database, wire.Bodies{Store: "lake"})

	texts, results := numbered(12, largeSize)
	for name, text := range texts {
		l.put("corpus/docs/"+name, text)
	}
	l.Buckets.Cache().Objects().Retain(func(string) bool { return false })

	l.watch(inFlight(12))
	l.runWords(client.JobOptions{}, ignoreRead)
	l.wantRequests(map[string]int{"GET": 12})
	l.wantResults("corpus/words", results)
}

// getItem reads an item as a worker without the agent's socket does.
func (l *lake) getItem(m *jobwire.Message, header ...string) (status int, text string) {
	header = append(header, "If-Match", `"`+m.Item.Checksum+`"`)
	status, data := l.request(http.MethodGet, objectPath("corpus/"+m.Item.Key), "", header...)
	return status, strings.TrimSpace(string(data))
}

func distantJobSharesFetchWithGet(l *lake) {
	l.linkObjects(map[string]string{"a": padded("old", largeSize)})
	w := l.connect("corpus/words", docs)
	m := w.take()

	if _, got := l.getItem(m); got != "old" {
		l.t.Errorf("got %.40q, want the object", got)
	}
	l.wantRequests(map[string]int{"GET": 1})

	// A read that names no version still asks the origin, and so does any read after the call.
	l.s3.Write("lake", "in/a", []byte(padded("new", largeSize)))
	if got := string(l.call(http.MethodGet, objectPath("corpus/docs/a"), "", "Accept-Encoding", "identity")); !strings.HasPrefix(got, "new") {
		l.t.Errorf("got %.40q, want the new version", got)
	}

	w.Answer(m.ID, "old")
	next := w.take()
	if status, _ := l.getItem(m); status != http.StatusPreconditionFailed || next.Item.Checksum == m.Item.Checksum {
		l.t.Errorf("got the status %d for the former version and then %+v, want 412 and the new version", status, next.Item)
	}
}

func distantJobReadsARangeOfItsCopy(l *lake) {
	l.linkObjects(map[string]string{"a": padded("head", largeSize-4) + "tail"})
	m := l.connect("corpus/words", docs).take()

	if _, got := l.getItem(m, "Range", "bytes=-4"); got != "tail" {
		l.t.Errorf("got %.40q, want the end of the object", got)
	}
	l.wantRequests(map[string]int{"GET": 1})
}

func distantJobGivesUpAFetch(l *lake) {
	l.linkObjects(map[string]string{"a": padded("head", largeSize)})
	m := l.connect("corpus/words", jobwire.Hello{Folder: "docs/", NoPrefetch: true}).take()

	// The test promises the prefetch itself, so that only its own reads make requests.
	sum, err := objects.ParseSum(m.Item.Checksum)
	must(l.t, err)
	release := l.Buckets.Cache().Hold(cache.Version{ID: "corpus", Key: "docs/a", Sum: sum, Size: largeSize}, true)
	defer release()

	refuseWhole := func(w http.ResponseWriter, r *http.Request) bool {
		isWhole := isDownload(r) && r.Header.Get("Range") == ""
		if isWhole {
			s3test.Refuse(w, http.StatusForbidden, "AccessDenied", "too large")
		}
		return isWhole
	}

	for range 2 {
		l.watch(refuseWhole)
		if _, got := l.getItem(m, "Range", "bytes=0-3"); got != "head" {
			l.t.Errorf("got %.200q, want the range", got)
		}
	}
	l.wantRequests(map[string]int{"GET bytes=0-3": 1})
}

func distantJobReadsRanges(l *lake) {
	l.linkObjects(map[string]string{"a": padded("head", largeSize)})
	w := l.connect("corpus/words", jobwire.Hello{Folder: "docs/", NoPrefetch: true})

	m := w.take()
	_, head := l.getItem(m, "Range", "bytes=0-2047")
	w.Answer(m.ID, head)
	w.finish(1, 0)

	l.wantRequests(map[string]int{"GET bytes=0-2047": 1, "HEAD": 1})
	l.wantResults("corpus/words", map[string]string{"docs/a": "head"})
}

func distantJobRefusesOtherVersion(l *lake) {
	l.linkObjects(map[string]string{"a": padded("old", largeSize)})
	m := l.connect("corpus/words", jobwire.Hello{Folder: "docs/", NoPrefetch: true}).take()

	l.s3.Write("lake", "in/a", []byte(padded("new", largeSize)))
	if status, text := l.getItem(m, "Range", "bytes=0-2047"); status != http.StatusPreconditionFailed {
		l.t.Errorf("got %d %.200q, want 412", status, text)
	}
}

// Each object keeps its size. Two change just before their first download, and two during their call.
func distantJobComparesStamps(l *lake) {
	sizes := map[string]int{"early-small": smallSize, "early-large": largeSize, "late-small": smallSize, "late-large": largeSize}
	texts, results := map[string]string{}, map[string]string{}
	change := map[string]func(){}
	for name, size := range sizes {
		texts[name], results["docs/"+name] = padded("old", size), "new"
		change[name] = sync.OnceFunc(func() { l.s3.Write("lake", "in/"+name, []byte(padded("new", size))) })
	}
	l.linkObjects(texts)

	l.watch(func(_ http.ResponseWriter, r *http.Request) bool {
		if name := strings.TrimPrefix(r.URL.Path, "/lake/in/"); isDownload(r) && strings.HasPrefix(name, "early") {
			change[name]()
		}
		return false
	})

	var mu sync.Mutex
	reads := map[string]int{} // guarded by mu
	l.runWords(client.JobOptions{}, func(key objects.Key, word string) {
		change[strings.TrimPrefix(string(key), "docs/")]()

		mu.Lock()
		defer mu.Unlock()
		reads[word]++
	})

	l.wantResults("corpus/words", results)
	if reads["old"] < 2 || reads["new"] < 4 {
		l.t.Errorf("got the reads %v, want both versions of the late objects, and the new one of the others", reads)
	}
}

// The key works again by the time that the agent lists the bucket, to learn whose fault the refusal is.
func distantJobOutlastsABriefRefusal(l *lake) {
	texts, _ := numbered(2, smallSize)
	l.linkObjects(texts)

	hasRefused := map[string]*atomic.Bool{http.MethodGet: {}, http.MethodHead: {}}
	l.watch(func(w http.ResponseWriter, r *http.Request) bool {
		isRefused := isForObject(r) && !hasRefused[r.Method].Swap(true)
		if isRefused {
			s3test.Refuse(w, http.StatusForbidden, "InvalidAccessKeyId", "unknown access key")
		}
		return isRefused
	})

	// A job's own second attempt would hide a single failure, so this reads as the job's worker does.
	if got := l.call(http.MethodGet, objectPath("corpus/docs/01"), ""); len(got) != smallSize {
		l.t.Errorf("got %q, want the object's %d bytes", got, smallSize)
	}
}

func distantJobWaitsForItsKey(l *lake) {
	texts, results := numbered(2, smallSize)
	l.linkObjects(texts)

	// The key is revoked at the first download, and works again once the job has paused.
	var isRevoked, hasPaused atomic.Bool
	l.watch(func(w http.ResponseWriter, r *http.Request) bool {
		if isDownload(r) {
			isRevoked.Store(true)
		}

		isRefused := isRevoked.Load() && !hasPaused.Load()
		if isRefused {
			s3test.Refuse(w, http.StatusForbidden, "InvalidAccessKeyId", "unknown access key")
		}
		return isRefused
	})

	l.runWords(client.JobOptions{Progress: func(p wire.JobProgress) {
		if p.Paused != "" {
			hasPaused.Store(true)
		}
	}}, ignoreRead)

	l.wantResults("corpus/words", results)
	if metrics := string(l.call(http.MethodGet, "/metrics", "")); strings.Contains(metrics, `outcome="failed"`) {
		l.t.Error("got a failed attempt, want none")
	}
}
