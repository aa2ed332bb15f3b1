package client

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"strings"
	"sync"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
)

// The server stands for a load balancer: its address stays healthy, but the machine behind one connection is gone.
func TestTransportLeavesAConnectionWhoseMachineIsGone(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.Write(body)
	}))
	defer server.Close()
	defer server.CloseClientConnections() // the end of the lost one never arrives

	c, err := New(Config{Addrs: []string{server.URL}, AddrsOnly: true, RetryFor: testkit.PollTimeout})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	web := http.Client{Transport: c.Transport(), Timeout: testkit.PollTimeout}
	put := func(ctx context.Context, text string) {
		t.Helper()
		req, _ := http.NewRequestWithContext(ctx, http.MethodPut, "http://agent/object", strings.NewReader(text))
		res, err := web.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()

		if got, err := io.ReadAll(res.Body); string(got) != text {
			t.Fatalf("got %q and %v, want %q", got, err, text)
		}
	}
	put(t.Context(), "first")

	var once sync.Once
	lose := func(got httptrace.GotConnInfo) { once.Do(func() { testkit.Deafen(t, got.Conn) }) }
	put(httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GotConn: lose}), "second")
}
