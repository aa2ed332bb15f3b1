package groups

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// census compares the sources and groups in a cluster with the mappings. It sets each
// source's history length, removes the state of unmapped sources, updates the metrics and
// logs failed frames.
type census struct {
	cluster *frames.Cluster
	log     *slog.Logger
	metrics *groupMetrics

	taken   time.Time
	sources Sources                     // as of the last census
	strays  map[wire.SourceID]time.Time // sources in Redis without a mapping, and since when
	logged  int64                       // AtMS of the last event in the log
}

// strayFor is how long a source stays in Redis without a mapping: other agents may learn of
// a new mapping before this one does.
const strayFor = 8 * time.Second

func (c *census) take(ctx context.Context, sources Sources) error {
	states, err := c.cluster.SourceStates(ctx)
	if err != nil {
		return err
	}
	groups, err := c.groups(ctx)
	if err != nil {
		return err
	}
	c.metrics.set(groups, states)
	strays := map[wire.SourceID]time.Time{}
	isGone := func(source wire.SourceID) bool {
		if sources.has(source) {
			return false
		}
		if strays[source] = c.strays[source]; strays[source].IsZero() {
			strays[source] = time.Now()
		}
		return time.Since(strays[source]) >= strayFor
	}
	if err := c.setHistories(ctx, sources, states, isGone); err != nil {
		return err
	}
	for name, g := range groups {
		for _, s := range g.Sources {
			if isGone(s.Source) && err == nil {
				err = c.cluster.RetireSource(ctx, name, s.Source)
			}
		}
	}
	c.taken, c.sources, c.strays = time.Now(), sources, strays
	return errors.Join(err, c.logFailures(ctx))
}

func (c *census) groups(ctx context.Context) (map[wire.GroupName]frames.GroupState, error) {
	ends, err := c.cluster.Groups(ctx)
	groups := map[wire.GroupName]frames.GroupState{}
	for _, g := range ends {
		if groups[g.Group], err = c.cluster.GroupState(ctx, g.Group); err != nil {
			break
		}
	}
	return groups, err
}

func (c *census) setHistories(ctx context.Context, sources Sources, states []frames.SourceState, isGone func(wire.SourceID) bool) error {
	has := map[wire.SourceID]int{}
	for _, s := range states {
		has[s.Source] = s.History
		if isGone(s.Source) || c.sources.has(s.Source) && !sources.has(s.Source) {
			if err := c.cluster.ForgetSource(ctx, s.Source); err != nil {
				return err
			}
		}
	}
	for id, s := range sources {
		if s.history != has[id] {
			if err := c.cluster.SetHistory(ctx, id, s.history); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *census) logFailures(ctx context.Context) error {
	events, err := c.cluster.GroupEvents(ctx)
	since := c.logged
	for _, e := range events {
		if e.AtMS > since && e.Kind == wire.FrameFailed {
			c.log.Warn("a frame failed after three deliveries", "group", e.Group, "frame", e.Frame)
			c.logged = e.AtMS
		}
	}
	return err
}
