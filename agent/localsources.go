package agent

import (
	"sync"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/cluster"
	"github.com/framedb/framedb/internal/feature"
	"github.com/framedb/framedb/internal/frames/clusterpool"
	"github.com/framedb/framedb/internal/frames/metadata"
	"github.com/framedb/framedb/raftstore/state"
)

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
	agents := feature.Agents{Members: memberLevels(gossip.Members())}
	o.found = len(agents.Below(feature.Video, feature.Running)) > 0
	return o.found
}

func (l localSources) Node() wire.NodeName { return l.agent.node }

func (l localSources) Keeps(name wire.ClusterName, source wire.SourceID) bool {
	if !isLocalOn(l.agent.store.View(), l.agent.node, name, source) {
		return false
	}
	gossip := l.agent.peers.known()
	return gossip != nil && !l.older.exist(gossip)
}

// isLocalOn reports whether a source that writes to a cluster is local on a node. It also checks
// the cluster, because a concurrent change can get past the API's checks.
func isLocalOn(view *state.View, on wire.NodeName, name wire.ClusterName, source wire.SourceID) bool {
	c, found := view.Cluster(name)
	if !found {
		return false
	}
	m, mapped := view.Mapping(source, c.NodeTag)
	if !mapped || m.Cluster != name || !metadata.IsLocal(m.Metadata) {
		return false
	}
	node, registered := view.Node(on)
	return registered && node.Carries(c.NodeTag) && metadata.CheckLocal(source, name, &c.ClusterSpec) == nil
}

func (l localSources) Cluster(name wire.ClusterName) (*frames.Cluster, error) {
	return l.pool.Get(l.agent.store.View(), name)
}

// Spilled counts a frame that found no room in shared memory.
func (l localSources) Spilled(source wire.SourceID, bytes int64) {
	l.agent.pixels.spilled.add(source, bytes, time.Now())
}

// offerFrame is httpapi.Config.Offer.
func (a *agent) offerFrame(name wire.ClusterName, frame []frames.Pair, format string) ([]frames.Pair, func(mark int64)) {
	offered := a.frames.Offer(name, frame, format)
	return offered.Pairs, offered.Commit
}
