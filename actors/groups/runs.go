package groups

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/framedb/framedb/actors/groups/internal/plan"
	"github.com/framedb/framedb/actors/groups/internal/timing"
	"github.com/framedb/framedb/actors/internal/job"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/clusterpool"
	"github.com/framedb/framedb/internal/groupstore"
)

// drainInterval is how often a consumer asks whether its group has finished a run that is over.
const drainInterval = 100 * time.Millisecond

// followRuns learns the ends of runs. It polls while a run is open, because no message tells
// that Redis has lost a run.
func (c *Consumer) followRuns() {
	var poll <-chan time.Time
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-c.ends.due:
		case <-poll:
			poll = nil
		}
		failed := false
		for to, origins := range c.ends.takeChanged(poll == nil) {
			failed = c.pollRuns(to, origins) != nil || failed
		}
		if c.ends.hasPhase(groupstore.RunDraining) && !failed {
			poll = time.After(drainInterval)
		} else if poll == nil && (failed || c.ends.hasPhase(groupstore.RunRunning)) {
			poll = time.After(timing.PollInterval)
		}
	}
}

// pollRuns asks a cluster about the runs of origins. After an error, followRuns asks again.
func (c *Consumer) pollRuns(to *frames.Cluster, origins map[wire.SourceID]bool) error {
	c.ends.polling.Lock()
	defer c.ends.polling.Unlock()
	runs, err := c.queryRuns(to, origins)
	if err != nil {
		c.ends.markChanged(to, slices.Collect(maps.Keys(origins))...)
		return err
	}
	v, reading := c.hub.cfg.View(), c.readSet.Load().targets
	reads := func(source wire.SourceID) bool {
		t, isHere := reading[source], func(m *wire.Mapping) bool { return m.Cluster == to.Name() }
		return plan.Selects(v, c.spec.Sources, source) && (t == nil || isHere(t.Mapping) || !slices.ContainsFunc(v.MappingsOf(source), isHere))
	}
	if c.ends.update(to, origins, runs, reads) {
		job.Signal(c.ready)
	}
	return nil
}

// queryRuns returns no runs for a cluster that was removed.
func (c *Consumer) queryRuns(to *frames.Cluster, origins map[wire.SourceID]bool) ([]groupstore.WitnessedRun, error) {
	v := c.hub.cfg.View()
	if !isOpen(v, to.Name()) {
		return nil, nil
	}
	if now, err := c.hub.cfg.Path(v, to.Name()); now != to || err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(c.ctx, c.hub.clusterTimeout)
	defer cancel()
	if origins[""] {
		return clusterpool.Groups(to).WitnessRuns(ctx, c.self)
	}
	return clusterpool.Groups(to).WitnessRuns(ctx, c.self, slices.Collect(maps.Keys(origins))...)
}

// addEnds adds the ends of runs to an answer. To save time, it sets AllEnded beside frames only if
// there are new ends.
func (c *Consumer) addEnds(all *Frames) {
	if all.Ended = c.ends.send(); len(all.List) > 0 && len(all.Ended) == 0 {
		return
	}
	ended, certain := c.ends.allEnded(c.spec.Sources, c.readSet.Load().targets)
	if !certain {
		for _, m := range c.all() {
			c.pollRuns(m.cluster, map[wire.SourceID]bool{"": true}) // a cluster that is down has delivered nothing lately
		}
		job.Signal(c.ends.due)
		ended, _ = c.ends.allEnded(c.spec.Sources, c.readSet.Load().targets)
	}
	if all.AllEnded = ended; ended {
		c.ends.complete()
	}
}

// passEnds tells a cluster which ends the program has passed.
func (c *Consumer) passEnds(ctx context.Context, m *membership) error {
	for {
		end, found := c.ends.nextPassed(m.cluster)
		if !found {
			return nil
		}
		if err := clusterpool.Groups(m.cluster).PassEnd(ctx, c.self, end); err != nil {
			c.ends.markChanged(m.cluster, "") // the answer shows what Redis lacks
			job.Signal(c.ends.due)
			return err
		}
	}
}
