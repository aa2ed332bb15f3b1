package httpapi_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/transfer/objectstream"
)

// wantResults compares the code of each key's error, or "ok", and returns the results.
func wantResults(t *testing.T, a answer, want ...string) []objectstream.Result {
	t.Helper()
	var answer objectstream.Results
	if err := json.Unmarshal([]byte(a.body), &answer); err != nil {
		t.Fatal(err)
	}

	var got []string
	status := http.StatusOK
	for _, result := range answer.Results {
		if result.Error == nil {
			got = append(got, "ok")
		} else {
			got, status = append(got, string(result.Error.Code)), http.StatusMultiStatus
		}
	}
	if !slices.Equal(got, want) || a.status != status {
		t.Fatalf("got %d with %.20q, want %.20q: %.500s", a.status, got, want, a.body)
	}
	return answer.Results
}

// auditedLines returns the method, the path and the status of each line in an audit log.
func auditedLines(t *testing.T, file string) (lines []string) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}

	for line := range strings.Lines(string(text)) {
		var e struct {
			Method, Path string
			Status       int
		}
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			t.Fatal(err)
		}
		lines = append(lines, fmt.Sprintf("%s %s %d", e.Method, strings.TrimPrefix(e.Path, "/v1/framedbs/"), e.Status))
	}
	return lines
}

const foreignSegment = "recordings/vault/2026-01-01/00/00-00.000.ts"

func TestDeleteManyChecksAndAuditsEachKey(t *testing.T) {
	t.Parallel()
	const route = "/v1/framedbs/real/delete-many"
	tokens, log := newNarrowTokens(t), filepath.Join(t.TempDir(), "audit")
	a, _ := withRedis(t, 1, tokens.configure, func(cfg *httpapiConfig) { cfg.AuditFile = log })
	store := a.cfg.Objects.Store("real")
	putObject(t, store, foreignSegment, "secret")
	putObject(t, store, "a", "1")

	tokens.grant("reader", "instances=real")
	a.doNarrow("POST", route, keysOf("a")).refused(t, wire.CodeForbidden, "")
	tokens.grant("writer", "instances=real sources=cam")
	wantResults(t, a.doNarrow("POST", route, keysOf("a", foreignSegment, "b", "")), "ok", "forbidden", "not_found", "invalid_argument")

	want := []string{
		"POST real/delete-many 403",
		"DELETE real/objects/a 204", "DELETE real/objects/" + foreignSegment + " 403", "DELETE real/objects/b 404", "DELETE real/objects/ 400",
	}
	if got := auditedLines(t, log); !slices.Equal(got, want) {
		t.Errorf("got the audit lines %q, want %q", got, want)
	}
	if exists, err := store.Exists(t.Context(), foreignSegment); !exists {
		t.Errorf("got no segment and %v, want that it stays", err)
	}

	tokens.grant("writer", "instances=*")
	wantResults(t, a.doNarrow("POST", route, `{"keys":[]}`))
	a.doNarrow("POST", route, keysOf(make([]string, objectstream.MaxObjects+1)...)).refused(t, wire.CodeTooLarge, "keys")
	a.doNarrow("POST", "/v1/framedbs/nothing/delete-many", keysOf("a", "b")).refused(t, wire.CodeNotFound, "framedb_id")
}

func TestDeleteManyIsNotRepeatedAfterALostAnswer(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		requests.Add(1)
		panic(http.ErrAbortHandler)
	}))
	defer server.Close()

	keys := make([]objects.Key, objects.MaxPage+1)
	for i := range keys {
		keys[i] = objects.Key(fmt.Sprint(i))
	}
	results, _ := objects.New(rest(t, server.URL, "corpus")).DeleteMany(t.Context(), keys)

	sent, unsent := results[0], results[objects.MaxPage]
	if !errors.Is(sent, wire.ErrOutcomeUnknown) || !errors.Is(unsent, wire.ErrUnavailable) || requests.Load() != 1 {
		t.Errorf("got %v and %v after %d requests, want an unknown outcome and an untried key after one", sent, unsent, requests.Load())
	}
}

func (b manyBucket) testDeletes(t *testing.T) {
	putObject(t, b.store, "deleted", "1")
	wantResults(t, b.post(t, "delete-many", keysOf("in/a", "deleted", "deleted/never")), "forbidden", "ok", "not_found")
}
