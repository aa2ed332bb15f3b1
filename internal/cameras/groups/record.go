package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/records"
	"github.com/framedb/framedb/internal/cameras/groups/timing"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// recordTimeout is how long a new consumer waits for its group to be recorded.
	recordTimeout = time.Second
	// recordRenewInterval is the interval at which consumers renew a record that is on no cluster.
	recordRenewInterval = time.Minute
	// recordTTL is how long such a record lasts: the ten minutes that Redis grants a group,
	// after the last renewal that was due.
	recordTTL = 10*time.Minute + recordRenewInterval
)

// Store is the part of raftstore.Store that the groups use.
type Store records.Store

// overridden applies the settings of a permanent group to a consumer's request. It returns
// a note for each setting that the consumer gave differently.
func overridden(in *wire.Consume, g *state.Group) (notes []string) {
	if g == nil || !g.Permanent {
		return nil
	}
	note := func(given bool, name string, requested, used any) {
		if given && requested != used {
			notes = append(notes, fmt.Sprintf("group %s is permanent and has %s %v, which overrides %v; change it with framedb group update", g.Name, name, used, requested))
		}
	}
	note(in.NamesKeepLast(), "keep_last", in.KeepLast, g.KeepLast)
	note(in.NamesSpread(), "spread", in.Spread, g.Spread)
	note(in.NodeTag != "" && g.NodeTag != "", "node_tag", in.NodeTag, g.NodeTag)
	in.KeepLast, in.Spread = g.KeepLast, g.Spread
	return notes
}

// recordOf returns the record of the consumer's group, or nil.
func recordOf(v *state.View, in *wire.Consume) *state.Group {
	if in.Group == "" || in.Transient {
		return nil
	}
	g, _ := v.Group(in.Group)
	return g
}

// covers reports whether a record has all that the consumer asks for. g may be nil.
func covers(g *state.Group, in *wire.Consume) bool {
	return g != nil && !slices.ContainsFunc(in.Sources, func(s string) bool { return !g.Has(s, cmp.Or(g.NodeTag, in.NodeTag)) })
}

// disagrees reports whether a record that follows Redis has other settings. g may be nil.
func disagrees(g *state.Group, in *wire.Consume) bool {
	return g != nil && !g.Permanent && g.Revised == 0 && (g.KeepLast != max(in.KeepLast, 1) || g.Spread != in.Spread)
}

// record proposes what a consumer asks for. accepted says that Redis has accepted its settings.
func (h *Hub) record(ctx context.Context, in *wire.Consume, accepted bool) error {
	cmd := h.joinCommand(in)
	cmd.Accepted = accepted
	return records.Propose(ctx, h.cfg.Store, cmd)
}

func (h *Hub) joinCommand(in *wire.Consume) state.JoinGroup {
	cmd := state.JoinGroup{Name: in.Group, Sources: in.Sources, NodeTag: in.NodeTag, KeepLast: max(in.KeepLast, 1), Spread: in.Spread, Forward: in.Forward}
	if cmd.Last = in.Last; in.Resumed {
		cmd.Last = 0
	}
	if self, ok := h.cfg.View().Node(h.cfg.Node); ok {
		cmd.Near = slices.DeleteFunc(append(slices.Clone(self.Tags), self.Label), func(t wire.NodeTag) bool { return t == "" })
	}
	return cmd
}

// recordFirst records a new consumer of a named group, so that all of them select the same
// copies. If that is not possible now, or if Redis may yet refuse the consumer's settings,
// it is left to keepRecorded.
func (h *Hub) recordFirst(ctx context.Context, in *wire.Consume) error {
	if g := recordOf(h.cfg.View(), in); in.Group == "" || in.Transient || covers(g, in) || disagrees(g, in) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, h.recordTimeout)
	defer cancel()
	if err := h.record(ctx, in, false); errors.Is(err, wire.ErrTooLarge) {
		return err
	}
	return nil
}

// keepRecorded makes sure that the record of a named group has the consumer's patterns for
// as long as it is connected. isNew says that the record lacked some of them at first.
func (c *Consumer) keepRecorded(isNew bool) {
	pause := retry.NewBackoff(timing.MinMappingInterval, 2*time.Second)
	for accepted, renew := len(c.memberships.List()) > 0, false; c.ctx.Err() == nil; {
		v := c.hub.cfg.View()
		g := recordOf(v, &c.spec)
		isNew = isNew || !covers(g, &c.spec)
		if !covers(g, &c.spec) || accepted && disagrees(g, &c.spec) || renew && len(g.Clusters) == 0 && !g.Permanent {
			if err := c.hub.record(c.ctx, &c.spec, accepted); err != nil {
				c.log.Debug("the group is not recorded yet", "err", err)
				pause.Sleep(c.ctx)
			} else {
				accepted, renew = false, false
			}
			continue
		}
		if pause.Reset(); isNew {
			isNew = !c.reportUnmapped(c.hub.cfg.View())
		}
		waiting, cancel := context.WithTimeout(c.ctx, recordRenewInterval)
		accepted, renew = false, v.Changed(waiting) != nil
		cancel()
	}
}

// ExpireRecords removes the records that are on no cluster and that no consumer renews,
// until ctx ends. Records that are on a cluster end through its Keeper. Only the leader acts.
func (h *Hub) ExpireRecords(ctx context.Context, leads func() bool) {
	for seen := (unchanged{}); retry.Sleep(ctx, recordRenewInterval); {
		seen = h.expireRecords(ctx, seen, time.Now(), leads())
	}
}

// unchanged says since when this agent has seen each version of a record.
type unchanged map[state.RemoveGroup]time.Time

func (h *Hub) expireRecords(ctx context.Context, before unchanged, now time.Time, act bool) unchanged {
	seen := unchanged{}
	for _, g := range h.cfg.View().Groups() {
		if g.Permanent || len(g.Clusters) > 0 {
			continue
		}
		cmd := state.RemoveGroup{Name: g.Name, ModifyIndex: g.ModifyIndex}
		if seen[cmd] = cmp.Or(before[cmd], now); act && now.Sub(seen[cmd]) >= recordTTL {
			if err := records.Propose(ctx, h.cfg.Store, cmd); err != nil {
				h.cfg.Logger.Debug("cannot remove the record of a group; retrying", "group", g.Name, "err", err)
			}
		}
	}
	return seen
}
