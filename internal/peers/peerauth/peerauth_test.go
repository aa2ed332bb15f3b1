package peerauth

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

func passwords(list ...string) Passwords { return func() []string { return list } }

func TestProofNeedsACommonPasswordAndTheSameRequest(t *testing.T) {
	for _, c := range []struct {
		sender, receiver Passwords
		method, target   string
		want             bool
	}{
		{passwords("a"), passwords("a"), "GET", "/x?y", true},
		{passwords("new", "a"), passwords("b", "a"), "GET", "/x?y", true},
		{passwords("a"), passwords("b"), "GET", "/x?y", false},
		{passwords(""), passwords(""), "GET", "/x?y", false},
		{passwords("a"), passwords("a"), "POST", "/x?y", false},
		{passwords("a"), passwords("a"), "GET", "/x?z", false},
	} {
		r := httptest.NewRequest(c.method, c.target, nil)
		r.Header[headerProof] = c.sender.proofs(httptest.NewRequest("GET", "/x?y", nil))
		if got := c.receiver.Verify(r); got != c.want {
			t.Errorf("%q to %q, %s %s: %v", c.sender(), c.receiver(), c.method, c.target, got)
		}
	}
}

// The server acts like an agent of data format 3, which knows only tokens.
func TestTransportFindsATokenThatAnOlderAgentKnows(t *testing.T) {
	var requests atomic.Int32
	older := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		if body, _ := io.ReadAll(r.Body); r.Header.Get("Authorization") != "new" || string(body) != "body" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	defer older.Close()
	client := &http.Client{Transport: &Transport{Passwords: passwords("a"), Next: &http.Transport{}}}
	defer client.CloseIdleConnections()
	for _, c := range []struct {
		tokens           string
		status, requests int
	}{{"old new", 200, 2}, {"old new", 200, 1}, {"old", 401, 1}, {"", 401, 1}, {"1 2", 401, 2}, {"2 3 4 5 6 7 8 9 new", 401, 8}, {"2 3 4 5 6 7 8 9 new", 200, 2}} {
		r, _ := http.NewRequestWithContext(t.Context(), "POST", older.URL, strings.NewReader("body"))
		Offer(r, strings.Fields(c.tokens))
		res, err := client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		if res.Body.Close(); res.StatusCode != c.status || int(requests.Swap(0)) != c.requests {
			t.Errorf("%+v: %s", c, res.Status)
		}
	}
}
