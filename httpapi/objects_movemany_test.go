package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/transfer/objectstream"
)

// movesOf takes each key with its new key.
func movesOf(into wire.FrameDBID, keys ...string) string {
	request := objectstream.Moves{Into: into}
	for pair := range slices.Chunk(keys, 2) {
		request.Moves = append(request.Moves, objectstream.Move{Key: objects.Key(pair[0]), NewKey: objects.Key(pair[1])})
	}

	body, _ := json.Marshal(request)
	return string(body)
}

func TestMoveManyChecksBothKeysAndAuditsTheDeletes(t *testing.T) {
	t.Parallel()
	const route, get = "/v1/framedbs/real/move-many", "/v1/framedbs/real/get-many"
	tokens, log := newNarrowTokens(t), filepath.Join(t.TempDir(), "audit")
	a, _ := withRedis(t, 1, tokens.configure, func(cfg *httpapiConfig) { cfg.AuditFile = log })
	for _, key := range []string{"a", "b", foreignSegment} {
		putObject(t, a.cfg.Objects.Store("real"), key, "text")
	}

	tokens.grant("writer", "instances=real sources=cam")
	moves := movesOf("", "a", "c", foreignSegment, "stolen", "b", strings.Replace(foreignSegment, "00.000", "01.000", 1), "missing", "d")
	wantResults(t, a.doNarrow("POST", route, moves), "ok", "forbidden", "forbidden", "not_found")
	if got, want := auditedLines(t, log), []string{"DELETE real/objects/a 204"}; !slices.Equal(got, want) {
		t.Errorf("got the audit lines %q, want %q", got, want)
	}

	a.doNarrow("POST", route, movesOf("other", "b", "b")).refused(t, wire.CodeForbidden, "into")
	a.doNarrow("POST", route, movesOf("", "b", "c", "c", "b")).refused(t, wire.CodeInvalidArgument, "key")
	a.doNarrow("POST", route, movesOf("", "b", "d", "c", "d")).refused(t, wire.CodeInvalidArgument, "new_key")
	tokens.grant("writer", "instances=* sources=*")
	a.doNarrow("POST", route, movesOf("real-redis-node-0", "b", "b")).refused(t, wire.CodeInvalidArgument, "new_key")
	a.doNarrow("POST", route, movesOf("nothing", "b", "b")).refused(t, wire.CodeNotFound, "framedb_id")
	wantOutcomes(t, a.doNarrow("POST", get, keysOf("a", "b", "c", "stolen", foreignSegment)), "not_found", "text", "text", "not_found", "text")
}

func (b manyBucket) testMovesKeepTheObjects(t *testing.T) {
	opts := objects.PutOptions{ContentType: "text/plain", User: map[string]string{"camera": "1"}, TTL: time.Hour}
	texts := []string{"", "small", strings.Repeat("l", bodies.MaxInline+1)}

	var keys []string
	var originals []objects.Info
	for i, text := range texts {
		info, err := b.store.Put(t.Context(), objects.Key(fmt.Sprint("old/", i)), strings.NewReader(text), opts)
		if err != nil {
			t.Fatal(err)
		}
		keys, originals = append(keys, string(info.Key), fmt.Sprint("new/", i)), append(originals, info)
	}
	putObject(t, b.store, "new/1", "replaced")

	results := wantResults(t, b.post(t, "move-many", movesOf("", append(keys, "in/a", "new/linked")...)), "ok", "ok", "ok", "forbidden")

	wantOutcomes(t, b.post(t, "get-many", keysOf(append(keys, "new/linked")...)), "not_found", "", "not_found", "small", "not_found", texts[2], "not_found")
	for i, want := range originals {
		got, err := b.store.Stat(t.Context(), results[i].Copy.Key)
		isSame := got.ContentType == want.ContentType && got.User["camera"] == "1" && got.Expires.Equal(want.Expires)
		if err != nil || !isSame || results[i].Copy.Sum != want.Sum {
			t.Errorf("got %+v and %v after the result %+v, want a copy of %+v", got, err, results[i].Copy, want)
		}
	}
}

func (b manyBucket) testMovesFillSeveralGroups(t *testing.T) {
	var stream string
	var keys []string
	for i := range 250 {
		stream += uploadOf(fmt.Sprint("from/", i), fmt.Sprint(i))
		keys = append(keys, fmt.Sprint("from/", i), fmt.Sprint("to/", i))
	}
	b.post(t, "put-many", stream).want(t, http.StatusOK)

	results := wantResults(t, b.post(t, "move-many", movesOf("", keys...)), slices.Repeat([]string{"ok"}, 250)...)

	if !results[249].Copy.Modified.IsZero() {
		t.Errorf("got %+v, want the result of a group", results[249].Copy)
	}
	wantOutcomes(t, b.post(t, "get-many", keysOf("from/0", "to/0", "from/249", "to/249")), "not_found", "0", "not_found", "249")
}

func (b manyBucket) testBadMoves(t *testing.T) {
	for _, key := range []string{"bad/a", "bad/b", "bad/c", "bad/damaged", "bad/taken"} {
		putObject(t, b.store, key, key)
	}
	b.files.Write(t, "bad/damaged", []byte("BAD/DAMAGED"))

	moves := movesOf("", "bad/a", "bad/taken", "bad/b", "good/b", "bad/c", "in/c", "bad/damaged", "good/damaged")
	wantResults(t, b.post(t, "move-many", moves, "If-None-Match", "*"), "precondition_failed", "ok", "forbidden", "corrupt")

	left := b.post(t, "get-many", keysOf("bad/a", "bad/taken", "bad/b", "good/b", "bad/c", "bad/damaged", "good/damaged"))
	wantOutcomes(t, left, "bad/a", "bad/taken", "not_found", "bad/b", "bad/c", "corrupt", "not_found")
}
