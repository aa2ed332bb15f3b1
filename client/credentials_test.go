package client_test

import (
	"errors"
	"net"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/proctest"
)

func TestCredentialsComeFromTheOwnAgentThroughItsRestart(t *testing.T) {
	t.Parallel()
	socket := filepath.Join(proctest.TempDir(t), "agent.sock")
	start := func(password string) *http.Server {
		listener, err := net.Listen("unix", socket)
		if err != nil {
			t.Fatal(err)
		}
		script := []http.HandlerFunc{ok(wire.Credentials{Password: password})}
		own := &http.Server{Handler: &fakeAgent{script: script, status: wire.Status{Node: "own"}}}
		go own.Serve(listener)
		t.Cleanup(func() { own.Close() })
		return own
	}
	own := start("first")

	// The own agent returns at the other's third refusal.
	refusal := refuse(wire.CodeForbidden, 0)
	other := newFakeAgent(t, refusal, refusal, func(w http.ResponseWriter, r *http.Request) {
		start("second")
		refusal(w, r)
	}, refusal)

	c := newClient(t, client.Config{Addrs: []string{"unix://" + socket}, RetryFor: time.Minute}, other)
	expect := func(id wire.FrameDBID, want string) {
		t.Helper()
		if got, err := client.Passwords(t.Context(), c, id); err != nil || got[0] != want {
			t.Fatalf("%s: got %q, %v; want %q", id, got[0], err, want)
		}
	}

	expect("orders", "first")
	own.Close()
	expect("orders", "first")
	expect("invoices", "second")
	expect("orders", "second")
}

func TestLocationOutlastsAFailedRefreshButNoRemoval(t *testing.T) {
	t.Parallel()
	const id = "mem-redis-node-0"
	members := []wire.Instance{{ID: id}}
	agent := newFakeAgent(t, ok(members), refuse(wire.CodeForbidden, 0), refuse(wire.CodeInternal, 0), ok(members[:0]))
	c := newClient(t, client.Config{Password: "secret"}, agent)

	for range 3 {
		for range 2 { // the second call asks no agent
			if place, err := c.Locate(t.Context(), id); err != nil || len(place.Members) != 1 {
				t.Fatalf("got %+v, %v after %d requests; want the member", place, err, len(agent.got()))
			}
		}
		client.ExpireLocation(c, id)
	}

	if _, err := c.Locate(t.Context(), id); !errors.Is(err, wire.ErrNotFound) {
		t.Errorf("got %v, want ErrNotFound", err)
	}
}
