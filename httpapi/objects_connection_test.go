//go:build linux

package httpapi_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/lib/token"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
	"github.com/framedb/framedb/internal/transfer/localconn"
)

// The sizes of a file that Go's client verifies whole, and of one that it verifies by its blocks.
const (
	wholeFile = bodies.MaxInline + 1
	blockFile = localconn.MaxWhole + 3*bodies.BlockSize + 5
)

// localSite is an agent with the bucket "corpus", and a program on its socket.
type localSite struct {
	*testing.T
	*apitest.API
	files     buckettest.Files
	metrics   prometheus.Gatherer
	transport *apitest.Transport
	store     *objects.Store
}

func newLocalSite(t *testing.T, database *mysqltest.Server, configure ...func(*httpapi.Config)) *localSite {
	s := &localSite{T: t}
	s.API = apitest.StartWith(t, func(cfg *httpapi.Config) {
		s.metrics = cfg.Gatherer
		for _, f := range configure {
			f(cfg)
		}
	})

	s.files = s.Bucket("corpus", database)
	s.use(apitest.OverConnection, nil)
	return s
}

func (s *localSite) use(way apitest.Way, secret *token.File) {
	s.transport = way.To(s, s.Socket, secret)
	s.store = objects.New(s.transport.Backend("corpus"))
}

func (s *localSite) put(key objects.Key, size int) []byte {
	s.Helper()
	data := testkit.Noise(string(key), size)
	if _, err := s.store.Put(s.Context(), key, bytes.NewReader(data), objects.PutOptions{}); err != nil {
		s.Fatal(err)
	}
	return data
}

func (s *localSite) wantRequests(want int64) {
	s.Helper()
	if got := s.transport.Requests.Swap(0); got != want {
		s.Errorf("got %d requests over HTTP, want %d", got, want)
	}
}

// request sends a request on a connection of its own.
func (s *localSite) request(m localconn.Message, data []byte) *localconn.Call {
	s.Helper()
	call := s.transport.LocalConnections().Begin(s.Context(), "corpus")
	if call == nil {
		s.Fatal("got no local connection")
	}
	s.Cleanup(func() { call.Fail(nil) })

	if err := call.Request(m, data); err != nil {
		s.Fatal(err)
	}
	return call
}

func (s *localSite) wantReply(call *localconn.Call, want localconn.Kind) localconn.Message {
	s.Helper()
	reply, err := call.Receive()
	if err != nil || reply.Kind != want {
		s.Fatalf("got the kind %d with %s and %v, want %d", reply.Kind, reply.Extra, err, want)
	}
	s.Cleanup(func() { reply.File.Close() })
	return reply
}

func TestLocalConnection(t *testing.T) {
	t.Parallel()
	database := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0")

	for name, test := range map[string]func(*localSite){
		"serves all sizes as HTTP does":        testConnectionServesAllSizes,
		"serves a cluster":                     testConnectionServesACluster,
		"answers refusals itself":              testConnectionAnswersRefusals,
		"gives Go no wrong byte":               testConnectionGivesGoNoWrongByte,
		"verifies a file at each get":          testConnectionVerifiesAtEachGet,
		"leaves no descriptor with a program":  testConnectionLeavesNoDescriptor,
		"ends for a client that does not read": testConnectionEndsWithoutAReader,
		"ends after a malformed message":       testConnectionEndsAfterMalformedMessage,
		"stores nothing of a short put":        testConnectionStoresNoShortPut,
		"leaves a wait for replicas to HTTP":   testConnectionLeavesReplicasToHTTP,
		"passes a stranger no writable file":   testConnectionPassesAStrangerNoWritableFile,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newLocalSite(t, database))
		})
	}

	t.Run("is counted as HTTP is", func(t *testing.T) { testConnectionIsCounted(t, database) })
	t.Run("follows its token", func(t *testing.T) { testConnectionFollowsItsToken(t, database) })
}

func testConnectionServesAllSizes(s *localSite) {
	overHTTP := objects.New(apitest.OverHTTP.To(s, s.Socket, nil).Backend("corpus"))
	opts := objects.PutOptions{ContentType: "video/mp4", User: map[string]string{"place": " Köln "}, TTL: time.Hour}

	var keys []objects.Key
	for _, size := range []int{1, 9000, bodies.MaxInline, wholeFile, localconn.MaxWhole, blockFile, 5 << 20} {
		key, data := objects.Key(fmt.Sprint("a b/", size)), testkit.Noise("a", size)
		stored, err := s.store.Put(s.Context(), key, bytes.NewReader(data), opts)
		if err != nil {
			s.Fatal(err)
		}

		got, info, err := s.store.ReadAll(s.Context(), key, int64(size))
		want, _ := overHTTP.Stat(s.Context(), key)
		if err != nil || !bytes.Equal(got, data) || !reflect.DeepEqual(info, want) || !reflect.DeepEqual(stored, want) {
			s.Errorf("got %d bytes, %+v after %+v, and %v; want %+v", len(got), info, stored, err, want)
		}
		if info.User["place"] != "Köln" || info.Expires.IsZero() {
			s.Errorf("got %+v, want the metadata and the TTL", info)
		}
		if got, err := s.store.Stat(s.Context(), key); err != nil || !reflect.DeepEqual(got, want) {
			s.Errorf("got the stat %+v and %v, want %+v", got, err, want)
		}
		keys = append(keys, key)
	}

	for len(keys) < 2*localconn.MaxKeys {
		keys = append(keys, keys[len(keys)%5], "missing")
	}
	got, err := s.store.GetMany(s.Context(), keys, 5<<20)
	want, _ := overHTTP.GetMany(s.Context(), keys[:9], 5<<20)
	if err != nil || len(got) != len(keys) || !reflect.DeepEqual(got[:9], want) || got[len(got)-2].Data == nil {
		s.Errorf("got %d objects and %v, want the same as over HTTP", len(got), err)
	}
	s.wantRequests(0)
}

func testConnectionServesACluster(s *localSite) {
	s.Cluster("mem", redistest.StartCluster(s, 1))
	s.store = objects.New(s.transport.Backend("mem"))

	for _, size := range []int{1, 100 << 10, 9 << 20} {
		want := s.put("a", size)
		got, _, err := s.store.ReadAll(s.Context(), "a", int64(size))
		if err != nil || !bytes.Equal(got, want) {
			s.Errorf("got %d bytes and %v, want %d", len(got), err, size)
		}
	}
	s.wantRequests(0)
}

func testConnectionAnswersRefusals(s *localSite) {
	s.put("a", 10)

	_, err := s.store.Get(s.Context(), "missing", objects.GetOptions{})
	if !errors.Is(err, wire.ErrNotFound) || wire.AsError(err).Field != "key" {
		s.Errorf("got %v, want not_found for the key", err)
	}

	ifAbsent := objects.PutOptions{Size: new(int64(1)), Condition: objects.Condition{IfAbsent: true}}
	if _, err := s.store.Put(s.Context(), "a", strings.NewReader("b"), ifAbsent); !errors.Is(err, wire.ErrPrecondition) {
		s.Errorf("got %v, want precondition_failed", err)
	}
	s.wantRequests(0)

	// A missing instance may exist at another agent, or a moment later.
	_, err = objects.New(s.transport.Backend("other")).Get(s.Context(), "a", objects.GetOptions{})
	if !errors.Is(err, wire.ErrNotFound) || wire.AsError(err).Field != "framedb_id" {
		s.Errorf("got %v, want not_found for the instance", err)
	}
	s.wantRequests(1)
}

func (s *localSite) wantMarked(key objects.Key) {
	s.Helper()
	page, err := s.store.List(s.Context(), objects.ListOptions{Prefix: string(key)})
	if err != nil || len(page.Objects) != 1 || !page.Objects[0].Damaged {
		s.Errorf("got %+v and %v, want %s marked as damaged", page.Objects, err, key)
	}
}

func testConnectionGivesGoNoWrongByte(s *localSite) {
	for key, size := range map[objects.Key]int{"whole": wholeFile, "blocks": blockFile} {
		want := s.put(key, size)
		buckettest.FlipBit(s, s.files.PathOf(s, string(key)))

		r, err := s.store.Get(s.Context(), key, objects.GetOptions{})
		if err != nil {
			s.Fatal(err)
		}
		got, err := io.ReadAll(r)
		r.Close()

		if !errors.Is(err, wire.ErrCorrupt) || !bytes.HasPrefix(want, got) {
			s.Errorf("%s: got %d bytes and %v, want only right bytes and corrupt", key, len(got), err)
		}
		s.wantMarked(key)
	}

	s.put("batch", wholeFile)
	buckettest.FlipBit(s, s.files.PathOf(s, "batch"))
	if got, err := s.store.GetMany(s.Context(), []objects.Key{"batch"}, wholeFile); err != nil || !errors.Is(got[0].Err, wire.ErrCorrupt) {
		s.Errorf("got %v, want corrupt for the key", err)
	}
	s.wantMarked("batch")
}

// Python leaves the verification to the agent.
func testConnectionVerifiesAtEachGet(s *localSite) {
	for key, c := range map[objects.Key]struct {
		request localconn.Message
		want    localconn.Kind
	}{
		"alone": {localconn.Message{Kind: localconn.Get, Key: "alone"}, localconn.UseHTTP},
		"batch": {localconn.Message{Kind: localconn.GetMany, Extra: localconn.AppendKeys(nil, []objects.Key{"batch"})}, localconn.Failed},
	} {
		want := s.put(key, wholeFile)
		file := s.wantReply(s.request(c.request, nil), localconn.File).File

		got := make([]byte, len(want))
		if _, err := file.ReadAt(got, 0); err != nil || !bytes.Equal(got, want) {
			s.Errorf("%s: got %v, want the object's file", key, err)
		}
		if _, err := file.WriteAt([]byte("x"), 0); err == nil {
			s.Errorf("%s: got a descriptor that writes", key)
		}

		buckettest.FlipBit(s, s.files.PathOf(s, string(key)))
		s.wantReply(s.request(c.request, nil), c.want)
		s.wantMarked(key)
	}
}

// openBodies counts the descriptors of bodies in this process, which has both the agent and the program.
func (s *localSite) openBodies() (n int) {
	descriptors, _ := filepath.Glob("/proc/self/fd/*")
	for _, descriptor := range descriptors {
		path, _ := os.Readlink(descriptor)
		if _, invalid := bodies.ParseName(filepath.Base(path)); invalid == nil && strings.HasPrefix(path, s.files.Dir.Path()) {
			n++
		}
	}
	return n
}

func testConnectionLeavesNoDescriptor(s *localSite) {
	s.put("a", wholeFile)

	open := func() *objects.Reader {
		r, err := s.store.Get(s.Context(), "a", objects.GetOptions{})
		if err != nil {
			s.Fatal(err)
		}
		s.Cleanup(func() { r.Close() })
		return r
	}

	open() // unread, so that its descriptor shows
	open().Close()
	io.Copy(io.Discard, open())
	for _, limit := range []int64{1, wholeFile} {
		if _, err := s.store.GetMany(s.Context(), []objects.Key{"a", "a"}, limit); err != nil {
			s.Fatal(err)
		}
	}

	testkit.Until(s, "one descriptor is left", testkit.Holds(func() bool { return s.openBodies() == 1 }))
}

func testConnectionEndsWithoutAReader(s *localSite) {
	want := s.put("a", wholeFile)
	get := localconn.Message{Kind: localconn.Get, Key: "a"}

	deaf := s.request(get, nil)
	testkit.Until(s, "the agent ends the connection", testkit.Holds(func() bool { return deaf.Request(get, nil) != nil }))

	s.wantReply(deaf, localconn.File)
	if reply, err := deaf.Receive(); err == nil {
		s.Errorf("got a second reply of the kind %d, want the end of the connection", reply.Kind)
	}

	if got, _, err := s.store.ReadAll(s.Context(), "a", wholeFile); err != nil || !bytes.Equal(got, want) {
		s.Errorf("got %d bytes and %v on another connection, want the object", len(got), err)
	}
	s.wantRequests(0)
}

func testConnectionEndsAfterMalformedMessage(s *localSite) {
	for name, m := range map[string]localconn.Message{
		"an unknown kind": {Kind: 99},
		"a reply":         {Kind: localconn.File},
		"a cut-off key":   {Kind: localconn.GetMany, Extra: []byte{5, 'a'}},
		"too many keys":   {Kind: localconn.GetMany, Extra: make([]byte, localconn.MaxKeys+1)},
	} {
		if reply, err := s.request(m, nil).Receive(); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			s.Errorf("%s: got the kind %d and %v, want the end of the connection", name, reply.Kind, err)
		}
	}

	for _, m := range []localconn.Message{
		{Kind: localconn.Get, Key: "../a"},
		{Kind: localconn.Put, Key: "../a"},
		{Kind: localconn.Put, Key: "a", Size: localconn.MaxPut + 1},
		{Kind: localconn.Put, Key: "a", Extra: []byte("no header\r\n")},
		{Kind: localconn.Put, Key: "a", Extra: []byte(wire.HeaderTTL + ": soon\r\n")},
	} {
		s.wantReply(s.request(m, nil), localconn.UseHTTP)
	}
}

func testConnectionStoresNoShortPut(s *localSite) {
	s.request(localconn.Message{Kind: localconn.Put, Key: "a", Size: blockFile}, make([]byte, blockFile-1)).Fail(nil)

	testkit.Until(s, "the put has ended", testkit.Holds(func() bool { return s.counts()["framedb_http_requests_in_flight"] == 0 }))
	if found, err := s.store.Exists(s.Context(), "a"); found || err != nil {
		s.Errorf("got %v and %v, want no object", found, err)
	}
}

// counts returns the metrics of requests, without their durations and the upgrades.
func (s *localSite) counts() map[string]float64 {
	families, err := s.metrics.Gather()
	if err != nil {
		s.Fatal(err)
	}

	counts := map[string]float64{}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			name := family.GetName()
			for _, label := range m.GetLabel() {
				name += " " + label.GetValue()
			}

			isOfRequests := strings.HasPrefix(name, "framedb_http_") || strings.HasPrefix(name, "framedb_instance_")
			if isOfRequests && !strings.Contains(name, "/connection") {
				counts[name] = m.GetCounter().GetValue() + m.GetGauge().GetValue() + float64(m.GetHistogram().GetSampleCount())
			}
		}
	}
	return counts
}

func testConnectionIsCounted(t *testing.T, database *mysqltest.Server) {
	var sites []*localSite
	for _, way := range []apitest.Way{apitest.OverHTTP, apitest.OverConnection} {
		s := newLocalSite(t, database)
		s.use(way, nil)
		sites = append(sites, s)

		for _, size := range []int{10, blockFile} {
			s.put("a", size)
			s.store.ReadAll(t.Context(), "a", blockFile)
		}
		s.store.ReadAll(t.Context(), "missing", 1)
		s.store.GetMany(t.Context(), []objects.Key{"a", "missing"}, blockFile)
		for range 2 {
			s.store.Stat(t.Context(), "a")
			s.store.Delete(t.Context(), "a", objects.Condition{})
		}

		// The connection leaves the second put to HTTP.
		for _, size := range []int{10, blockFile} {
			s.store.Put(t.Context(), "b", bytes.NewReader(make([]byte, size)), objects.PutOptions{Condition: objects.Condition{IfAbsent: true}})
		}
	}

	testkit.Eventually(t, func() error {
		want, got := sites[0].counts(), sites[1].counts()

		// Over HTTP, a batch also has a line for each object.
		const batchBytes = "framedb_instance_sent_bytes_total rest corpus storage get_many"
		if got[batchBytes] == blockFile && want[batchBytes] > blockFile {
			want[batchBytes] = blockFile
		}

		if !maps.Equal(got, want) || got["framedb_http_requests_total PUT /v1/framedbs/:framedb_id/objects/*key 412"] != 1 {
			maps.DeleteFunc(want, func(name string, n float64) bool { return got[name] == n })
			maps.DeleteFunc(got, func(name string, _ float64) bool { return want[name] == 0 })
			return fmt.Errorf("got %v, want %v", got, want)
		}
		return nil
	})
}

func testConnectionFollowsItsToken(t *testing.T, database *mysqltest.Server) {
	tokens := newNarrowTokens(t)
	s := newLocalSite(t, database, tokens.configure)

	const frame = "vault?0?0__7__8x8"
	s.put("a", wholeFile)
	s.put(frame, 10)

	secret := openNarrowToken(t)

	get := func(key objects.Key) error {
		_, _, err := s.store.ReadAll(t.Context(), key, wholeFile)
		return err
	}
	getMany := func(key objects.Key) error {
		got, err := s.store.GetMany(t.Context(), []objects.Key{key}, wholeFile)
		if err != nil {
			return err
		}
		return got[0].Err
	}
	put := func(key objects.Key) error {
		_, err := s.store.Put(t.Context(), key, bytes.NewReader([]byte("b")), objects.PutOptions{})
		return err
	}
	stat := func(key objects.Key) error {
		_, err := s.store.Stat(t.Context(), key)
		return err
	}
	remove := func(key objects.Key) error { return s.store.Delete(t.Context(), key, objects.Condition{}) }
	check := func(step string, key objects.Key, wantGet, wantPut wire.Code) {
		t.Helper()
		var got []wire.Code
		for _, call := range []func(objects.Key) error{get, getMany, stat, remove, put} {
			got = append(got, wire.CodeOf(call(key)))
		}
		if want := []wire.Code{wantGet, wantGet, wantGet, wantPut, wantPut}; !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %q for a get, a batch, a stat, a delete and a put of %s, want %q", step, got, key, want)
		}
	}

	for step, c := range map[string]struct {
		change           func()
		key              objects.Key
		wantGet, wantPut wire.Code
	}{
		"other instance": {func() { tokens.grant("writer", "sources=* instances=other") }, "a", wire.CodeForbidden, wire.CodeForbidden},
		"other source":   {func() { tokens.grant("writer", "sources=lobby instances=*") }, frame, wire.CodeForbidden, wire.CodeForbidden},
		"reader":         {func() { tokens.grant("reader", "sources=* instances=*") }, "a", "", wire.CodeForbidden},
		"revoked":        {func() { rewrite(t, tokens.file, ""); tokens.Reload() }, "a", wire.CodeUnauthorized, wire.CodeUnauthorized},
	} {
		tokens.grant("writer", "sources=* instances=*")
		s.use(apitest.OverConnection, secret)
		check(step+", before", c.key, "", "")
		s.wantRequests(0)

		c.change()
		check(step+", on an open connection", c.key, c.wantGet, c.wantPut)
		check(step+", on a new connection", c.key, c.wantGet, c.wantPut)
	}
}

// slowPuts is a backend whose puts read their object, and then wait for their context or the test.
type slowPuts struct {
	objects.Backend
	begun   chan struct{}
	read    chan struct{} // lets a put read
	results chan error    // gets the result of the read, and that of the wait
	release chan struct{}
}

func (h *slowPuts) Put(ctx context.Context, key objects.Key, src *objects.Source, _ objects.PutOptions) (objects.Info, error) {
	h.begun <- struct{}{}
	<-h.read

	_, err := io.Copy(io.Discard, src)
	h.results <- err
	if err != nil {
		return objects.Info{}, err
	}

	select {
	case <-ctx.Done():
	case <-h.release:
	}
	h.results <- ctx.Err()
	return objects.Info{Key: key}, ctx.Err()
}

// newSlowPuts returns an API with one persistent instance, and a client on its socket.
func newSlowPuts(t *testing.T) (*api, *slowPuts, *objects.Store) {
	held := &slowPuts{begun: make(chan struct{}, 1), read: make(chan struct{}), results: make(chan error, 2), release: make(chan struct{})}
	a := newAPI(t, func(cfg *httpapiConfig) {
		cfg.Objects = &stores{by: map[wire.FrameDBID]*objects.Store{"disk-1": objects.New(held)}}
	}).populate()
	return a, held, objects.New(apitest.OverConnection.To(t, a.socket(), nil).Backend("disk-1"))
}

func startPut(ctx context.Context, store *objects.Store, size int) <-chan error {
	result := make(chan error, 1)
	go func() {
		_, err := store.Put(ctx, "a", bytes.NewReader(make([]byte, size)), objects.PutOptions{})
		result <- err
	}()
	return result
}

func TestLocalConnectionCancelsThePutOfAClosedClient(t *testing.T) {
	t.Parallel()

	t.Run("before the last byte", func(t *testing.T) {
		_, held, store := newSlowPuts(t)
		ctx, cancel := context.WithCancel(t.Context())
		result := startPut(ctx, store, 20<<10)

		<-held.begun
		cancel()
		if err := <-result; !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want a put that has certainly failed", err)
		}

		close(held.read)
		if err := <-held.results; err == nil {
			t.Error("the store got the whole object of a put that has certainly failed")
		}
	})

	t.Run("after the last byte", func(t *testing.T) {
		_, held, store := newSlowPuts(t)
		ctx, cancel := context.WithCancel(t.Context())
		result := startPut(ctx, store, 20<<10)

		close(held.read)
		<-held.results
		cancel()
		if err, stopped := <-result, <-held.results; !errors.Is(err, wire.ErrOutcomeUnknown) || stopped == nil {
			t.Errorf("got %v, and %v in the store; want outcome_unknown, and a canceled context", err, stopped)
		}
	})
}

func TestLocalConnectionFinishesItsPutBeforeTheShutdown(t *testing.T) {
	t.Parallel()
	a, held, store := newSlowPuts(t)
	idle := apitest.OverConnection.To(t, a.socket(), nil).LocalConnections().Begin(t.Context(), "disk-1")
	defer idle.Fail(nil)

	result := startPut(t.Context(), store, 20<<10)
	<-held.begun

	stopped := make(chan error, 1)
	go func() { stopped <- a.server.Shutdown(t.Context()) }()
	if _, err := idle.Receive(); !errors.Is(err, io.EOF) {
		t.Errorf("got %v on an idle connection, want its end", err)
	}

	close(held.read)
	<-held.results
	select {
	case err := <-stopped:
		t.Fatalf("the shutdown has returned %v during a put", err)
	case held.release <- struct{}{}:
	}

	if err := errors.Join(<-result, <-stopped); err != nil {
		t.Error(err)
	}
}

func TestLocalConnectionNeedsTheSocket(t *testing.T) {
	t.Parallel()
	a := newAPI(t).populate()
	a.do(http.MethodGet, "/v1/framedbs/disk-1/connection", "", "Connection", "Upgrade", "Upgrade", localconn.Protocol).refused(t, wire.CodeInvalidArgument, "")
}
