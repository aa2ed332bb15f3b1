package groups

import (
	"context"
	"encoding/json"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/assign"
	"github.com/framedb/framedb/internal/cameras/groups/membership"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// host is a Consumer as its memberships see it. It keeps these methods out of the Consumer's public ones.
type host struct{ c *Consumer }

var _ membership.Host = host{}

func (h host) Names(source wire.SourceID) bool                    { return h.c.names(source) }
func (h host) Plan(cluster wire.ClusterName) groupstore.GroupPlan { return h.c.groupPlan(cluster) }
func (h host) Index() uint64                                      { return h.c.readSet.Load().index }
func (h host) IsOpen() bool                                       { return h.c.isOpen() }
func (h host) HasPassed(to *frames.Cluster) bool                  { return h.c.witness.hasPassed(to) }
func (h host) SourcesHeld()                                       { h.c.moves.wake() }

func (h host) ReportPassed(ctx context.Context, to *frames.Cluster) error {
	return h.c.witness.reportPassed(ctx, to)
}

func (h host) Description() []byte {
	c := h.c
	info, _ := json.Marshal(assign.Description{ // cannot fail
		Selection: c.readSet.Load().named, Node: c.hub.cfg.Node, NodeTag: c.spec.NodeTag, Client: c.spec.Client,
		PinnedBytes: c.reader.PinnedBytes(), Session: c.self.Session, OpenedUS: c.began.UnixMicro(), Idle: c.idle.declared.Load(),
	})

	return info
}

func (h host) IsRecorded() bool {
	return covers(h.c.readSet.Load().record, &h.c.spec)
}

func (h host) Superseded() {
	h.c.superseded.Store(true)
	h.c.stop() // closes the connection
}

func (h host) RemoveIf(m *membership.Membership, isDone func() bool) bool {
	h.c.mu.Lock()
	defer h.c.mu.Unlock()

	return h.c.memberships.RemoveIf(m, isDone)
}
