package client_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/feature"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// listenToo adds a unix socket that serves the password, and announces it in the status.
func (f *fakeAgent) listenToo(t *testing.T) (socket string, stop func()) {
	t.Helper()
	mux := http.NewServeMux()
	mux.Handle("/v1/credentials", ok(wire.Credentials{Password: "secret"}))
	mux.Handle("/v1/status", f)

	f.status.Socket, stop = serveOnSocket(t, mux)
	return f.status.Socket, stop
}

func serveOnSocket(t *testing.T, handler http.Handler) (socket string, stop func()) {
	t.Helper()
	dir, err := os.MkdirTemp("", "f")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	socket = filepath.Join(dir, "a.sock")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	s := &httptest.Server{Listener: l, Config: &http.Server{Handler: handler}}
	s.Start()
	t.Cleanup(s.Close)
	return socket, s.Close
}

func TestLoopbackAddressUsesAgentSocket(t *testing.T) {
	t.Parallel()
	f := newFakeAgent(t, refuse(wire.CodeForbidden, 0))
	socket, stop := f.listenToo(t)
	c := newClient(t, client.Config{}, f)
	if p, err := c.Credentials(t.Context()); p != "secret" || err != nil {
		t.Fatalf("credentials: %q, %v", p, err)
	}
	if addr, _ := c.Addr(t.Context()); addr != "unix://"+socket {
		t.Errorf("address is %s", addr)
	}
	stop()
	if _, err := c.Credentials(t.Context()); !errors.Is(err, wire.ErrForbidden) {
		t.Errorf("the address was not used when the socket was gone: %v", err)
	}
}

func TestSocketOfAnotherAgentIsIgnored(t *testing.T) {
	t.Parallel()
	other := newFakeAgent(t, ok(nil))
	other.status.Node = "node2"
	socket, _ := other.listenToo(t)
	f := newFakeAgent(t, refuse(wire.CodeForbidden, 0))
	f.status.Socket = socket
	if _, err := newClient(t, client.Config{}, f).Credentials(t.Context()); !errors.Is(err, wire.ErrForbidden) {
		t.Errorf("credentials came from another agent: %v", err)
	}
}

func TestSocketIsFoundAfterAgentStart(t *testing.T) {
	t.Parallel()
	f := newFakeAgent(t, refuse(wire.CodeForbidden, 0))
	f.listenToo(t)
	starting := true // the first request finds the agent starting
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if starting && strings.HasPrefix(r.URL.Path, "/v1/") {
			starting = r.URL.Path == "/v1/status"
			refuse(wire.CodeUnavailable, 1)(w, r)
			return
		}
		f.ServeHTTP(w, r)
	}))
	t.Cleanup(s.Close)
	c := newClient(t, client.Config{Addrs: []string{s.URL}})
	if p, err := c.Credentials(t.Context()); p != "secret" || err != nil {
		t.Errorf("credentials: %q, %v", p, err)
	}
}

func TestSlowSocketIsPreferredToAnAddressThatRequiresAToken(t *testing.T) {
	t.Parallel()
	refused := make(chan struct{})
	noteRefusal := sync.OnceFunc(func() { close(refused) })
	defer noteRefusal()

	address := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/readyz" {
			refuse(wire.CodeUnauthorized, 0)(w, r)
			noteRefusal()
		}
	}))
	t.Cleanup(address.Close)

	f := newFakeAgent(t, ok(wire.Credentials{Password: "secret"}))
	socket, _ := serveOnSocket(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		<-refused
		f.ServeHTTP(w, r)
	}))

	c := newClient(t, client.Config{Addrs: []string{"unix://" + socket, address.URL}})
	if password, err := c.Credentials(t.Context()); password != "secret" || err != nil {
		t.Errorf("got %q and %v, want the socket's answer", password, err)
	}
}

func TestSocketIsFoundFromEnvironment(t *testing.T) {
	f := newFakeAgent(t, ok(nil))
	socket, _ := f.listenToo(t)
	t.Setenv(client.EnvAddr, "")
	t.Setenv(client.EnvSocket, socket)
	// Do not connect: a slow probe would move on to a real agent of this machine.
	want(t, "the addresses", client.Config{}.Addresses(), []string{"unix://" + socket})
	t.Setenv(client.EnvSocket, "")
	want(t, "the default addresses", client.Config{}.Addresses(), []string{
		"unix:///run/framedb/agent.sock", "unix:///var/lib/framedb/agent.sock", "127.0.0.1:5000",
	})
	t.Setenv(client.EnvAddr, deadAddr(t)+", unix://"+socket)
	c := newClient(t, client.Config{})
	if p, err := c.Credentials(t.Context()); p != "secret" || err != nil {
		t.Errorf("by %s: %q, %v", client.EnvAddr, p, err)
	}
}

func TestDiscoveryErrorListsAllLocations(t *testing.T) {
	t.Parallel()
	addrs := []string{deadAddr(t), deadAddr(t), "unix://" + t.TempDir() + "/agent.sock"}
	err := newClient(t, client.Config{Addrs: addrs, RetryFor: -1}).Ping(t.Context())
	for _, addr := range addrs {
		if err == nil || !strings.Contains(err.Error(), addr) {
			t.Errorf("%s is not named: %v", addr, err)
		}
	}
}

func TestDiscoveryWaitEndsWithContext(t *testing.T) {
	t.Parallel()
	asked, release := make(chan struct{}), make(chan struct{})
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/status" {
			close(asked)
			<-release
		}
		feature.Announce(w.Header())
		ok([]wire.Cluster{})(w, r)
	}))
	t.Cleanup(s.Close)
	c := newClient(t, client.Config{Addrs: []string{s.URL}})
	first := make(chan error, 1)
	go func() { _, err := c.Clusters(t.Context()); first <- err }()
	<-asked // the first call holds the search
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if _, err := c.Clusters(ctx); !errors.Is(err, wire.ErrTimeout) {
		t.Errorf("got %v", err)
	}
	close(release)
	if err := <-first; err != nil {
		t.Error(err)
	}
}

// Another deployment may have taken over an agent's address.
func TestClientSkipsOtherDeployment(t *testing.T) {
	t.Parallel()
	for now, answer := range map[string]http.HandlerFunc{
		"ours": ok([]wire.Cluster{}), "another": ok([]wire.Cluster{}), "": page(http.StatusNotFound, "no agent"),
	} {
		first, second := newFakeAgent(t, ok([]wire.Cluster{})), newFakeAgent(t, answer)
		first.status.Deployment, second.status.Deployment = "ours", now
		second.status.Node = "node2"
		first.status.Members = []wire.Member{
			{Name: "node1", Address: strings.TrimPrefix(first.URL, "http://"), Alive: true},
			{Name: "node2", Address: strings.TrimPrefix(second.URL, "http://"), Alive: true},
		}
		cfg := client.Config{RetryFor: time.Second}
		if now == "ours" {
			cfg.RetryFor = time.Minute
		}
		c := newClient(t, cfg, first)
		if _, err := c.Clusters(t.Context()); err != nil {
			t.Fatal(err)
		}
		first.Close()
		_, err := c.Clusters(t.Context())
		if now == "ours" && err != nil {
			t.Errorf("the other agent of the deployment does not answer: %v", err)
		}
		if now != "ours" && !errors.Is(err, wire.ErrUnavailable) || now == "another" && len(second.got()) > 0 {
			t.Errorf("%q was asked %v: %v", now, second.got(), err)
		}
	}
}

// refusePlaintext answers as an agent with TLS answers a request without it.
func refusePlaintext(w http.ResponseWriter, _ *http.Request) {
	w.WriteHeader(http.StatusBadRequest)
	io.WriteString(w, `{"success":false,"code":"invalid_argument","field":"addr","message":"this agent speaks TLS"}`)
}

func TestClientWaitsForTheAgentThatItHasFound(t *testing.T) {
	t.Parallel()
	for name, other := range map[string]http.HandlerFunc{"a port with TLS": refusePlaintext, "another server": http.NotFound} {
		own := newFakeAgent(t, ok([]wire.Cluster{}))
		var found atomic.Bool
		second := proctest.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if found.Load() {
				other(w, r)
			} else {
				drop(w, r) // or a stall could make it the first choice
			}
		}))
		c := newClient(t, client.Config{Addrs: []string{own.URL, second.URL}, RetryFor: -1})
		testkit.Until(t, "the client finds its agent", func() error {
			_, err := c.Clusters(t.Context())
			return err
		})

		found.Store(true)
		own.Close()
		if _, err := c.Clusters(t.Context()); !errors.Is(err, wire.ErrUnavailable) {
			t.Errorf("beside %s: got %v, want ErrUnavailable", name, err)
		}
	}
}

func TestClientFailsOverToAProxyWithoutReadyz(t *testing.T) {
	t.Parallel()
	own, behindProxy := newFakeAgent(t, ok([]wire.Cluster{})), newFakeAgent(t, ok([]wire.Cluster{}))
	var found atomic.Bool
	behindProxy.unready = func(w http.ResponseWriter, r *http.Request) {
		if found.Load() {
			http.NotFound(w, r)
		} else {
			drop(w, r) // or a stall could make it the first choice
		}
	}

	c := newClient(t, client.Config{Addrs: []string{own.URL, behindProxy.URL}, RetryFor: -1})
	list := func() error {
		_, err := c.Clusters(t.Context())
		return err
	}
	testkit.Until(t, "the client finds its agent", list)

	found.Store(true)
	own.Close()
	testkit.Until(t, "the client uses the proxy", list)
}

func TestStartingAgentIsPreferredToAPortWithTLS(t *testing.T) {
	t.Parallel()
	own := newFakeAgent(t, ok([]wire.Cluster{}))
	own.unready = refuse(wire.CodeNoLeader, 0)
	c := newClient(t, client.Config{Addrs: []string{proctest.Serve(t, http.HandlerFunc(refusePlaintext)).URL}}, own)

	if _, err := c.Clusters(t.Context()); err != nil {
		t.Errorf("got %v, want the answer of the starting agent", err)
	}
}

func TestPortWithTLSIsReportedIfNoAgentWasFound(t *testing.T) {
	t.Parallel()
	c := newClient(t, client.Config{Addrs: []string{deadAddr(t), proctest.Serve(t, http.HandlerFunc(refusePlaintext)).URL}})

	if _, err := c.Clusters(t.Context()); !errors.Is(err, wire.ErrInvalidArgument) || !strings.Contains(err.Error(), "speaks TLS") {
		t.Errorf("got %v, want the agent's refusal", err)
	}
}
