package agent

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/cluster"
	"github.com/framedb/framedb/internal/clusterpool"
	"github.com/framedb/framedb/internal/metadata"
)

// fetchWithin bounds the transfer of a local source's frame from another agent.
const fetchWithin = 10 * time.Second

// localSources implements framecache.LocalSources.
type localSources struct {
	agent *agent
	pool  *clusterpool.Pool
	older *olderAgents
}

// olderAgents tells whether a live agent lacks local sources. Its consumers would lose their
// frames, and it accepts such a mapping without a check.
type olderAgents struct {
	mu      sync.Mutex
	changed <-chan struct{} // closed when found is outdated
	found   bool
}

// memberList is the part of gossip that olderAgents follows.
type memberList interface {
	Changed() <-chan struct{}
	Members() []cluster.Member
}

// exist is called for each frame, so it reads the members only after a change.
func (o *olderAgents) exist(gossip memberList) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.changed != nil {
		select {
		case <-o.changed:
		default:
			return o.found
		}
	}
	o.changed = gossip.Changed()
	o.found = slices.ContainsFunc(gossip.Members(), func(m cluster.Member) bool { return m.Alive && m.Meta.Fields < fieldsVideo })
	return o.found
}

func (l localSources) Node() wire.NodeName { return l.agent.node }

// Keeps also checks the cluster, because a concurrent change can get past the API's checks.
func (l localSources) Keeps(name wire.ClusterName, source wire.SourceID) bool {
	view := l.agent.store.View()
	c, found := view.Cluster(name)
	if !found {
		return false
	}
	m, mapped := view.Mapping(source, c.NodeTag)
	if !mapped || m.Cluster != name || !metadata.IsLocal(m.Metadata) {
		return false
	}
	if gossip := l.agent.peers.known(); gossip == nil || l.older.exist(gossip) {
		return false
	}
	node, registered := view.Node(l.agent.node)
	return registered && slices.Contains(node.Tags, c.NodeTag) && metadata.CheckLocal(source, name, &c.ClusterSpec) == nil
}

func (l localSources) Cluster(name wire.ClusterName) (*frames.Cluster, error) {
	return l.pool.Get(l.agent.store.View(), name)
}

// localReader reads the frames of local sources from the agent that keeps them.
type localReader struct {
	agent  *agent
	others *http.Client
}

func (a *agent) newLocalReader() localReader {
	network := a.network()
	return localReader{a, &http.Client{
		Timeout: fetchWithin,
		Transport: &http.Transport{IdleConnTimeout: time.Minute, MaxIdleConnsPerHost: 8, DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			return network.Dial(ctx, addr)
		}},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }, // the token must not leak
	}}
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
	node, registered := r.agent.store.View().Node(holder)
	if !registered || slices.ContainsFunc(r.agent.gossip.Members(), func(m cluster.Member) bool { return m.Name == holder && !m.Alive }) {
		return nil, nil, gone()
	}
	data, err = r.fetch(ctx, node, id, key)
	switch known := slices.ContainsFunc(r.agent.gossip.Members(), func(m cluster.Member) bool { return m.Name == holder }); {
	case err == nil:
		return data, func() {}, nil
	case wire.CodeOf(err) == wire.CodeNotFound, !known && ctx.Err() == nil:
		return nil, nil, gone()
	}
	return nil, nil, wire.Errorf(wire.CodeUnavailable, "%.300s belongs to a local source, and the agent of node %q does not give it: %v", key, holder, err)
}

func (r localReader) fetch(ctx context.Context, node *wire.Node, id, key string) ([]byte, error) {
	frame, _, _ := wire.ParseDataKey(key)
	address := "http://" + node.Address + "/v1/frames/" + url.PathEscape(string(frame.Source())) + "/" + url.PathEscape(key) + "?local=" + url.QueryEscape(id)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set(wire.HeaderDeployment, r.agent.store.Deployment())
	r.agent.tokens.Authorize(req)
	res, err := r.others.Do(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	if res.StatusCode == http.StatusOK && res.ContentLength >= 0 && res.ContentLength <= wire.MaxFrame {
		data := make([]byte, res.ContentLength)
		_, err := io.ReadFull(res.Body, data)
		return data, err
	}
	var failure wire.Failure
	if json.NewDecoder(io.LimitReader(res.Body, 64<<10)).Decode(&failure) != nil || failure.Code == "" {
		return nil, wire.Errorf(wire.CodeUnavailable, "status %d", res.StatusCode)
	}
	return nil, &failure.Error
}

// offerFrame is httpapi.Config.Offer.
func (a *agent) offerFrame(name wire.ClusterName, frame []frames.Pair, format string) ([]frames.Pair, func(mark int64)) {
	offered := a.frames.Offer(name, frame, format)
	return offered.Pairs, offered.Commit
}
