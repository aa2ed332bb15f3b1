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
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

func serveOwnAgent(t *testing.T, socket, password string) *http.Server {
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

func TestCredentialsComeFromTheOwnAgentThroughItsRestart(t *testing.T) {
	t.Parallel()
	socket := filepath.Join(proctest.TempDir(t), "agent.sock")
	own := serveOwnAgent(t, socket, "first")

	// The own agent returns at the other's third refusal.
	refusal := refuse(wire.CodeForbidden, 0)
	other := newFakeAgent(t, refusal, refusal, func(w http.ResponseWriter, r *http.Request) {
		serveOwnAgent(t, socket, "second")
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

func TestCredentialsOfTheConfigurationNeedNoOwnAgent(t *testing.T) {
	t.Parallel()
	socket := filepath.Join(proctest.TempDir(t), "agent.sock")
	own := serveOwnAgent(t, socket, "first")
	other := newFakeAgent(t, refuse(wire.CodeForbidden, 0), refuse(wire.CodeInternal, 0))
	c := newClient(t, client.Config{Addrs: []string{"unix://" + socket}, Password: "configured", RetryFor: time.Minute}, other)
	if _, err := c.Agents(t.Context()); err != nil {
		t.Fatal(err)
	}

	own.Close()
	if got, err := client.Passwords(t.Context(), c, "orders"); err != nil || got[0] != "configured" {
		t.Errorf("got %q, %v; want the configured password after one refusal", got, err)
	}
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

func TestLocationOutlastsANarrowTokenButNoChangeToABucket(t *testing.T) {
	t.Parallel()
	members, bucket := ok([]wire.Instance{{ID: "mem-redis-node-0"}}), ok(map[string]any{"bodies": struct{}{}})
	agent := newFakeAgent(t, refuse(wire.CodeNotFound, 0), members, refuse(wire.CodeForbidden, 0), bucket)
	c := newClient(t, client.Config{Password: "secret"}, agent)

	for step, want := range []error{nil, nil, wire.ErrForbidden} {
		if _, err := c.Locate(t.Context(), "mem"); !errors.Is(err, want) {
			t.Fatalf("step %d: got %v, want %v", step, err, want)
		}
		client.ExpireLocation(c, "mem")
	}
}

func TestLocationHasBothPasswordsDuringAChange(t *testing.T) {
	t.Parallel()
	row := wire.PersistentInstance{ID: "corpus"}
	row.Status.URL = "mysql://127.0.0.1:4000"
	agent := newFakeAgent(t, ok(row), ok(wire.Credentials{Password: "new", Former: "old"}))

	place, err := newClient(t, client.Config{RetryFor: time.Minute}, agent).Locate(t.Context(), "corpus")
	want(t, "the error", err, nil)
	want(t, "the passwords", place.Passwords, []string{"new", "old"})
}
