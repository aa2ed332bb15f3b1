package groups

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/framedb/framedb/actors/internal/job"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/retry"
)

// finishWithin is how long an unacknowledged frame on a source's former cluster holds back
// the frames on its new cluster. The wait is limited because some programs acknowledge a
// frame only after they have received the next one.
const finishWithin = 5 * time.Second

// PrepareMove copies the groups of a source to the cluster that it is about to move to, so
// that they miss no frame. An unreachable cluster does not prevent the move: consumers
// then recreate their groups.
//
// Errors: ErrConflict (the cluster evicts frames, or has one of the groups with other settings).
func (h *Hub) PrepareMove(ctx context.Context, source wire.SourceID, tag wire.NodeTag, name wire.ClusterName) error {
	v := h.cfg.View()
	m, mapped := v.Mapping(source, tag)
	target, exists := v.Cluster(name)
	if !mapped || !exists || target.NodeTag != tag || m.Cluster == name || !wire.HasGroups(m.Metadata) {
		return nil
	}
	if err := target.CheckGroups(); err != nil {
		return wire.InField("cluster", err)
	}
	ctx, cancel := context.WithTimeout(ctx, h.patience)
	defer cancel()
	from, err1 := h.cfg.Path(v, m.Cluster)
	to, err2 := h.cfg.Path(v, name)
	err := errors.Join(err1, err2)
	if err == nil {
		if err = from.CopyGroups(ctx, source, to); errors.Is(err, wire.ErrConflict) {
			return wire.InField("cluster", wire.Errorf(wire.CodeConflict, "a consumer group of %s has other settings on cluster %s: %v", source, name, err))
		}
	}
	if err != nil {
		h.cfg.Logger.Warn("a source moves without its consumer groups; they start again when a consumer is connected", "source", source, "err", err)
	}
	return nil
}

// followMoves starts the deliveries of sources that moved, once their former clusters are drained.
func (c *Consumer) followMoves() {
	for {
		select {
		case <-c.moving:
		case <-c.ctx.Done():
			return
		}
		for c.finishMoves() && retry.Sleep(c.ctx, settleFor) {
		}
	}
}

// backlog is a group's unfinished frames of one source on one cluster.
type backlog struct {
	frames.GroupSource
	on     *frames.Cluster
	mapped bool // the source writes to this cluster
}

// precedes reports whether b has frames that must finish before the frames of other are
// delivered.
func (b backlog) precedes(other backlog) bool {
	return b.Moved.Before(other.Moved) && (b.Waiting > 0 || b.Pending > 0 && time.Since(b.PendingSince) < finishWithin)
}

// finishMoves adds seats on the former clusters that still hold frames of moved sources.
// It resumes delivery for each source that has no such frames left. It reports whether any
// source is still held back.
func (c *Consumer) finishMoves() (more bool) {
	for source, list := range c.backlogs() {
		for _, b := range list {
			if !b.mapped && b.Waiting+b.Pending > 0 {
				c.visit(b.on.Name())
			}
			if b.Moved.IsZero() || !b.mapped && b.Waiting == 0 { // not held back, or the move is only prepared
				continue
			}
			behind := false
			for _, other := range list {
				behind = behind || other.precedes(b)
			}
			more = behind || b.on.SourceArrived(c.ctx, c.me.Group, source) != nil || more
		}
	}
	return more
}

// visit takes a seat on a cluster, even if none of the consumer's sources is mapped to it.
func (c *Consumer) visit(name wire.ClusterName) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.seats[name] == nil && c.addSeatLocked(c.hub.cfg.View(), name) == nil {
		signal(c.seats[name].changed)
	}
}

// backlogs returns the group's backlogs by source. It queries all clusters on the node
// tags of the consumer's sources, and omits clusters that do not answer.
func (c *Consumer) backlogs() map[wire.SourceID][]backlog {
	ctx, cancel := context.WithTimeout(c.ctx, c.hub.patience)
	defer cancel()
	v, tags, used := c.hub.cfg.View(), c.sourceTags(), map[wire.NodeTag]bool{}
	mapped := map[wire.SourceID]wire.ClusterName{}
	for source, tag := range tags {
		if m, ok := v.Mapping(source, tag); ok {
			used[tag], mapped[source] = true, m.Cluster
		}
	}
	all := map[wire.SourceID][]backlog{}
	var mu sync.Mutex
	var asking job.Group
	for tag := range used {
		for _, cluster := range v.ClustersOnTag(tag) {
			to, err := c.hub.cfg.Path(v, cluster.Name)
			if err != nil {
				continue
			}
			asking.Go(func() {
				state, _ := to.GroupState(ctx, c.me.Group)
				mu.Lock()
				defer mu.Unlock()
				for _, s := range state.Sources {
					if tags[s.Source] == tag {
						all[s.Source] = append(all[s.Source], backlog{s, to, mapped[s.Source] == cluster.Name})
					}
				}
			})
		}
	}
	asking.Wait()
	return all
}
