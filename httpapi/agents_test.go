package httpapi_test

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/lib/peerauth"
	"github.com/framedb/framedb/raftstore/state"
)

const agentSecret = "the secret of the agents"

func proverOf(t *testing.T, text string) *peerauth.Prover {
	t.Helper()
	secret, err := peerauth.ParseSecret(text)
	if err != nil {
		t.Fatal(err)
	}
	return peerauth.NewProver(secret)
}

func withSecret(t *testing.T, text string) func(*httpapiConfig) {
	return func(cfg *httpapiConfig) { cfg.Prover = proverOf(t, text) }
}

// sendAsAgent returns the status of a request with a proof, or without one if prover is nil.
func sendAsAgent(t *testing.T, prover *peerauth.Prover, req *http.Request) int {
	t.Helper()
	res, err := (&peerauth.Transport{Prover: prover, Next: &http.Transport{DisableKeepAlives: true}}).RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	res.Body.Close()
	return res.StatusCode
}

func TestForwardedRequestNamesItsCallerAndNeedsNoToken(t *testing.T) {
	for secret, want := range map[string]int{agentSecret: 200, "the secret of a stranger": 503} {
		other, _, _ := withTokens(t, "nobody reader a-token-that-nobody-sends", withSecret(t, secret))
		a, _, _ := withTokens(t, tokenFile, withSecret(t, agentSecret), func(cfg *httpapiConfig) {
			cfg.Members = func() []wire.Member { return []wire.Member{{Name: "n1", Alive: true}, {Name: "n2", Alive: true}} }
		})
		a.store.must(t, state.RegisterNode{Node: wire.Node{Name: "n2", Address: strings.TrimPrefix(other.tcp(), "http://")}})

		got := a.doAt("127.0.0.1:5000", "POST", "/v1/sync", `{"adopt":false}`, "Authorization", "Bearer "+adminToken).want(t, want)
		if isNamed := strings.Contains(other.log.String(), "token=ada"); isNamed != (want == 200) {
			t.Errorf("with %q, the other agent has logged:\n%s", secret, other.log)
		}
		if want != 200 && !strings.Contains(got.body, "secret_file") {
			t.Errorf("got %s, want secret_file named", got.body)
		}

		asRoot := httptest.NewRequestWithContext(httpapi.AsUser(t.Context(), 0), "POST", "/v1/sync", strings.NewReader(`{"adopt":false}`))
		rec := httptest.NewRecorder()
		if a.server.Handler().ServeHTTP(rec, asRoot); rec.Code != want {
			t.Errorf("root on the socket: got %d %s, want %d", rec.Code, rec.Body, want)
		}
	}
}

func TestForwardedCallerKeepsItsRoleAndPatterns(t *testing.T) {
	a, _, _ := withTokens(t, tokenFile, withSecret(t, agentSecret))
	addr := a.tcp()
	narrow := peerauth.Caller{Role: "reader", Patterns: &peerauth.Patterns{Sources: []string{"cam-*"}}}

	for _, c := range []struct {
		caller       peerauth.Caller
		method, path string
		isForbidden  bool
	}{
		{peerauth.Caller{Role: "reader"}, "GET", "/v1/clusters", false},
		{peerauth.Caller{Role: "reader"}, "POST", "/v1/sync", true},
		{peerauth.Caller{Role: "anyone"}, "GET", "/v1/clusters", true},
		{peerauth.Caller{Role: "admin"}, "GET", "/v1/framedbs/corpus/folder", true},
		{narrow, "GET", "/v1/sources/cam-1", false},
		{narrow, "GET", "/v1/sources/door", true},
	} {
		req, _ := http.NewRequestWithContext(t.Context(), c.method, addr+c.path, nil)
		peerauth.OnBehalfOf(req, c.caller)
		if got := sendAsAgent(t, proverOf(t, agentSecret), req); got == 401 || (got == 403) != c.isForbidden {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

var onlyForAgents = regexp.MustCompile(`^/v1/(framedbs|tokens)/[^/]+/(bodies/.*|folder|drain|job-link|linked-file|link-scan|withdraw)$`)

func TestRoutesOfAgentsTakeOnlyTheSecret(t *testing.T) {
	a, _, _ := withTokens(t, tokenFile, withSecret(t, agentSecret))
	addr := a.tcp()

	tested := 0
	for _, e := range endpoints() {
		send := func(prover *peerauth.Prover, token string) int {
			req, _ := http.NewRequestWithContext(t.Context(), e.method, addr+e.path, strings.NewReader(e.body))
			if token != "" {
				req.Header.Set("Authorization", "Bearer "+token)
			}
			return sendAsAgent(t, prover, req)
		}

		if got := send(proverOf(t, "the secret of a stranger"), ""); got != 401 {
			t.Errorf("%s with a wrong secret: got %d, want 401", e, got)
		}
		if !onlyForAgents.MatchString(e.route) {
			continue
		}

		tested++
		for _, token := range []string{"", adminToken, password} {
			if got := send(nil, token); got != 403 {
				t.Errorf("%s with %q: got %d, want 403", e, token, got)
			}
		}
		if got := send(proverOf(t, agentSecret), ""); got == 401 || got == 403 {
			t.Errorf("%s with the secret: got %d, want it admitted", e, got)
		}
	}

	if tested < 9 {
		t.Errorf("got %d routes of agents, want at least 9", tested)
	}
}
