package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/raftstore/state"
)

// A delimiter groups objects into folders, and the pages together cover all of them.
func TestObjectFoldersAreListed(t *testing.T) {
	t.Parallel()
	a, c := withRedis(t, 1)
	if err := c.Servers[0].Client().MSet(t.Context(), "cam?0?0__7__8x8", "x", "ref__cam?0?0__7", 1).Err(); err != nil { // frames are no objects
		t.Fatal(err)
	}
	for _, key := range []string{"top.txt", "a/1", "a/2", "a/b/3", "a/b/4", "<b>/5", "a-6"} {
		a.do("PUT", "/v1/framedbs/real/objects/"+url.PathEscape(key), "x").want(t, 201)
	}
	type page struct {
		Objects []struct{ Key string }
		Folders []string
		Next    string
	}
	ask := func(query string) (p page) {
		if err := json.Unmarshal([]byte(a.get("/v1/framedbs/real/objects?delimiter=/&"+query).want(t, 200).body), &p); err != nil {
			t.Fatal(err)
		}
		return p
	}
	list := func(prefix string, limit int) string {
		objects, folders := map[string]bool{}, map[string]bool{}
		for cursor := ""; ; {
			p := ask(fmt.Sprintf("prefix=%s&limit=%d&cursor=%s", url.QueryEscape(prefix), limit, url.QueryEscape(cursor)))
			for _, o := range p.Objects {
				objects[o.Key] = true
			}
			for _, f := range p.Folders {
				folders[f] = true
			}
			if cursor = p.Next; cursor == "" {
				return fmt.Sprint(objects, folders)
			}
		}
	}
	for _, limit := range []int{1, 1000} {
		if got, want := list("", limit), "map[a-6:true top.txt:true] map[<b>/:true a/:true]"; got != want {
			t.Errorf("at the top: %s, want %s", got, want)
		}
		if got, want := list("a/", limit), "map[a/1:true a/2:true] map[a/b/:true]"; got != want {
			t.Errorf("in a/: %s, want %s", got, want)
		}
	}
	a.get("/v1/framedbs/real/objects?delimiter=12345678901234567").refused(t, wire.CodeInvalidArgument, "delimiter")
}

// The session gives the caller's role, or says that a token is required.
func TestSessionReportsCallerRole(t *testing.T) {
	type session struct {
		Node, Version, Name, Role string
		Tokens                    bool
	}
	open := decoded[session](t, newAPI(t).get("/v1/session").want(t, 200))
	if open != (session{Node: "n1", Version: "v1.2.3", Role: "admin"}) {
		t.Errorf("without tokens: %+v", open)
	}
	file := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(file, []byte("eve reader a-token-of-eve-that-is-long\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	a := newAPI(t, func(cfg *httpapiConfig) {
		var err error
		if cfg.Tokens, err = web.OpenTokens(web.Policy{File: file}, cfg.Logger); err != nil {
			t.Fatal(err)
		}
	})
	a.get("/v1/session").refused(t, wire.CodeUnauthorized, "")
	known := decoded[session](t, a.do("GET", "/v1/session", "", "Authorization", "Bearer a-token-of-eve-that-is-long").want(t, 200))
	if known != (session{Node: "n1", Version: "v1.2.3", Name: "eve", Role: "reader", Tokens: true}) {
		t.Errorf("with a token: %+v", known)
	}
}

// A problem of many sources is reported as one finding.
func TestSilentSourcesAreOneFinding(t *testing.T) {
	t.Parallel()
	a, c := withRedis(t, 1)
	to := frames.New(frames.Config{Password: a.cfg.Password, Sentinels: a.cfg.Sentinels}, "real", c.Members("real"))
	defer to.Close()
	for i := range 8 {
		source := wire.SourceID(fmt.Sprintf("cam-%d", i))
		a.store.must(t, state.CreateMapping{Source: source, NodeTag: "node-1"})
		frame := wire.NewFrameKey(source, 0, 0, 1)
		if err := to.Put(t.Context(), []frames.Pair{{Key: frame.Data("8x8"), Value: []byte("x")}, {Key: frame.Count(), Value: []byte("1")}}, frames.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		announceAnHourAgo(t, to, frame, "8x8")
	}
	list := decoded[[]wire.Finding](t, a.get("/v1/findings").want(t, 200))
	if len(list) != 3 || list[0].What != "8 sources of cluster real have sent nothing for 60 min or more" || list[0].Sources != 8 {
		t.Errorf("%+v", list)
	}
}
