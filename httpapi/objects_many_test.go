package httpapi_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/linktest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/transfer/objectstream"
	"github.com/framedb/framedb/raftstore/state"
)

func uploadOf(key, data string) string {
	return fmt.Sprintf(`{"key":"%s","size":%d}`+"\n%s", key, len(data), data)
}

func keysOf(keys ...string) string {
	body, _ := json.Marshal(map[string]any{"keys": keys})
	return string(body)
}

// outcomesOf returns the bytes, or else the error's code, of each entry in the answer to a get.
func outcomesOf(t *testing.T, a answer) (outcomes []string) {
	t.Helper()
	for stream := objectstream.NewReader(strings.NewReader(a.want(t, 200).body)); ; {
		line, err := stream.Download()
		if err == io.EOF {
			return outcomes
		}

		data := make([]byte, line.Size)
		if err := errors.Join(err, stream.Bytes(data)); err != nil {
			t.Fatal(err)
		}
		if line.Error != nil {
			data = []byte(line.Error.Code)
		}
		outcomes = append(outcomes, string(data))
	}
}

func wantOutcomes(t *testing.T, a answer, want ...string) {
	t.Helper()
	if got := outcomesOf(t, a); !slices.Equal(got, want) {
		t.Errorf("got %.30q, want %.30q", got, want)
	}
}

// wantReceipt compares with a text such as "3 1:forbidden malformed": the entries that were received, those
// that have failed, and why the stream has ended early.
func wantReceipt(t *testing.T, a answer, want string) {
	t.Helper()
	var receipt objectstream.Receipt
	if err := json.Unmarshal([]byte(a.body), &receipt); err != nil {
		t.Fatal(err)
	}

	got := fmt.Sprint(receipt.Received)
	for _, refusal := range receipt.Failed {
		got += fmt.Sprintf(" %d:%s", refusal.Index, refusal.Error.Code)
	}
	if receipt.Error != nil {
		got += " " + string(receipt.Error.Code)
	}
	if isComplete := !strings.Contains(want, " "); got != want || isComplete != (a.status == 200) {
		t.Errorf("got %d with %q, want %q: %.500s", a.status, got, want, a.body)
	}
}

// manyBucket is a bucket with the link in/.
type manyBucket struct {
	url    string
	store  *objects.Store
	files  buckettest.Files
	origin *linktest.Origin
}

func (b manyBucket) post(t *testing.T, route, body string, header ...string) answer {
	t.Helper()
	return b.postFrom(t, route, strings.NewReader(body), header...)
}

func (b manyBucket) postFrom(t *testing.T, route string, body io.Reader, header ...string) answer {
	t.Helper()
	req, _ := http.NewRequestWithContext(t.Context(), "POST", b.url+"/v1/framedbs/corpus/"+route, body)
	req.Close = true
	for pair := range slices.Chunk(header, 2) {
		req.Header.Set(pair[0], pair[1])
	}

	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()

	text, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return answer{res.StatusCode, res.Header, string(text)}
}

func TestManyObjectsOfABucket(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a, origin := apitest.Start(t), linktest.NewOrigin(t)
	origin.WriteAll(map[string]string{"a": "linked", "changed": "old", "gone": "old", "empty": ""})
	files := a.Bucket("corpus", mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0"))
	a.Link("corpus", "in/", origin.Path)
	b := manyBucket{url: a.URL, store: objects.New(rest(t, a.URL, "corpus")), files: files, origin: origin}

	t.Run("a get answers each key in its place", b.testGet)
	t.Run("Go's plain client reads a linked file", b.testPlainGoClient)
	t.Run("a stream fills several groups", b.testGroups)
	t.Run("a bad entry fails alone", b.testBadEntries)
	t.Run("a broken stream keeps its complete entries", b.testBrokenStreams)
	t.Run("the headers apply to each object", b.testHeaders)
	t.Run("a delete spares the linked files", b.testDeletes)
	t.Run("a move keeps bytes and metadata", b.testMovesKeepTheObjects)
	t.Run("moves fill several groups", b.testMovesFillSeveralGroups)
	t.Run("a bad move fails alone", b.testBadMoves)
}

// The agent treats each User-Agent alike, whichever encoding it accepts.
func (b manyBucket) testPlainGoClient(t *testing.T) {
	info, err := b.store.Stat(t.Context(), "in/a")
	if err != nil {
		t.Fatal(err)
	}

	target := b.url + "/v1/framedbs/corpus/objects/in%2Fa"
	for _, header := range [][]string{{"Accept-Encoding", "identity"}, {"If-Match", info.Sum.ETag()}} {
		if got := readByGo(t, target, header...); got != "linked" {
			t.Errorf("with %q: got %q, want the file", header, got)
		}
	}
}

func (b manyBucket) testGet(t *testing.T) {
	body, huge := string(testkit.Noise("body", 200_000)), strings.Repeat("h", objectstream.MaxGetObject+1)
	for key, data := range map[string]string{"row": "row", "empty": "", "body": body, "damaged": body, "huge": huge} {
		putObject(t, b.store, key, data)
	}
	b.files.Damage(t, "damaged")
	b.origin.WriteAll(map[string]string{"changed": "newer", "new": "unscanned"})
	b.origin.Remove("gone")

	keys := []string{"row", "none", "in/a", "body", "a/../b", "empty", "damaged", "in/changed", "in/gone", "in/new", "in/empty", "row", "huge"}
	want := []string{"row", "not_found", "linked", body, "invalid_argument", "", "corrupt", "newer", "not_found", "unscanned", "", "row", "too_large"}
	wantOutcomes(t, b.post(t, "get-many", keysOf(keys...)), want...)

	var asked []objects.Key
	for _, key := range keys {
		asked = append(asked, objects.Key(key))
	}
	for limit, last := range map[int64]string{int64(len(huge)): huge, int64(len(body)): "too_large"} {
		contents, err := b.store.GetMany(t.Context(), asked, limit)
		var got []string
		for i, c := range contents {
			got = append(got, string(c.Data)+string(wire.CodeOf(c.Err)))
			if c.Info.Key != asked[i] {
				t.Errorf("got the key %q, want %q", c.Info.Key, asked[i])
			}
		}

		want[len(want)-1] = last
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("GetMany up to %d bytes: got %.30q, %v; want %.30q", limit, got, err, want)
		}
	}
}

func (b manyBucket) testGroups(t *testing.T) {
	for _, version := range []string{"new", "replaced"} {
		var stream strings.Builder
		var keys, want []string
		for i := range 300 {
			data := fmt.Sprint(version, i)
			if i >= 265 { // more than a group and a step take
				data += strings.Repeat(".", objectstream.MaxPutObject-len(data))
			}
			keys, want = append(keys, fmt.Sprint("groups/", i)), append(want, data)
			stream.WriteString(uploadOf(keys[i], data))
		}

		wantReceipt(t, b.post(t, "put-many", stream.String()), "300")
		wantOutcomes(t, b.post(t, "get-many", keysOf(keys...)), want...)
	}
}

func (b manyBucket) testBadEntries(t *testing.T) {
	putObject(t, b.store, "bad/body", strings.Repeat("b", 200_000))
	stream := uploadOf("bad/twice", "first") + uploadOf("bad/../x", "1") + uploadOf("in/a", "2") + uploadOf("bad/\xff", "3") +
		`{"key":"bad/sum","size":1,"checksum":"` + sumOf("other") + `"}` + "\n4" +
		`{"key":"bad/type","size":1,"content_type":"a\nb"}` + "\n5" +
		uploadOf("bad/body", "a row") + uploadOf("bad/twice", "second") + uploadOf("bad/empty", "")

	wantReceipt(t, b.post(t, "put-many", stream), "9 1:invalid_argument 2:forbidden 3:invalid_argument 4:checksum_mismatch 5:invalid_argument")
	wantOutcomes(t, b.post(t, "get-many", keysOf("bad/twice", "bad/body", "bad/empty", "in/a", "bad/sum", "bad/type", "bad/\ufffd")),
		"second", "a row", "", "linked", "not_found", "not_found", "not_found")

	// Nothing but the link keeps these from sharing a commit.
	wantReceipt(t, b.post(t, "put-many", uploadOf("in/stored", "1")+uploadOf("bad/beside", "2")), "2 0:forbidden")
}

func (b manyBucket) testBrokenStreams(t *testing.T) {
	for name, c := range map[string]struct{ rest, receipt string }{
		"cut":     {strings.TrimSuffix(uploadOf("broken", "12345"), "5"), "1 malformed"},
		"no JSON": {"broken\n" + uploadOf("broken", "1"), "1 malformed"},
		"large":   {`{"key":"broken","size":131073}` + "\n", "1 too_large"},
	} {
		wantReceipt(t, b.post(t, "put-many", uploadOf(name, "kept")+c.rest), c.receipt)
		wantOutcomes(t, b.post(t, "get-many", keysOf(name, "broken")), "kept", "not_found")
	}
}

func (b manyBucket) testHeaders(t *testing.T) {
	stream := `{"key":"headers/a","size":1,"content_type":"text/plain"}` + "\na" + uploadOf("headers/b", "b")
	wantReceipt(t, b.post(t, "put-many", stream, wire.HeaderTTL, "1h", "X-Framedb-Meta-Place", "Zürich"), "2")

	contents, err := b.store.GetMany(t.Context(), []objects.Key{"headers/a"}, 1)
	if err != nil {
		t.Fatal(err)
	}
	if got := contents[0].Info; got.ContentType != "text/plain" || got.User["place"] != "Zürich" || got.Expires.Sub(got.Modified) != time.Hour {
		t.Errorf("got %+v, want the type, the metadata and an hour to live", got)
	}

	wantReceipt(t, b.post(t, "put-many", uploadOf("headers/b", "2")+uploadOf("headers/c", "c"), "If-None-Match", "*"), "2 0:precondition_failed")
	wantOutcomes(t, b.post(t, "get-many", keysOf("headers/b", "headers/c")), "b", "c")
}

func TestManyObjectsAreRefusedAboveTheirLimits(t *testing.T) {
	t.Parallel()
	a, _ := withRedis(t, 1)
	const get, put = "/v1/framedbs/real/get-many", "/v1/framedbs/real/put-many"

	a.post(get, keysOf(make([]string, objectstream.MaxObjects+1)...)).refused(t, wire.CodeTooLarge, "keys")
	a.post(put, `{"key":"a","size":131073}`+"\n").refused(t, wire.CodeTooLarge, "")
	a.do("POST", put, "", "If-Match", "*").refused(t, wire.CodeInvalidArgument, "If-Match")
	a.post("/v1/framedbs/nothing/put-many", uploadOf("a", "1")).refused(t, wire.CodeNotFound, "framedb_id")
	wantOutcomes(t, a.post(get, `{"keys":[]}`))
	wantReceipt(t, a.post(put, ""), "0")

	// The refusal does not wait for the body, of which no byte comes.
	req, _ := http.NewRequestWithContext(t.Context(), "POST", a.tcp()+put, bytes.NewReader(nil))
	body, never := io.Pipe()
	defer never.Close()
	req.Body, req.ContentLength, req.Close = body, objectstream.MaxPutStream+1, true
	res, err := http.DefaultClient.Do(req)
	if err != nil || res.StatusCode != http.StatusRequestEntityTooLarge {
		t.Fatalf("got %v, %v; want 413", res, err)
	}
	res.Body.Close()

	if n := a.server.TransferMemory(); n != 0 {
		t.Errorf("%d bytes are still reserved, want none", n)
	}
}

func TestGetManyNamesTheKeysThatALostDatabaseLeavesOut(t *testing.T) {
	t.Parallel()
	a := newAPI(t, serveFolder(scriptedFolder{open: failAt("b", wire.Errorf(wire.CodeUnavailable, "it is lost"))}))
	const get = "/v1/framedbs/zeros/get-many"

	a.post(get, keysOf("b", "a")).refused(t, wire.CodeUnavailable, "")
	if got := outcomesOf(t, a.post(get, keysOf("a", "b", "c"))); !slices.Equal(got[1:], []string{"unavailable", "unavailable"}) {
		t.Errorf("got %q, want an object and two errors", got)
	}
	if _, err := objects.New(rest(t, a.tcp(), "zeros")).GetMany(t.Context(), []objects.Key{"b"}, 1); !errors.Is(err, wire.ErrUnavailable) {
		t.Errorf("got %v, want an error of the whole call", err)
	}
}

func TestManyObjectsCheckTheTokenForEachKey(t *testing.T) {
	t.Parallel()
	const mine, theirs = "recordings/cam/2026-01-01/00/00-00.000.ts", "recordings/vault/2026-01-01/00/00-00.000.ts"
	const get, put = "/v1/framedbs/real/get-many", "/v1/framedbs/real/put-many"
	tokens := newNarrowTokens(t)
	a, _ := withRedis(t, 1, tokens.configure)
	putObject(t, a.cfg.Objects.Store("real"), theirs, "secret")

	tokens.grant("writer", "instances=real sources=cam")
	wantReceipt(t, a.doNarrow("POST", put, uploadOf("a", "1")+uploadOf(theirs, "2")+uploadOf(mine, "3")), "3 1:forbidden")
	wantOutcomes(t, a.doNarrow("POST", get, keysOf("a", theirs, mine)), "1", "forbidden", "3")

	tokens.grant("reader", "instances=* sources=*")
	wantOutcomes(t, a.doNarrow("POST", get, keysOf(theirs)), "secret")
	a.doNarrow("POST", "/v1/framedbs/nothing/get-many", keysOf("a")).refused(t, wire.CodeNotFound, "framedb_id")
}

func TestManyObjectsOfABucketCheckTheTokenForEachKey(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	const segment, results = "recordings/vault/2026-01-01/00/00-00.000.ts", "recordings/detector.vault/2026-01-31/10/more.jsonl"
	tokens := newNarrowTokens(t)
	var store *objects.Store
	a := apitest.StartWith(t, func(cfg *httpapiConfig) {
		tokens.configure(cfg)
		store = cfg.Objects.Store("corpus")
	})
	database := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0")
	a.BucketWith("corpus", database, wire.Bodies{Node: "n1", Size: "1Mi"})
	a.Propose(state.PutRecordedStage{RecordedStage: wire.RecordedStage{Stage: "detector", Instance: "corpus"}})
	post := func(route, body string) answer {
		return manyBucket{url: a.URL}.post(t, route, body, "Authorization", "Bearer "+narrowToken)
	}

	tokens.grant("writer", "instances=corpus sources=*")
	wantReceipt(t, post("put-many", uploadOf(segment, "secret")), "1")

	tokens.grant("writer", "instances=corpus sources=cam")
	wantReceipt(t, post("put-many", uploadOf(segment, "1")+uploadOf(results, "2")+uploadOf("a", "3")), "3 0:forbidden 1:forbidden")
	wantOutcomes(t, post("get-many", keysOf(segment, "a")), "forbidden", "3")

	t.Run("a revoked token stores no further group", func(t *testing.T) {
		// The second entry with one key ends the first group.
		body := io.MultiReader(strings.NewReader(uploadOf("revoked", "before")+uploadOf("revoked", "after")), pause(func() {
			testkit.Until(t, "the first group is stored", func() error {
				_, err := store.Stat(t.Context(), "revoked")
				return err
			})
			tokens.grant("reader", "instances=corpus")
		}))

		wantReceipt(t, manyBucket{url: a.URL}.postFrom(t, "put-many", body, "Authorization", "Bearer "+narrowToken), "2 1:unavailable unavailable")
		wantOutcomes(t, post("get-many", keysOf("revoked")), "before")
	})

	t.Run("a stream keeps to the token's share and to the bucket's size", func(t *testing.T) {
		a.Propose(state.PutIngestion{Source: "vault", Spec: wire.IngestionSpec{Record: &wire.IngestRecord{Instance: "corpus"}}})
		large := strings.Repeat("l", objectstream.MaxPutObject)
		var six string
		for i := range 6 {
			six += uploadOf(fmt.Sprint("large/", i), large)
		}

		tokens.grant("writer", "instances=corpus sources=cam")
		wantReceipt(t, post("put-many", six), "6 0:disk_full 1:disk_full 2:disk_full 3:disk_full 4:disk_full 5:disk_full")

		tokens.grant("writer", "instances=corpus sources=*")
		wantReceipt(t, post("put-many", six+uploadOf("large/6", large)), "7")
		wantReceipt(t, post("put-many", uploadOf("large/7", large)+uploadOf("small", "fits")), "2 0:disk_full")
	})
}

// pause is an empty reader that first calls a function.
type pause func()

func (p pause) Read([]byte) (int, error) {
	p()
	return 0, io.EOF
}
