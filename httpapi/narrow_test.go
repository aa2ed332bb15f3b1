package httpapi_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

const narrowToken = "narrow-0123456789"

// narrowTokens is a file with the one token narrowToken.
type narrowTokens struct {
	*web.Tokens
	t    *testing.T
	file string
}

func newNarrowTokens(t *testing.T) *narrowTokens {
	return &narrowTokens{t: t, file: filepath.Join(t.TempDir(), "narrow")}
}

func (n *narrowTokens) configure(cfg *httpapiConfig) {
	wide := filepath.Join(n.t.TempDir(), "tokens")
	rewrite(n.t, wide, tokenFile)
	rewrite(n.t, n.file, "")
	var err error
	if n.Tokens, err = web.OpenTokens(web.Policy{File: wide, NarrowFile: n.file}, cfg.Logger); err != nil {
		n.t.Fatal(err)
	}
	cfg.Tokens, cfg.Consumers = n.Tokens, idleConsumers{}
}

func (n *narrowTokens) grant(role, patterns string) {
	rewrite(n.t, n.file, fmt.Sprintln("nina", role, narrowToken, patterns))
	n.Reload()
}

func (a *api) doNarrow(method, path, body string, header ...string) answer {
	a.t.Helper()
	return a.do(method, path, body, append(header, "Authorization", "Bearer "+narrowToken)...)
}

func TestNarrowTokenIsCheckedOnEveryRoute(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	tokens := newNarrowTokens(t)
	a := newAPI(t, tokens.configure).populate()
	gone, leave := context.WithCancel(httpapi.AsUser(t.Context(), 0)) // a canceled request fails at once, with another code
	leave()
	const (
		lists        = `|GET /v1/(instances|storage|buckets|clusters)$|POST /v1/login`
		publicRoutes = `GET /(healthz|readyz|metrics|openapi.json|v1/session|v1/consume|v1/jobs)$` + lists
		noFrames     = `GET /(healthz|readyz|metrics|openapi.json|v1/session|v1/jobs)$` + lists
		frames       = `/v1/(frames/|recordings/|runs/|ingest$|ingest/|newest)|GET /v1/sources`
		stored       = `/(objects|connection$|tar$|warm$|watch$|:framedb_id/members$|(get|put|delete|move)-many|thumbnail|outcomes|jobs/)`
	)
	for _, c := range []struct{ role, patterns, allowed string }{
		{"writer", "sources=* instances=*", publicRoutes + "|" + frames + "|" + stored},
		{"writer", "sources=*", publicRoutes + "|" + frames},
		{"writer", "sources=other instances=*", publicRoutes + "|" + stored},
		{"writer", "sources=other instances=other", publicRoutes},
		{"reader", "sources=* instances=*", noFrames + "|(GET|HEAD) .*(" + frames + "|/(objects|tar$|thumbnail|outcomes|:name/(results|sample|backlog)|jobs/:bucket/:name$))|GET /v1/sources|get-many|connection$|warm$|watch$|:framedb_id/members$"},
		{"consumer", "sources=*", `GET /(healthz|readyz|metrics|openapi.json|v1/session|v1/consume)$|POST /v1/login`},
	} {
		tokens.grant(c.role, c.patterns)
		for _, e := range endpoints() {
			req := httptest.NewRequestWithContext(gone, e.method, e.path, strings.NewReader(e.body))
			req.Header.Set("Authorization", "Bearer "+narrowToken)
			rec := httptest.NewRecorder()
			a.server.Handler().ServeHTTP(rec, req)
			if allowed := regexp.MustCompile(c.allowed).MatchString(e.String()); allowed == (rec.Code == http.StatusForbidden) || rec.Code == http.StatusUnauthorized {
				t.Errorf("%s %s: %s gets %d %.200s", c.role, c.patterns, e, rec.Code, rec.Body)
			}
		}
	}

	tokens.grant("writer", "sources=cam-*,lobby groups=mine")
	for path, want := range map[string]int{
		"/v1/recordings/vault?from=-1m": 403, "/v1/recordings/vault/ranges": 403, "/v1/recordings/vault/frames?from=-1m": 403,
		"/v1/recordings/vault/results": 403, "/v1/recordings/vault/cut?answer=A": 403, "/v1/recordings/vault/marks?from=-1m&to=now": 403,
		"/v1/recordings/vault/jobs": 403, "/v1/recordings/*/jobs": 403,
		"/v1/status?brief": 200, "/v1/status?brief=false": 403,
		"/v1/sources?prefix=cam-": 200, "/v1/sources?prefix=cam": 403, "/v1/sources?prefix=lobby": 403,
		"/v1/ingest?source=cam-1": 200, "/v1/ingest?source=&source=cam-1": 403, "/v1/newest?source=cam-1&source=vault": 403,
		"/v1/consume?count=1&source=cam-1?,lobby&group=mine": 200, "/v1/consume?count=1&source=cam-1,vault": 403,
		"/v1/consume?count=1&source=*": 403, "/v1/consume?count=1&source=lobby&group=theirs": 403,
	} {
		if got := a.doNarrow("GET", path, ""); got.status != want {
			t.Errorf("%s: %d %.200s, want %d", path, got.status, got.body, want)
		}
	}
}

func TestNarrowTokenCannotAddToForeignResults(t *testing.T) {
	t.Parallel()
	tokens := newNarrowTokens(t)
	a, _ := withRedis(t, 1, tokens.configure)
	a.store.must(t, state.CreateStorage{ID: "archive", Spec: wire.StorageSpec{NodeTag: "node-1"}})
	a.store.must(t, state.PutRecordedStage{RecordedStage: wire.RecordedStage{Stage: "detector", Instance: "archive"}})

	tokens.grant("writer", "sources=cam instances=archive")
	a.doNarrow("PUT", "/v1/framedbs/archive/objects/recordings/detector.vault/2026-01-31/10/more.jsonl", "{}").want(t, 403)
	a.doNarrow("GET", "/v1/newest?allowed=true&source=vault", "").want(t, 403)
}

func TestNarrowTokenLimitsFramesReadAsObjects(t *testing.T) {
	t.Parallel()
	tokens := newNarrowTokens(t)
	a, redis := withRedis(t, 1, tokens.configure)
	const at, own, foreign, count = "/v1/framedbs/real/objects", "cam?0?0__1__8x8", "vault?0?0__1__8x8", "ref__vault?0?0__1"
	if err := redis.Servers[0].Client().MSet(t.Context(), own, "frame", foreign, "secret", count, 1).Err(); err != nil {
		t.Fatal(err)
	}
	tokens.grant("writer", "sources=cam instances=real")
	a.doNarrow("GET", at+"/"+url.PathEscape(own), "").want(t, 200)
	a.doNarrow("PUT", "/v1/framedbs/real-redis-node-0/objects/note", "text").want(t, 201)
	a.doNarrow("PUT", at+"/copy", "", wire.HeaderCopySource, "real/"+url.PathEscape(own)).want(t, 201)
	const segment = "recordings/vault/2026-01-31/10/00-07.120.ts"
	a.do("PUT", at+"/"+segment, "secret", "Authorization", "Bearer "+adminToken).want(t, 201)
	for key, want := range map[string]int{strings.Replace(segment, "vault", "cam", 1): 404, "recordings/vault/talk.ts": 404, segment: 403} {
		a.doNarrow("GET", at+"/"+key, "").want(t, want)
	}
	for _, key := range []string{url.PathEscape(foreign), url.PathEscape(count), url.PathEscape(segment)} {
		for _, method := range []string{"GET", "HEAD", "PUT", "DELETE"} {
			a.doNarrow(method, at+"/"+key, "").want(t, 403)
		}
		a.doNarrow("PUT", at+"/stolen", "", wire.HeaderCopySource, "real/"+key).refused(t, wire.CodeForbidden, wire.HeaderCopySource)
		a.doNarrow("GET", "/v1/frames/cam/"+key, "").want(t, 400)
	}
	a.doNarrow("PUT", at+"/stolen", "", wire.HeaderCopySource, "other/note").refused(t, wire.CodeForbidden, wire.HeaderCopySource)
	var keys []objects.Key
	for cursor, more := "", true; more; more = cursor != "" {
		page := decoded[objects.Page](t, a.doNarrow("GET", at+"?cursor="+url.QueryEscape(cursor), "").want(t, 200))
		for _, o := range page.Objects {
			keys = append(keys, o.Key)
		}
		cursor = page.Next
	}
	if got := fmt.Sprint(keys); strings.Contains(got, "vault") || len(keys) != 3 {
		t.Errorf("listed %s", got)
	}

	tokens.grant("writer", "instances=real")
	a.doNarrow("GET", at+"/note", "").want(t, 200)
	for _, key := range []string{segment, own, count} {
		a.doNarrow("GET", at+"/"+url.PathEscape(key), "").want(t, 403)
	}
}

func TestNarrowTokenLimitsConsumers(t *testing.T) {
	t.Parallel()
	tokens := newNarrowTokens(t)
	addr := newAPI(t, tokens.configure).serveOn(net.Listen("tcp", "127.0.0.1:0"))
	tokens.grant("consumer", "sources=cam-*")
	hello := func(fields string) *json.Decoder {
		conn, in := begin(t, addr, "GET /v1/consume", narrowToken, upgrade...)
		response(t, in, 101)
		fmt.Fprintf(conn, "{\"consumer\":\"0123456789abcdef\",%s}\n\"next\"\n", fields)
		return json.NewDecoder(in)
	}
	for _, fields := range []string{`"sources":["*"]`, `"sources":["cam-1"],"Sources":["vault"]`, `"sources":["vault"],"resumed":true`} {
		var answer wire.Consuming
		if err := hello(fields).Decode(&answer); err != nil || answer.Error == nil || answer.Error.Code != wire.CodeForbidden {
			t.Errorf("%s: %+v, %v", fields, answer, err)
		}
	}
	echo := hello(`"sources":["cam-*"],"memory":7`)
	var served wire.Consume
	var next string
	if echo.Decode(&served) != nil || echo.Decode(&next) != nil || served.Memory != 0 || fmt.Sprint(served.Sources) != "[cam-*]" || next != "next" {
		t.Errorf("the consumer is served as %+v, followed by %q", served, next)
	}
	if _, err := tokens.Admit(nil, narrowToken); wire.CodeOf(err) != wire.CodeForbidden {
		t.Errorf("shared memory: %v", err)
	}
	tokens.grant("consumer", "sources=cam-1")
	if err := echo.Decode(&next); err != io.EOF {
		t.Errorf("after a change of the patterns: %v", err)
	}

	if echo = hello(`"sources":["cam-1"],"group":"theirs"`); echo.Decode(&served) != nil || echo.Decode(&next) != nil {
		t.Fatal("the consumer of a group is not served")
	}
	tokens.grant("consumer", "sources=cam-1 groups=mine")
	if err := echo.Decode(&next); err != io.EOF {
		t.Errorf("after a change of the groups alone: %v", err)
	}
}

func TestNarrowTokenDropsNoBacklogOfOtherSources(t *testing.T) {
	t.Parallel()
	tokens := newNarrowTokens(t)
	a := newAPI(t, tokens.configure)
	a.store.must(t, state.JoinGroup{Name: "shared", Sources: []string{"cam-1", "vault"}, KeepLast: 100})
	tokens.grant("consumer", "sources=cam-*")

	a.doNarrow("GET", "/v1/consume?source=cam-1&group=shared&keep_last=1", "").refused(t, wire.CodeForbidden, "keep_last")
}

func TestNarrowTokenChangesNoGroupOfOtherSources(t *testing.T) {
	t.Parallel()
	tokens := newNarrowTokens(t)
	a := newAPI(t, tokens.configure)
	addr := a.serveOn(net.Listen("tcp", "127.0.0.1:0"))
	a.store.must(t, state.JoinGroup{Name: "shared", Sources: []string{"cam-1", "vault"}, KeepLast: 1})
	a.store.must(t, state.JoinGroup{Name: "own", Sources: []string{"cam-1"}, KeepLast: 1})
	tokens.grant("writer", "sources=cam-1,shared.cam-1,own.cam-1")

	for change, refused := range map[string]bool{
		`"group":"shared","forward":true`: true,
		`"group":"shared","spread":true`:  true,
		`"group":"own","forward":true`:    false,
	} {
		conn, in := begin(t, addr, "GET /v1/consume", narrowToken, upgrade...)
		response(t, in, 101)
		fmt.Fprintf(conn, `{"consumer":"0123456789abcdef","sources":["cam-1"],%s}`+"\n", change)

		var answer struct{ Error *wire.Error }
		if err := json.NewDecoder(in).Decode(&answer); err != nil || (answer.Error != nil) != refused {
			t.Errorf("%s: got %v, %v, want a refusal: %t", change, answer.Error, err, refused)
		}
	}
}
