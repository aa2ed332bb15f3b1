//go:build linux

package httpapi_test

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/token"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/transfer/localconn"
	"github.com/framedb/framedb/raftstore/state"
)

// countedPuts is the backend of all instances, which are full. Its puts read their object, and return failure.
// Its deletes do likewise.
type countedPuts struct {
	objects.Backend
	puts    atomic.Int32
	deletes atomic.Int32
	failure error
	answers chan struct{} // lets a get fail
}

func (b *countedPuts) Store(wire.FrameDBID) *objects.Store { return objects.New(b) }

func (*countedPuts) Usage(context.Context, wire.FrameDBID) (int64, error) { return 1 << 40, nil }

func (b *countedPuts) configure(cfg *httpapiConfig) { cfg.Objects = b }

func (b *countedPuts) Put(_ context.Context, key objects.Key, src *objects.Source, _ objects.PutOptions) (objects.Info, error) {
	b.puts.Add(1)
	_, err := io.Copy(io.Discard, src)
	return objects.Info{Key: key}, errors.Join(err, b.failure)
}

func (b *countedPuts) Delete(context.Context, objects.Key, objects.DeleteOptions) error {
	b.deletes.Add(1)
	return b.failure
}

func (b *countedPuts) Open(context.Context, objects.Key, objects.GetOptions) (objects.Object, error) {
	<-b.answers
	return nil, wire.Errorf(wire.CodeNotFound, "no such object")
}

func TestLocalConnectionRepeatsOnlyACallThatChangedNothing(t *testing.T) {
	t.Parallel()
	for code, want := range map[wire.Code]int32{wire.CodeOutcomeUnknown: 1, wire.CodeTimeout: 1, wire.CodeUnavailable: 2} {
		backend := &countedPuts{failure: wire.Errorf(code, "the put has failed")}
		a := newAPI(t, backend.configure).populate()
		store := objects.New(apitest.OverConnection.To(t, a.socket(), nil).Backend("disk-1"))

		_, err := store.Put(t.Context(), "a", bytes.NewReader([]byte("b")), objects.PutOptions{})
		if got := backend.puts.Load(); got != want || wire.CodeOf(err) != code {
			t.Errorf("got %d attempts and %v, want %d and %s", got, err, want, code)
		}

		err = store.Delete(t.Context(), "a", objects.Condition{})
		if got := backend.deletes.Load(); got != want || wire.CodeOf(err) != code {
			t.Errorf("got %d deletes and %v, want %d and %s", got, err, want, code)
		}
	}
}

func TestLocalConnectionAuditsDeletesAsHTTPDoes(t *testing.T) {
	t.Parallel()
	tokens, log := newNarrowTokens(t), filepath.Join(t.TempDir(), "audit")
	a, _ := withRedis(t, 1, tokens.configure, func(cfg *httpapiConfig) { cfg.AuditFile = log })
	tokens.grant("writer", "instances=real sources=cam")
	secret := openNarrowToken(t)

	const key = "a b/é+%"
	for way, wantRequests := range map[apitest.Way]int64{apitest.OverHTTP: 4, apitest.OverConnection: 1} {
		putObject(t, a.cfg.Objects.Store("real"), key, "1")
		transport := way.To(t, a.socket(), secret)
		store := objects.New(transport.Backend("real"))

		store.Delete(t.Context(), key, objects.Condition{IfMatch: []objects.Sum{objects.SumOf([]byte("other"))}})
		store.Delete(t.Context(), key, objects.Condition{})
		store.Delete(t.Context(), key, objects.Condition{})
		store.Delete(t.Context(), foreignSegment, objects.Condition{})
		if got := transport.Requests.Load(); got != wantRequests {
			t.Errorf("%s: got %d requests over HTTP, want %d", way, got, wantRequests)
		}
	}

	// Over HTTP, the line may follow the answer.
	testkit.Eventually(t, func() error {
		counts := countAuditEntries(t, log)
		if got := slices.Collect(maps.Values(counts)); !slices.Equal(got, []int{2, 2, 2, 2}) {
			return fmt.Errorf("got the audit lines %v, want the same four for each way", counts)
		}
		return nil
	})
}

// countAuditEntries returns how often each line occurs, apart from its time.
func countAuditEntries(t *testing.T, file string) map[string]int {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}

	counts := map[string]int{}
	for line := range strings.Lines(string(text)) {
		var entry map[string]any
		_ = json.Unmarshal([]byte(line), &entry) // an unfinished line counts as another one
		delete(entry, "time")
		counts[fmt.Sprint(entry)]++
	}
	return counts
}

func openNarrowToken(t *testing.T) *token.File {
	file := filepath.Join(t.TempDir(), "token")
	rewrite(t, file, narrowToken)

	secret, err := token.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	return secret
}

func TestLocalConnectionKeepsANarrowTokenFromOtherSources(t *testing.T) {
	t.Parallel()
	tokens, backend := newNarrowTokens(t), &countedPuts{}
	a := newAPI(t, tokens.configure, backend.configure)
	a.store.must(t, state.CreateStorage{ID: "archive", Spec: wire.StorageSpec{NodeTag: "node-1", StorageSize: "100Mi"}})
	a.store.must(t, state.PutIngestion{Source: "gate", Spec: wire.IngestionSpec{Record: &wire.IngestRecord{Instance: "archive"}}})
	tokens.grant("writer", "sources=cam instances=archive")

	secret := openNarrowToken(t)
	store := objects.New(apitest.OverConnection.To(t, a.socket(), secret).Backend("archive"))

	wantRefusal := func(key objects.Key, want error) {
		t.Helper()
		if _, err := store.Put(t.Context(), key, bytes.NewReader([]byte("b")), objects.PutOptions{}); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", key, err, want)
		}
	}
	wantRefusal("notes", wire.ErrDiskFull)

	// This instance has no limit on its room, so only the key stands in the way.
	a.store.must(t, state.CreateStorage{ID: "results", Spec: wire.StorageSpec{NodeTag: "node-1"}})
	a.store.must(t, state.PutRecordedStage{RecordedStage: wire.RecordedStage{Stage: "detector", Instance: "results"}})
	tokens.grant("writer", "sources=cam instances=results")
	store = objects.New(apitest.OverConnection.To(t, a.socket(), secret).Backend("results"))
	wantRefusal("recordings/detector.vault/more.jsonl", wire.ErrForbidden)

	err := store.Delete(t.Context(), "recordings/detector.vault/more.jsonl", objects.Condition{})
	if !errors.Is(err, wire.ErrForbidden) {
		t.Errorf("got %v for a delete, want forbidden", err)
	}
}

// A cluster's put is read whole before the store sees it.
func TestLocalConnectionGivesAClusterNoAbandonedPut(t *testing.T) {
	t.Parallel()
	testAbandonedChange(t, localconn.Message{Kind: localconn.Put, Key: "a", Size: 1}, []byte("b"))
}

func TestLocalConnectionAppliesNoAbandonedDelete(t *testing.T) {
	t.Parallel()
	testAbandonedChange(t, localconn.Message{Kind: localconn.Delete, Key: "a"}, nil)
}

func testAbandonedChange(t *testing.T, change localconn.Message, data []byte) {
	backend := &countedPuts{answers: make(chan struct{})}
	a := newAPI(t, backend.configure).populate()

	socket, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: a.socket()})
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()

	fmt.Fprintf(socket, "GET /v1/framedbs/alpha/connection HTTP/1.1\r\nHost: agent\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n", localconn.Protocol)
	if _, err := http.ReadResponse(bufio.NewReader(socket), nil); err != nil {
		t.Fatal(err)
	}

	// The get keeps the agent from the change until the client has hung up.
	conn := localconn.Accept(socket)
	conn.Send(localconn.Message{Kind: localconn.Get, Key: "a"}, nil)
	conn.Send(change, data)
	if err := errors.Join(conn.Flush(), socket.CloseWrite()); err != nil {
		t.Fatal(err)
	}
	close(backend.answers)

	for _, want := range []localconn.Kind{localconn.Failed, localconn.UseHTTP} {
		if reply, err := conn.Receive(); err != nil || reply.Kind != want {
			t.Errorf("got the kind %d and %v, want %d", reply.Kind, err, want)
		}
	}
	if got := backend.puts.Load() + backend.deletes.Load(); got != 0 {
		t.Errorf("got %d changes in the store, want none", got)
	}
}

func testConnectionLeavesReplicasToHTTP(s *localSite) {
	_, err := s.store.Put(s.Context(), "a", bytes.NewReader([]byte("b")), objects.PutOptions{Replicas: 1})
	if !errors.Is(err, wire.ErrInvalidArgument) {
		s.Errorf("got %v, want invalid_argument, because a bucket has no replicas", err)
	}

	if err := s.store.DeleteWith(s.Context(), "a", objects.DeleteOptions{Replicas: 1}); !errors.Is(err, wire.ErrInvalidArgument) {
		s.Errorf("got %v for a delete, want invalid_argument", err)
	}
}

// connectAsStranger leaves an idle connection of another user in the pool. Only this thread changes its user.
func (s *localSite) connectAsStranger() {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	actAs := func(user uintptr) {
		const unchanged = ^uintptr(0)
		if _, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, unchanged, user, unchanged); errno != 0 {
			s.Fatal(errno)
		}
	}
	actAs(54321)
	defer actAs(0)
	unix.Setfsuid(0) // the socket's folder is closed to other users

	call := s.transport.LocalConnections().Begin(s.Context(), "corpus")
	if call == nil {
		s.Fatal("got no local connection")
	}
	call.Finish()
}

func testConnectionPassesAStrangerNoWritableFile(s *localSite) {
	if os.Geteuid() != 0 {
		s.Skip("connecting as another user needs root")
	}
	s.put("a", wholeFile)
	s.use(apitest.OverConnection, nil)

	for mode, want := range map[os.FileMode]localconn.Kind{0o444: localconn.File, 0o446: localconn.Bytes} {
		// A user may have a file that it can change by name anyway, so the stranger must not reach this one.
		path := s.files.PathOf(s, "a")
		if err := errors.Join(os.Chmod(path, mode), os.Chmod(filepath.Dir(path), 0o700)); err != nil {
			s.Fatal(err)
		}

		s.connectAsStranger()
		s.wantReply(s.request(localconn.Message{Kind: localconn.Get, Key: "a"}, nil), want)
	}
}
