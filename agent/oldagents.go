package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/feature"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/raftstore"
)

const (
	// oldAgentPause separates two rounds of questions to the other nodes.
	oldAgentPause = 500 * time.Millisecond
	// oldAgentTimeout limits one question.
	oldAgentTimeout = 2 * time.Second
	// oldAgentProbes is how many nodes are asked at once.
	oldAgentProbes = 128
	// oldAgentsNamed is how many nodes a message names.
	oldAgentsNamed = 5
)

// awaitOldAgents keeps an agent with data of an earlier format from starting while another node
// still runs an earlier version. The two cannot gossip, so each would take the other for dead, and
// take over its work. Nothing is stored before this step ends, so the agent can still be rolled back.
func awaitOldAgents(ctx context.Context, a *agent) error {
	if a.dir.Format() >= feature.Format {
		return nil
	}

	stored, err := raftstore.ReadStored(a.dir.Join(datadir.RaftDir))
	switch {
	case errors.Is(err, wire.ErrNotFound):
		return nil
	case err != nil:
		return explainPersonalLog(a, err)
	}

	old := findOldAgents(ctx, a, stored)
	if len(old) == 0 {
		return nil
	}

	var page waitingPage
	page.explain(a, old)
	stop, err := page.serve(a)
	if err != nil {
		return err
	}
	defer stop()

	// Installing the package waits for this, and the operator must get on to the next server.
	if err := notifySystemd(ctx, a); err != nil {
		return err
	}

	for retry.Sleep(ctx, oldAgentPause) {
		if old = findOldAgents(ctx, a, stored); len(old) == 0 {
			break
		}
		page.explain(a, old)
	}
	return ctx.Err()
}

// findOldAgents returns the other registered nodes that may run an earlier version, sorted by name.
func findOldAgents(ctx context.Context, a *agent, stored raftstore.Stored) (old []string) {
	nodes := stored.View.Nodes()
	isOld := make([]bool, len(nodes))

	var probes errgroup.Group
	probes.SetLimit(oldAgentProbes)
	for i, node := range nodes {
		probes.Go(func() error {
			isOld[i] = node.Name != a.node && mayBeOldAgent(ctx, a, node, stored)
			return nil
		})
	}
	_ = probes.Wait()

	for i, node := range nodes {
		if isOld[i] {
			old = append(old, string(node.Name))
		}
	}
	return old
}

// mayBeOldAgent reports whether a node may run an older agent of the deployment. Its REST API tells,
// unless the agent is frozen, or a firewall or another setting of TLS is in the way. Then its Raft port does.
func mayBeOldAgent(ctx context.Context, a *agent, node *wire.Node, stored raftstore.Stored) bool {
	asking, cancel := context.WithTimeout(ctx, oldAgentTimeout)
	defer cancel()

	// Nodes whose APIs listen only on loopback all have the same address.
	if node.Address != a.reachable(a.cfg.Listen) {
		res, err := getReady(asking, a, node.Address, stored.Deployment)
		if err == nil && res.StatusCode != http.StatusBadRequest { // an agent with TLS refuses plaintext with 400
			return feature.IsOlderAgent(res)
		}
	}

	return listensWithoutSecret(ctx, a, stored.RaftAddrs[node.Name])
}

// listensWithoutSecret reports whether a Raft port takes connections, but does not prove the secret.
// Silence counts too, because a frozen agent will go on.
func listensWithoutSecret(ctx context.Context, a *agent, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, oldAgentTimeout)
	defer cancel()

	conn, err := a.raftNetwork.Dial(ctx, addr)
	if err == nil {
		conn.Close()
		return false
	}

	failure, isOfNetwork := errors.AsType[*net.OpError](err)
	return !isOfNetwork || failure.Op != "dial"
}

// waitingPage is the API of an agent that waits for old ones. It keeps Kubernetes from restarting the
// pod, and the old leader from giving this node's work to another. Each caller gets the reason.
type waitingPage struct {
	reason atomic.Pointer[string]
}

// explain sets the reason, and logs it if it is new.
func (p *waitingPage) explain(a *agent, old []string) {
	names := strings.Join(old[:min(len(old), oldAgentsNamed)], ", ")
	if more := len(old) - oldAgentsNamed; more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}

	remedy := "To end the wait, install this version there too"
	if a.cfg.Driver == config.KubernetesDriver {
		remedy = fmt.Sprintf("Replace all pods at once: kubectl -n %s delete pods -l app=framedb-agent", a.cfg.Namespace)
	}

	reason := fmt.Sprintf("agent %s has data format %d, and waits until the older agents on %s have stopped. %s", a.node, feature.Format, names, remedy)
	if before := p.reason.Swap(&reason); before == nil || *before != reason {
		a.log.Warn("the agent is not ready yet", "reason", reason)
	}
}

// serve answers at the agent's addresses until stop is called, which frees them again.
func (p *waitingPage) serve(a *agent) (stop func(), err error) {
	listeners, err := listenForAPI(a)
	if err != nil {
		return nil, err
	}

	server := &http.Server{Handler: p, ReadHeaderTimeout: oldAgentTimeout}
	var serving errgroup.Group
	for _, l := range listeners {
		serving.Go(func() error { return server.Serve(l) })
	}

	return func() {
		_ = server.Close()
		_ = serving.Wait()
	}, nil
}

func (p *waitingPage) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	feature.Announce(w.Header())
	w.Header().Set("Content-Type", "application/json")

	if r.URL.Path == "/healthz" {
		_ = json.NewEncoder(w).Encode(wire.HealthReport{Status: "ok"})
		return
	}

	refusal := wire.Errorf(wire.CodeUnavailable, "%s", *p.reason.Load())
	refusal.RetryAfter = time.Second
	w.WriteHeader(refusal.Code.HTTPStatus())
	_ = json.NewEncoder(w).Encode(wire.FailureOf(refusal))
}
