package httpapi_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

func (a *api) createToken(body string, header ...string) answer {
	a.t.Helper()
	return a.do("POST", "/v1/tokens", body, append(header, bearer(adminToken)...)...)
}

func (a *api) newToken(body string) (authorization []string) {
	a.t.Helper()
	return bearer(decoded[wire.TokenWithValue](a.t, a.createToken(body).want(a.t, 201)).Value)
}

func TestTokenWorksFromItsCreationToItsRemoval(t *testing.T) {
	a, _, _ := withTokens(t, tokenFile)
	const body = `{"name":"trainer","role":"reader"}`
	created := decoded[wire.TokenWithValue](t, a.createToken(body, wire.HeaderRequestID, "first").want(t, 201))
	if again := decoded[wire.TokenWithValue](t, a.createToken(body, wire.HeaderRequestID, "first").want(t, 201)); again.Value != created.Value {
		t.Errorf("a retry: got the value %q, want %q", again.Value, created.Value)
	}
	a.createToken(body).refused(t, wire.CodeAlreadyExists, "name")

	login := decoded[wire.Login](t, a.do("POST", "/v1/login", "", bearer(created.Value)...).want(t, 200))
	a.do("POST", "/v1/login", "", bearer(login.Value)...).want(t, 403)
	for _, value := range []string{created.Value, login.Value} {
		a.do("GET", "/v1/clusters", "", bearer(value)...).want(t, 200)
		a.do("GET", "/v1/tokens", "", bearer(value)...).want(t, 403)
	}

	list := a.do("GET", "/v1/tokens", "", bearer(adminToken)...).want(t, 200).body
	sameJSON(t, list, `[{"name":"ada","role":"admin","in_file":true},{"name":"rita","role":"reader","in_file":true},
		{"name":"trainer","role":"reader"},{"name":"walter","role":"writer","in_file":true}]`)

	a.do("DELETE", "/v1/tokens/rita", "", bearer(adminToken)...).refused(t, wire.CodeConflict, "")
	sameJSON(t, a.do("DELETE", "/v1/tokens/trainer", "", bearer(adminToken)...).want(t, 200).body, body)
	a.do("DELETE", "/v1/tokens/trainer", "", bearer(adminToken)...).want(t, 404)
	for _, value := range []string{created.Value, login.Value} {
		a.do("GET", "/v1/clusters", "", bearer(value)...).want(t, 401)
		if strings.Contains(a.log.String(), value) {
			t.Errorf("%s is in the log", value)
		}
	}
}

func TestTokenCreationRefusesBadInput(t *testing.T) {
	a, _, _ := withTokens(t, tokenFile)
	a.newToken(`{"name":"first","role":"reader","value":"a-value-from-a-file"}`)

	for body, field := range map[string]string{
		`"name":"a b","role":"reader"`:                                   "name",
		`"name":"rita","role":"reader"`:                                  "name",
		`"name":"x","role":"root"`:                                       "role",
		`"name":"x","role":"admin","instances":["a"]`:                    "role",
		`"name":"x","role":"consumer"`:                                   "sources",
		`"name":"x","role":"reader","groups":["a"]`:                      "sources",
		`"name":"x","role":"reader","instances":[]`:                      "instances",
		`"name":"x","role":"reader","instances":["a,b"]`:                 "instances",
		`"name":"x","role":"reader","sources":["gate["]`:                 "sources",
		`"name":"x","role":"reader","value":"short"`:                     "value",
		`"name":"x","role":"reader","value":"a-value-from-a-file"`:       "value",
		`"name":"x","role":"reader","value":"` + writerToken + `"`:       "value",
		`"name":"x","role":"reader","value":"a value with some spaces "`: "value",
	} {
		if got := a.createToken("{" + body + "}").failure(t); got.Field != field || strings.Contains(got.Message, "a-value") {
			t.Errorf("%s: got %q in %q, want a refusal in %q", body, got.Message, got.Field, field)
		}
	}

	if got := len(a.store.View().Tokens()); got != 1 {
		t.Errorf("got %d tokens, want 1", got)
	}
}

func TestAnonymousAdminGetsNoToken(t *testing.T) {
	a := newAPI(t)
	a.post("/v1/tokens", `{"name":"mine","role":"admin"}`).refused(t, wire.CodeForbidden, "")
	a.do("DELETE", "/v1/tokens/theirs", "").refused(t, wire.CodeForbidden, "")
	sameJSON(t, a.post("/v1/login", "").want(t, 200).body, "{}")
}

func TestStoredTokenWaitsUntilTheLogIsReplayed(t *testing.T) {
	var problem error = wire.Errorf(wire.CodeUnavailable, "the agent is starting")
	a, tokens, _ := withTokens(t, tokenFile, func(cfg *httpapiConfig) { cfg.Ready = func() error { return problem } })
	const value = "a-token-in-the-old-log"
	a.store.must(t, state.CreateToken{TokenWithValue: wire.TokenWithValue{Token: wire.Token{Name: "old", Role: "admin"}, Value: value}})

	a.do("GET", "/v1/session", "", bearer(value)...).want(t, 503)
	if _, err := tokens.Admit(nil, value); !errors.Is(err, wire.ErrUnauthorized) {
		t.Errorf("shared memory: got %v, want a refusal", err)
	}

	problem = nil
	if mayWrite, err := tokens.Admit(nil, value); err != nil || !mayWrite {
		t.Errorf("shared memory: got %v and %v, want a writer", mayWrite, err)
	}
}

func TestNarrowTokenCoversAndListsTheMembersOfItsSets(t *testing.T) {
	a, _, _ := withTokens(t, tokenFile)
	a.populate()
	bodies := &wire.Bodies{Node: "n1", Set: "video", Identity: strings.Repeat("a", 16)}
	a.store.must(t, state.CreateStorage{ID: "video-n1", Spec: wire.StorageSpec{NodeTag: "node-1", Exclusive: true, Bodies: bodies}, Password: "the-password-of-the-bucket"})
	a.store.must(t, state.CreateStorage{ID: "video-private", Spec: wire.StorageSpec{NodeTag: "node-1"}})
	for _, name := range []wire.ClusterName{"hot-n1", "alpha-n1"} { // alpha is a cluster, and so no prefix
		a.store.must(t, state.CreateClusters{Names: []wire.ClusterName{name}, Spec: wire.ClusterSpec{NodeTag: "node-1", Node: "n1", Replicas: 1, Quorum: 1}})
		a.store.report(name)
	}
	narrow := a.newToken(`{"name":"trainer","role":"reader","instances":["vid?o","hot","alpha"]}`)

	var got []string
	for _, row := range decoded[[]wire.Resolved](t, a.do("GET", "/v1/instances", "", narrow...).want(t, 200)) {
		got = append(got, string(row.ID))
	}
	if want := "alpha-redis-node-0 alpha-redis-node-1 alpha-redis-node-2 hot-n1-redis-node-0 video-n1"; strings.Join(got, " ") != want {
		t.Errorf("got %v, want %s", got, want)
	}

	if got := decoded[[]wire.PersistentInstance](t, a.do("GET", "/v1/storage", "", narrow...).want(t, 200)); len(got) != 1 || got[0].ID != "video-n1" {
		t.Errorf("got %+v, want video-n1", got)
	}
	if got := decoded[[]wire.Cluster](t, a.do("GET", "/v1/clusters", "", narrow...).want(t, 200)); len(got) != 2 || got[0].Name != "alpha" || got[1].Name != "hot-n1" {
		t.Errorf("got %+v, want alpha and hot-n1", got)
	}
	sameJSON(t, a.do("GET", "/v1/buckets", "", a.newToken(`{"name":"other","role":"reader","sources":["*"]}`)...).want(t, 200).body, "[]")
}
