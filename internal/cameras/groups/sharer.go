package groups

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/assign"
	"github.com/framedb/framedb/internal/cameras/groups/timing"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// standInAfter is how long a consumer leaves a source without an owner to the group's first consumer.
	standInAfter = 500 * time.Millisecond
	// shareInterval is the least time between two runs of a sharer.
	shareInterval = 50 * time.Millisecond
	// maxShares bounds the rounds of one run. A later run continues.
	maxShares = 3
)

// sharer assigns the sources of a consumer's group on all its clusters together. [assign.Plan] decides.
// No other lock is taken while mu is held.
type sharer struct {
	consumer *Consumer
	changed  chan struct{} // signals that one of the times has changed

	mu          sync.Mutex
	shareAt     time.Time                 // guarded by mu; zero if nothing is due
	checkAt     time.Time                 // guarded by mu: when to look at suspects
	pausedUntil time.Time                 // guarded by mu
	suspects    map[wire.ClusterName]bool // guarded by mu: clusters that may have sources without an owner
}

func newSharer(c *Consumer) *sharer {
	return &sharer{consumer: c, changed: make(chan struct{}, 1), suspects: map[wire.ClusterName]bool{}}
}

func (s *sharer) ShareIn(delay time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.shareAt = timing.Earliest(s.shareAt, time.Now().Add(delay))
	task.Signal(s.changed)
}

func (s *sharer) Pause(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pausedUntil = time.Now().Add(d)
}

// Suspect has the sources shared if one on a cluster still lacks an owner after standInAfter. The
// first consumer may not name that source, or its agent may be gone.
func (s *sharer) Suspect(name wire.ClusterName) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.suspects[name] = true
	s.checkAt = timing.Earliest(s.checkAt, time.Now().Add(standInAfter))
	task.Signal(s.changed)
}

// timer fires when the next work is due. It is nil if there is none.
func (s *sharer) timer() <-chan time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := timing.Earliest(s.shareAt, s.checkAt)
	if at.IsZero() {
		return nil
	}

	return time.After(max(time.Until(at), time.Until(s.pausedUntil)))
}

// takeWork returns what was asked for, and forgets it.
func (s *sharer) takeWork() (share bool, suspects []wire.ClusterName) {
	s.mu.Lock()
	defer s.mu.Unlock()
	share, suspects = !s.shareAt.IsZero(), slices.Collect(maps.Keys(s.suspects))
	s.shareAt, s.checkAt = time.Time{}, time.Time{}
	clear(s.suspects)

	return share, suspects
}

func (s *sharer) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.changed:
		case <-s.timer():
			s.shareIfDue(ctx)
			retry.Sleep(ctx, shareInterval)
		}
	}
}

// shareIfDue does the work that was asked for at once. Open and Close call it too.
func (s *sharer) shareIfDue(ctx context.Context) {
	share, suspects := s.takeWork()
	if (!share && len(suspects) == 0) || s.consumer.groupPlan("").Spread {
		return
	}
	if !share && !s.lacksOwner(ctx, suspects) {
		return
	}

	// Another agent may assign from another reading at the same time. So only a round that changes
	// nothing shows that the result is right.
	skipped := map[wire.ClusterName]error{}
	settled := false
	for round := 0; round < maxShares && !settled; round++ {
		settled = s.share(ctx, skipped)
	}
	if !settled {
		s.ShareIn(timing.MinMappingInterval)
	} else if len(skipped) > 0 {
		s.ShareIn(timing.Renewal)
	}
}

// lacksOwner reports whether one of the consumer's sources may be without an owner on these clusters.
func (s *sharer) lacksOwner(ctx context.Context, clusters []wire.ClusterName) bool {
	states, failed := s.read(ctx, s.consumer.hub.cfg.View(), clusters)
	for _, group := range states {
		for _, source := range group.Sources {
			if source.Owner == "" && s.consumer.names(source.Source) {
				return true
			}
		}
	}

	return len(failed) > 0
}

// share makes one round, and reports whether every source had the right owner. It leaves out the
// clusters in skipped, and adds those that fail.
func (s *sharer) share(ctx context.Context, skipped map[wire.ClusterName]error) bool {
	c := s.consumer
	v := c.hub.cfg.View()
	all := s.clusters(v)
	asked := slices.DeleteFunc(slices.Clone(all), func(name wire.ClusterName) bool { return skipped[name] != nil })
	states, failed := s.read(ctx, v, asked)
	maps.Copy(skipped, failed)

	changes := assign.Plan(assign.Describe(v, c.hub.cfg.Node, all, states))
	failed = c.hub.forEachCluster(ctx, v, slices.Collect(maps.Keys(changes)), func(ctx context.Context, to *frames.Cluster) error {
		_, err := clusterpool.Groups(to).AssignSources(ctx, c.self.Group, states[to.Name()].Generation, changes[to.Name()])
		return err
	})
	maps.Copy(skipped, failed)

	return len(changes) == 0
}

// clusters returns those of the consumer, and those on which others of its group may have a share.
func (s *sharer) clusters(v *state.View) (names []wire.ClusterName) {
	c := s.consumer
	for _, to := range c.joinedClusters() {
		names = append(names, to.Name())
	}
	if record := recordOf(v, &c.spec); record != nil {
		for _, name := range record.Clusters {
			if cluster, found := v.Cluster(name); found && cluster.Status.Phase == wire.PhaseReady {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)

	return slices.Compact(names)
}

// read returns the group's consumers and owners on each cluster. A cluster that is known to be down
// is neither read nor reported: its membership has the sources shared when it recovers.
func (s *sharer) read(ctx context.Context, v *state.View, clusters []wire.ClusterName) (map[wire.ClusterName]groupstore.GroupState, map[wire.ClusterName]error) {
	c := s.consumer
	states := map[wire.ClusterName]groupstore.GroupState{}
	var mu sync.Mutex
	failed := c.hub.forEachCluster(ctx, v, clusters, func(ctx context.Context, to *frames.Cluster) error {
		if c.skipReason(to.Name()) != nil {
			return nil
		}
		group, err := clusterpool.Groups(to).GroupOwners(ctx, c.self.Group)
		if err != nil {
			return err
		}

		mu.Lock()
		defer mu.Unlock()
		states[to.Name()] = group
		return nil
	})

	return states, failed
}
