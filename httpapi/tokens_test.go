package httpapi_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

// The tokens of a reader, a writer and an admin, and one that nobody has.
const (
	readerToken = "reader-0123456789"
	writerToken = "writer-0123456789"
	adminToken  = "admin-0123456789"
	noToken     = "nobody-0123456789"
)

const tokenFile = "# who may call\n\nrita  reader\t" + readerToken + "\nwalter writer " + writerToken + "\r\nada admin " + adminToken

// withTokens makes an API require tokens and returns their file.
func withTokens(t testing.TB, text string, change ...func(*httpapiConfig)) (a *api, tokens *web.Tokens, file string) {
	t.Helper()
	file = filepath.Join(t.TempDir(), "tokens")
	rewrite(t, file, text)
	a = newAPI(t, append(change, func(cfg *httpapiConfig) {
		var err error
		if tokens, err = web.OpenTokens(web.Policy{File: file}, cfg.Logger); err != nil {
			t.Fatal(err)
		}
		cfg.Tokens = tokens
	})...)
	return a, tokens, file
}

func rewrite(t testing.TB, file, text string) {
	t.Helper()
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// Exceptions to the rule that GET and HEAD need the reader role and all other methods
// admin.
var (
	forAnyone = []string{"GET /healthz", "GET /readyz", "GET /metrics", "GET /openapi.json"}
	// These need no token, and refuse every caller who lacks another proof.
	withOwnGuard = []string{"GET /v1/credentials", "GET /v1/framedbs/:framedb_id/bodies/:body", "PUT /v1/framedbs/:framedb_id/bodies/:body", "GET /v1/framedbs/:framedb_id/job-link",
		"GET /v1/framedbs/:framedb_id/linked-file", "POST /v1/framedbs/:framedb_id/link-scan", "PUT /v1/framedbs/:framedb_id/bodies/:body/record",
		"PUT /v1/framedbs/:framedb_id/bodies/:body/link", "GET /v1/framedbs/:framedb_id/folder", "POST /v1/framedbs/:framedb_id/drain",
		"POST /v1/tokens/:name/withdraw"}
	forReaders = []string{
		"POST /cluster/getClusterInfo",
		"POST /discovery/getMaster", "POST /discovery/getSlaves", "POST /discovery/getClusterInfo", "POST /discovery/getClusterMaster",
		"POST /routing/getMapping", "POST /routing/getMappingMetadata", "POST /routing/getSourcesByInstance", "POST /routing/getSourcesByNode",
		"POST /routing/getLeastAssignedInstance", "POST /routing/getMaxAssignedInstance",
		"POST /nodes/getFramedbPods", "POST /nodes/getFramedbNodes",
		"POST /v1/framedbs/:framedb_id/get-many", "POST /v1/buckets/:name/warm", "POST /v1/login",
	}
	forWriters = []string{"GET /v1/consume",
		"GET /v1/jobs/:bucket/:name/work", "DELETE /v1/jobs/:bucket/:name", "POST /v1/jobs/:bucket/:name/retry", "POST /v1/jobs/:bucket/:name/prune",
		"POST /v1/jobs/:bucket/:name/redo",
		"POST /v1/buckets/:name/scan", "POST /v1/ingest/:source", "PUT /v1/runs/:source",
		"PUT /v1/frames/:source/:frame/:size", "POST /v1/frames/:source/decr", "POST /v1/frames/:source/retain",
		"POST /v1/leases/:lease", "POST /v1/leases/:lease/renew", "POST /v1/leases/:lease/put-back", "POST /v1/leases/:lease/release",
		"PUT /v1/framedbs/:framedb_id/objects/*key", "DELETE /v1/framedbs/:framedb_id/objects/*key", "POST /v1/framedbs/:framedb_id/put-many",
		"POST /v1/framedbs/:framedb_id/delete-many", "POST /v1/framedbs/:framedb_id/move-many",
	}
)

func requiredRole(e endpoint) string {
	switch {
	case slices.Contains(forAnyone, e.String()), slices.Contains(withOwnGuard, e.String()):
		return "anyone"
	case slices.Contains(forReaders, e.String()):
		return "reader"
	case slices.Contains(forWriters, e.String()):
		return "writer"
	case strings.HasPrefix(e.route, "/debug/pprof"), e.route == "/v1/tokens":
		return "admin"
	case e.method == "GET", e.method == "HEAD":
		return "reader"
	}
	return "admin"
}

// Every route answers those whose role suffices, and tells the others why not.
func TestRoutesEnforceRoles(t *testing.T) {
	a, _, _ := withTokens(t, tokenFile)
	a.populate()
	gone, leave := context.WithCancel(t.Context()) // a canceled request fails at once, with another code
	leave()
	roles := []string{"anyone", "reader", "writer", "admin"}
	for _, e := range endpoints() {
		need := requiredRole(e)
		if got := a.server.Roles()[e.String()]; got != need {
			t.Errorf("%s is for %q, want %s", e, got, need)
		}
		for token, has := range map[string]string{"": "anyone", noToken: "anyone", readerToken: "reader", writerToken: "writer", adminToken: "admin"} {
			req := httptest.NewRequestWithContext(gone, e.method, e.path, strings.NewReader(e.body))
			if token != "" {
				req.Header.Set("Authorization", "Bearer "+token)
			}
			rec := httptest.NewRecorder()
			a.server.Handler().ServeHTTP(rec, req)
			want := 0
			switch {
			case slices.Index(roles, has) >= slices.Index(roles, need):
			case has == "anyone":
				want = http.StatusUnauthorized
			default:
				want = http.StatusForbidden
			}
			refused := rec.Code == http.StatusUnauthorized || rec.Code == http.StatusForbidden && !slices.Contains(withOwnGuard, e.String())
			if refused != (want != 0) || refused && rec.Code != want {
				t.Errorf("%s with %q: %d %s, want %d", e, token, rec.Code, rec.Body, want)
			}
			if challenge := rec.Header().Get("WWW-Authenticate"); (challenge == "Bearer") != (want == http.StatusUnauthorized) {
				t.Errorf("%s with %q: WWW-Authenticate is %q", e, token, challenge)
			}
		}
	}
	for _, secret := range []string{readerToken, writerToken, adminToken, noToken} {
		if strings.Contains(a.log.String(), secret) {
			t.Errorf("%s is in the log", secret)
		}
	}
	if !strings.Contains(a.log.String(), "token=walter") {
		t.Error("the log does not name who asks")
	}
}

func TestAuthErrorNamesRequiredRole(t *testing.T) {
	a, _, _ := withTokens(t, tokenFile)
	before := a.store.tables(t)
	const body = `{"clusterName":"new","nodeTag":"node-1","replicas":3,"enableMetrics":true,"quorum":2}`
	r := a.do("POST", "/cluster/createCluster", body, "Authorization", "Bearer "+writerToken)
	r.refused(t, wire.CodeForbidden, "")
	if !strings.Contains(r.body, "role admin") {
		t.Errorf("it does not name the role: %s", r.body)
	}
	for _, header := range []string{"", "Bearer", "Bearer ", adminToken, "Basic " + adminToken, "Bearer  " + adminToken, "Bearer " + adminToken + "x"} {
		a.do("POST", "/cluster/createCluster", body, "Authorization", header).refused(t, wire.CodeUnauthorized, "")
	}
	if a.store.tables(t) != before {
		t.Error("a refused request changed something")
	}
	a.do("POST", "/cluster/createCluster", body, "Authorization", "bearer "+adminToken).want(t, 200)
}

// Valid requests to reader routes propose no command and change no frame.
func TestRoutesOfReaderRoleAreReadOnly(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a, c := withRedis(t, 1)
	a.store.must(t, state.CreateStorage{ID: "disk-1", Spec: wire.StorageSpec{NodeTag: "node-1"}})
	a.store.must(t, state.PutIngestion{Source: "cam", Spec: wire.IngestionSpec{Ack: wire.AckMaster}})
	a.store.must(t, state.JoinGroup{Name: "recorder", Sources: []string{"cam"}, KeepLast: 1})
	rdb := c.Servers[0].Client()
	if err := rdb.MSet(t.Context(), "cam?0?0__7__8x8", solidJPEG(t, 8, 8), "ref__cam?0?0__7", 1, "a/b", solidJPEG(t, 8, 8)).Err(); err != nil {
		t.Fatal(err)
	}
	a.store.Refuse(wire.Errorf(wire.CodeInternal, "a command was proposed"))
	real := strings.NewReplacer("alpha", "real", "redis-node-1", "redis-node-0", "cam-1", "cam")
	for _, e := range endpoints() {
		if role := a.server.Roles()[e.String()]; role != "anyone" && role != "reader" || e.route == "/v1/events" {
			continue
		}
		if strings.HasSuffix(e.route, "/connection") { // it needs a socket; see testConnectionFollowsItsToken
			continue
		}
		t.Run(e.String(), func(t *testing.T) {
			r := a.do(e.method, real.Replace(e.path), real.Replace(e.body))
			searched := strings.Contains(r.body, "no recording of cam was found")                                // disk-1 has no database
			needsBucket := strings.HasPrefix(e.route, "/v1/jobs/") || strings.HasPrefix(e.route, "/v1/buckets/") // there is no bucket here
			needsBucket = needsBucket || e.route == "/v1/directories"
			if r.status != 200 && !searched && (!needsBucket || r.status != http.StatusNotFound) && !slices.Contains(withOwnGuard, e.String()) && !strings.HasSuffix(e.route, "/backups") {
				t.Errorf("it did not come to its end: %d %s", r.status, r.body)
			}
			if len(a.actors.synced) > 0 || len(a.raft.forgot) > 0 || a.raft.leader != "n1" {
				t.Error("it had something changed")
			}
			if keys := rdb.DBSize(t.Context()).Val(); keys != 3 {
				t.Errorf("there are %d keys, want 3", keys)
			}
		})
	}
}

// Tokens come and go while the API runs; a file that cannot be used changes
// nothing, and the status says so.
func TestTokensAreReplaced(t *testing.T) {
	a, tokens, file := withTokens(t, tokenFile)
	statusFor := func(token string) int {
		return a.do("GET", "/v1/clusters", "", "Authorization", "Bearer "+token).status
	}
	degraded := func() string {
		r := a.do("GET", "/v1/status", "", "Authorization", "Bearer "+readerToken)
		return strings.Join(decoded[wire.Status](t, r.want(t, 200)).Degraded, "\n")
	}
	const next = "another-0123456789"
	rewrite(t, file, tokenFile+"\nrob reader "+next)
	if statusFor(next) != 401 {
		t.Error("nobody has read the file yet")
	}
	tokens.Reload()
	if statusFor(next) != 200 || statusFor(readerToken) != 200 {
		t.Error("the new token is not in force, or the former one not any more")
	}
	for _, bad := range []string{"", "rob reader " + next + "\nrob reader x"} {
		rewrite(t, file, bad)
		tokens.Reload()
		if reported := degraded(); !strings.Contains(reported, file) {
			t.Errorf("%q: nobody hears of it: %s", bad, reported)
		}
	}
	rewrite(t, file, tokenFile)
	tokens.Reload()
	if reported := degraded(); strings.Contains(reported, file) || statusFor(next) != 401 {
		t.Errorf("a token that was taken out is good, or what is mended is not: %s", reported)
	}
	if strings.Contains(a.log.String(), next) || strings.Count(a.log.String(), "cannot reload") != 2 {
		t.Errorf("the log has a token, or not what is wrong: %s", a.log)
	}
}

func TestInvalidTokenFilesAreRefused(t *testing.T) {
	const secret = "secret-0123456789"
	for text, want := range map[string]string{
		"":                            "has no token",
		"# a reader " + secret:        "has no token",
		"\na " + secret:               "line 2: it has 2 words: give NAME ROLE TOKEN",
		"a reader " + secret + " b":   "line 1: it has 4 words",
		"a " + secret + " reader":     "line 1: the second word is not a role: give reader, writer or admin",
		"a anyone " + secret:          "not a role",
		"a reader secret-890123456":   "",
		"a reader secret-89012345":    "shorter than 16 bytes",
		"a reader " + secret + "é":    "not visible ASCII",
		"a reader " + secret + "\x7f": "not visible ASCII",
		"a reader " + secret + "\n#\na admin x" + secret: "line 3: the name is already used in line 1",
		"a reader " + secret + "\nb admin " + secret:     "line 2: the token is already used in line 1",
	} {
		file := filepath.Join(t.TempDir(), "tokens")
		rewrite(t, file, text)
		_, err := web.OpenTokens(web.Policy{File: file}, slog.New(slog.DiscardHandler))
		if want == "" && err == nil {
			continue
		}
		if !errors.Is(err, wire.ErrInvalidArgument) || !strings.Contains(err.Error(), file) || !strings.Contains(err.Error(), want) || want == "" {
			t.Errorf("%q: %v, want %q", text, err, want)
		} else if strings.Contains(err.Error(), "secret") {
			t.Errorf("the error shows the token: %v", err)
		}
	}
	if _, err := web.OpenTokens(web.Policy{File: "/nonexistent"}, nil); !errors.Is(err, wire.ErrInvalidArgument) {
		t.Errorf("no file: %v", err)
	}
}

// On the unix socket, only root and the agent's user need no token. A token that is sent
// determines the role.
func TestTokensApplyOnUnixSocket(t *testing.T) {
	a, _, _ := withTokens(t, tokenFile)
	for _, c := range []struct {
		uid    int
		token  string
		status int
	}{
		{0, "", 200}, {os.Getuid(), "", 200}, {os.Getuid() + 1, "", 401},
		{os.Getuid() + 1, adminToken, 200}, {os.Getuid(), readerToken, 403}, {os.Getuid(), noToken, 401},
	} {
		req := httptest.NewRequestWithContext(httpapi.AsUser(t.Context(), c.uid), "PUT", "/v1/nodes/n1/label", strings.NewReader(`{"label":"x"}`))
		if c.token != "" {
			req.Header.Set("Authorization", "Bearer "+c.token)
		}
		rec := httptest.NewRecorder()
		if a.server.Handler().ServeHTTP(rec, req); rec.Code != c.status {
			t.Errorf("user %d with %q: %d %s, want %d", c.uid, c.token, rec.Code, rec.Body, c.status)
		}
	}
	fetch(t, a.unix(), "http://agent/v1/clusters").want(t, 200) // as the kernel tells it
}

// Cross-origin protection also applies to callers who have a token or need none.
func TestCrossOriginRequestIsRejectedDespiteToken(t *testing.T) {
	a, _, _ := withTokens(t, tokenFile)
	for _, headers := range [][]string{
		{"Origin", "http://evil.example"},
		{"Origin", "http://evil.example", "Authorization", "Bearer " + adminToken},
		{"Sec-Fetch-Site", "cross-site", "Authorization", "Bearer " + adminToken},
	} {
		a.doAt("127.0.0.1:5000", "POST", "/v1/sync", `{"adopt":true}`, headers...).refused(t, wire.CodeForbidden, "")
	}
	a.doAt("evil.example", "GET", "/v1/clusters", "", "Sec-Fetch-Site", "same-origin", "Authorization", "Bearer "+adminToken).refused(t, wire.CodeForbidden, "")
}
