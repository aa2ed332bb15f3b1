package agent

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/feature"
	"github.com/framedb/framedb/internal/lib/peerauth"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
	"github.com/framedb/framedb/raftstore"
	"github.com/framedb/framedb/raftstore/state"
)

// serveAt serves a handler on a listener until the test ends, and returns the address.
func serveAt(t *testing.T, listen func(addr string) (net.Listener, error), handler http.Handler) string {
	t.Helper()
	l, err := listen("127.0.0.1:0")
	agenttest.Must(t, err)

	server := &http.Server{Handler: handler, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)}
	go server.Serve(l)
	t.Cleanup(func() { server.Close() })
	return l.Addr().String()
}

func listenPlain(addr string) (net.Listener, error) { return net.Listen("tcp", addr) }

// olderAPI answers as an agent of format 13 does. Without a deployment, it takes requests for any.
func olderAPI(deployment string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if intended := r.Header.Get(wire.HeaderDeployment); deployment != "" && intended != "" && intended != deployment {
			w.WriteHeader(wire.CodeWrongDeployment.HTTPStatus())
		}
	}
}

func TestOldAgentsAreFoundByTheirAPIOrTheirRaftPort(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	secret, err := peerauth.ParseSecret(agenttest.Secret)
	agenttest.Must(t, err)
	a := newLeader(t)
	a.raftNetwork, err = peerauth.NewNetwork(secret)
	agenttest.Must(t, err)

	var waiting waitingPage
	waiting.explain(a, nil)
	a.cfg.Listen = serveAt(t, listenPlain, &waiting)

	withTLS := httptest.NewUnstartedServer(olderAPI("ours"))
	withTLS.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	withTLS.StartTLS()
	defer withTLS.Close()

	silent, err := listenPlain("127.0.0.1:0")
	agenttest.Must(t, err)
	defer silent.Close()

	closed := net.JoinHostPort(proctest.Loopback(), "5000")
	oldRaft := serveAt(t, listenPlain, http.NotFoundHandler())
	nodes := map[wire.NodeName]struct{ api, raft string }{
		"old":             {serveAt(t, listenPlain, olderAPI("ours")), closed},
		"old-firewall":    {closed, oldRaft},
		"old-frozen":      {closed, silent.Addr().String()},
		"old-on-loopback": {a.cfg.Listen, oldRaft},
		"old-with-tls":    {withTLS.Listener.Addr().String(), oldRaft},

		a.node:             {serveAt(t, listenPlain, olderAPI("ours")), oldRaft},
		"down":             {closed, closed},
		"down-not-in-raft": {closed, ""},
		"new-other-secret": {serveAt(t, listenPlain, &waiting), oldRaft},
		"new-firewall":     {closed, serveAt(t, a.raftNetwork.Listen, http.NotFoundHandler())},
		"other-deployment": {serveAt(t, listenPlain, olderAPI("theirs")), oldRaft},
		"other-program":    {serveAt(t, listenPlain, http.NotFoundHandler()), oldRaft},
	}

	stored := raftstore.Stored{Deployment: "ours", RaftAddrs: map[wire.NodeName]string{}}
	for name, addrs := range nodes {
		_, err := a.store.Propose(t.Context(), "", state.RegisterNode{Node: wire.Node{Name: name, Address: addrs.api}})
		agenttest.Must(t, err)
		stored.RaftAddrs[name] = addrs.raft
	}
	stored.View = a.store.View()

	// A busy machine can miss the time limit of a question, and the agent asks again too.
	want := []string{"old", "old-firewall", "old-frozen", "old-on-loopback", "old-with-tls"}
	testkit.Eventually(t, func() error {
		if got := findOldAgents(t.Context(), a, stored); !slices.Equal(got, want) {
			return fmt.Errorf("got %v, want %v", got, want)
		}
		return nil
	})
}

// newAgentBeside returns an agent that has not started. Its log has the node n2, whose API is at an address.
func newAgentBeside(t *testing.T, api string) *agent {
	t.Helper()
	dir, err := datadir.Open(proctest.TempDir(t))
	agenttest.Must(t, err)
	t.Cleanup(func() { dir.Close(false) })

	store, err := raftstore.Open(raftstore.Config{Node: "n1", Dir: dir.Join(datadir.RaftDir), Label: "framedb", Bind: "127.0.0.1:0", Expect: 1})
	agenttest.Must(t, err)
	testkit.Until(t, "n2 is registered", func() error {
		_, err := store.Propose(t.Context(), "", state.RegisterNode{Node: wire.Node{Name: "n2", Address: api}})
		return err
	})
	agenttest.Must(t, store.Close())

	a := &agent{node: "n1", log: slog.New(slog.DiscardHandler), dir: dir}
	a.cfg.Listen, a.cfg.Socket = "127.0.0.1:0", dir.Join("agent.sock")
	return a
}

func TestOnlyAnAgentWithOlderDataWaitsForOldAgents(t *testing.T) {
	t.Parallel()
	var questions atomic.Int64
	a := newAgentBeside(t, serveAt(t, listenPlain, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { questions.Add(1) })))
	agenttest.Must(t, a.dir.KeepFormat(feature.Format))

	if err := awaitOldAgents(t.Context(), a); err != nil || questions.Load() > 0 {
		t.Errorf("got %v after %d questions, want neither", err, questions.Load())
	}
}

func TestWaitForOldAgentsTellsSystemd(t *testing.T) {
	t.Parallel()
	a := newAgentBeside(t, serveAt(t, listenPlain, olderAPI("")))

	socket := "@framedb-test-" + rand.Text()
	systemd, err := net.ListenPacket("unixgram", socket)
	agenttest.Must(t, err)
	defer systemd.Close()
	config.ExtraOf(&a.cfg).NotifySocket = socket

	ctx, cancel := context.WithCancel(t.Context())
	var waiting sync.WaitGroup
	defer waiting.Wait()
	defer cancel()

	// A busy machine can miss the time limit of the first question.
	waiting.Go(func() {
		for awaitOldAgents(ctx, a) == nil {
		}
	})

	message := make([]byte, 100)
	agenttest.Must(t, systemd.SetDeadline(time.Now().Add(testkit.PollTimeout)))
	if n, _, err := systemd.ReadFrom(message); string(message[:n]) != "READY=1" {
		t.Errorf("got %q and %v, want READY=1", message[:n], err)
	}
}

func TestWaitingPageNamesAFewNodesAndTheRemedyOfItsDriver(t *testing.T) {
	a := &agent{node: "n1", log: slog.New(slog.DiscardHandler)}
	a.cfg.Driver, a.cfg.Namespace = config.KubernetesDriver, "video"

	var page waitingPage
	page.explain(a, strings.Fields("a b c d e f g"))
	response := httptest.NewRecorder()
	page.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/readyz", nil))

	agenttest.Must(t, agenttest.ContainsAll(response.Body.String(), "on a, b, c, d, e and 2 more have", "kubectl -n video delete pods"))
}
