package agent

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/cluster"
	"github.com/framedb/framedb/internal/lib/peerauth"
)

const (
	// fetchTimeout bounds the transfer of a local source's frame from another agent, and
	// fetchDialTimeout the connection for it.
	fetchTimeout, fetchDialTimeout = 10 * time.Second, 2 * time.Second
	// outageLimit is how long consumers wait for a live agent that gives no frame.
	outageLimit = 10 * time.Second
	// outageMemory is how long a failure counts if no other attempt follows.
	outageMemory = 10 * time.Minute
)

// localReader reads the frames of local sources from the agent that keeps them.
type localReader struct {
	agent      *agent
	peerClient *http.Client
	outages    *outages
	// hasFailed says for each wire.NodeName whether the latest fetch from that node has failed.
	hasFailed *sync.Map
}

// openLocalReader prepares the reads of local sources from other nodes.
func openLocalReader(_ context.Context, a *agent) error {
	a.local = newLocalReader(a)
	a.lifecycle.started("connections for local sources", func(context.Context) error {
		a.local.peerClient.CloseIdleConnections()
		return nil
	})
	return nil
}

func newLocalReader(a *agent) localReader {
	network := a.network()
	return localReader{a, &http.Client{
		Timeout: fetchTimeout,
		Transport: &peerauth.Transport{Prover: a.prover, Next: &http.Transport{IdleConnTimeout: time.Minute, MaxIdleConnsPerHost: 8, DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, fetchDialTimeout)
			defer cancel()
			return network.Dial(ctx, addr)
		}}},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }, // agents never redirect
	}, &outages{byNode: map[wire.NodeName]readOutage{}}, &sync.Map{}}
}

// read returns the data of a key that a node keeps under a descriptor's ID. It is valid until
// release.
//
// Errors: ErrNotFound (the data is gone for good), ErrUnavailable.
func (r localReader) read(ctx context.Context, holder wire.NodeName, id, key string) (data []byte, release func(), err error) {
	gone := func() error {
		return wire.Errorf(wire.CodeNotFound, "%.300s is gone: it belongs to a local source, and was deleted or lost when the agent of node %.100q ended", key, holder)
	}
	if holder == r.agent.node {
		data, release, found := r.agent.frames.ReadLocal(id, key)
		if !found {
			return nil, nil, gone()
		}
		return data, release, nil
	}

	// A holder whose gossip port is blocked seems dead until the probes of its Raft port have answered.
	// So it counts as gone only once a fetch has failed too, and a dead holder delays only that fetch.
	node, registered := r.agent.store.View().Node(holder)
	hasLeft := slices.ContainsFunc(r.agent.gossip.Members(), func(m cluster.Member) bool { return m.Name == holder && !m.Alive })
	seemsDead := hasLeft && !r.agent.missed.isAlive(holder)
	if hasFailed, _ := r.hasFailed.Load(holder); !registered || (seemsDead && hasFailed == true) {
		return nil, nil, gone()
	}

	data, err = r.fetch(ctx, node, id, key)
	if ctx.Err() == nil { // a reader that has left says nothing about the holder
		r.hasFailed.Store(holder, err != nil && wire.CodeOf(err) != wire.CodeNotFound)
	}
	switch known := slices.ContainsFunc(r.agent.gossip.Members(), func(m cluster.Member) bool { return m.Name == holder }); {
	case err == nil:
		return data, func() {}, nil
	case wire.CodeOf(err) == wire.CodeNotFound, (!known || seemsDead) && ctx.Err() == nil:
		return nil, nil, gone()
	}
	return nil, nil, wire.Errorf(wire.CodeUnavailable, "%.300s belongs to a local source, and the agent of node %q does not give it: %v", key, holder, err)
}

func (r localReader) fetch(ctx context.Context, node *wire.Node, id, key string) ([]byte, error) {
	if node.Address == r.agent.reachable(r.agent.cfg.Listen) { // this agent would answer that the frame is gone
		return nil, wire.Errorf(wire.CodeUnavailable, "it listens on %s, like this agent; set its listen to an address that other nodes reach", node.Address)
	}
	frame, _, _ := wire.ParseDataKey(key)
	address := "http://" + node.Address + "/v1/frames/" + url.PathEscape(string(frame.Source())) + "/" + url.PathEscape(key) + "?local=" + url.QueryEscape(id)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set(wire.HeaderDeployment, r.agent.store.Deployment())
	res, err := r.peerClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	if res.StatusCode == http.StatusOK && res.ContentLength >= 0 && res.ContentLength <= wire.MaxFrame {
		data := make([]byte, res.ContentLength)
		n, err := io.ReadFull(res.Body, data)
		r.agent.pixels.Fetched.Add(frame.Source(), int64(n), time.Now())
		return data, err
	}
	var failure wire.Failure
	if json.NewDecoder(io.LimitReader(res.Body, 64<<10)).Decode(&failure) != nil || failure.Code == "" {
		return nil, wire.Errorf(wire.CodeUnavailable, "status %d", res.StatusCode)
	}
	return nil, &failure.Error
}

// readForConsumer is like read, but the data counts as gone during a long outage of its node.
// Otherwise one frame would hold up all sources of its consumer.
func (r localReader) readForConsumer(ctx context.Context, holder wire.NodeName, id, key string) (data []byte, release func(), err error) {
	start := time.Now()
	if r.outages.skips(holder, start) {
		return nil, nil, wire.ErrNotFound
	}
	data, release, err = r.read(ctx, holder, id, key)
	if ctx.Err() != nil {
		return data, release, err
	}
	long, isNew := r.outages.note(holder, errors.Is(err, wire.ErrUnavailable), start, time.Now())
	if isNew {
		r.agent.log.Warn("consumers lose the frames of another node's local sources; make its REST API reachable from this node", "holder", holder, "err", err)
	}
	if long {
		return nil, nil, wire.ErrNotFound
	}
	return data, release, err
}

// outages records which nodes fail to give frames. It is safe for concurrent use.
type outages struct {
	mu     sync.Mutex
	byNode map[wire.NodeName]readOutage // guarded by mu
}

type readOutage struct {
	since time.Time
	long  bool      // it has exceeded outageLimit
	next  time.Time // of the next attempt, once it is long
}

func (o *outages) skips(node wire.NodeName, now time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.byNode[node].long && now.Before(o.byNode[node].next)
}

// note records an attempt. It reports whether the node's outage is long, and whether this attempt
// has made it so. Attempts then take up at most a fifth of the time.
func (o *outages) note(node wire.NodeName, failed bool, start, end time.Time) (long, isNew bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !failed {
		delete(o.byNode, node)
		return false, false
	}
	before := o.byNode[node]
	if start.Sub(before.next) > outageMemory {
		before = readOutage{since: start}
	}
	long = end.Sub(before.since) >= outageLimit
	o.byNode[node] = readOutage{before.since, long, end.Add(4 * end.Sub(start))}
	return long, long && !before.long
}
