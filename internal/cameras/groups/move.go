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
	"github.com/framedb/framedb/internal/cameras/groups/plan"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// orderAfter is the least interval between two checks of the order.
	orderAfter = 10 * time.Millisecond
	// orderInterval is their interval while frames wait for those on another cluster.
	orderInterval = 100 * time.Millisecond
)

// moves keeps a consumer's frames in order while their sources move between clusters. It holds a
// source back on its new cluster until the former one is drained. [sequence] decides, and moves
// reads the clusters and carries out the steps.
//
// Only run calls Redis. The memberships call wake and notified, which never block, so a listener's
// callback may call them. No other lock is taken while mu is held.
type moves struct {
	hub      *Hub
	spec     *wire.Consume // never modified
	group    wire.GroupName
	consumer movesConsumer

	due chan struct{} // signals that the order must be checked
	// failing holds the time since which each cluster has failed. Only the goroutine of run uses it.
	failing map[wire.ClusterName]time.Time

	mu      sync.Mutex
	held    map[wire.SourceID]bool // guarded by mu: the sources that were held back at the last check
	toCheck map[wire.SourceID]bool // guarded by mu: sources to check in any case
}

// movesConsumer is what moves needs from its Consumer. The methods about clusters take
// its locks, so only the goroutine of run calls them.
type movesConsumer interface {
	currentTargets() targets
	joinedClusters() []*frames.Cluster
	downClusters() map[wire.ClusterName]bool
	joinCluster(wire.ClusterName)
	warn(msg string, err error)
}

func newMoves(hub *Hub, spec *wire.Consume, consumer movesConsumer) *moves {
	return &moves{
		hub:      hub,
		spec:     spec,
		group:    groupOf(spec),
		consumer: consumer,
		due:      make(chan struct{}, 1),
		failing:  map[wire.ClusterName]time.Time{},
	}
}

// wake makes run check the order.
func (m *moves) wake() {
	task.Signal(m.due)
}

// notified is called when a cluster signals a frame of a source. An empty source means that
// notifications may have been lost.
func (m *moves) notified(cluster wire.ClusterName, source wire.SourceID) {
	all := m.consumer.currentTargets()
	if source == "" {
		for source, t := range all {
			if t.Subscription.Held {
				m.markForCheck(source)
			}
		}
	} else if t := all[source]; t != nil && t.Cluster != cluster {
		m.markForCheck(source)
	} else {
		m.arrived(source)
	}
}

// markForCheck has a source checked, which may have frames on a former cluster.
func (m *moves) markForCheck(source wire.SourceID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.toCheck == nil {
		m.toCheck = map[wire.SourceID]bool{}
	}
	m.toCheck[source] = true
	task.Signal(m.due)
}

// arrived is called when a source's queue gets a frame.
func (m *moves) arrived(source wire.SourceID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.held[source] {
		task.Signal(m.due)
	}
}

func (m *moves) takeMarked() []wire.SourceID {
	m.mu.Lock()
	defer m.mu.Unlock()
	defer clear(m.toCheck)
	return slices.Collect(maps.Keys(m.toCheck))
}

// setHeld reports whether a source is new among those that are held back.
func (m *moves) setHeld(held map[wire.SourceID]bool) (added bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for source := range held {
		added = added || !m.held[source]
	}
	m.held = held
	return added
}

// noteFailures records which clusters have failed a reading that began at the given time, and which
// have answered.
func (m *moves) noteFailures(clusters []wire.ClusterName, failed map[wire.ClusterName]error, began time.Time) {
	for _, name := range clusters {
		if failed[name] == nil {
			delete(m.failing, name)
		} else if m.failing[name].IsZero() {
			m.failing[name] = began
		}
	}
}

// maySkip reports whether each of the failed clusters has kept failing for the timeout.
func (m *moves) maySkip(failed map[wire.ClusterName]error, timeout time.Duration) bool {
	for name := range failed {
		if time.Since(m.failing[name]) < timeout {
			return false
		}
	}
	return true
}

// run keeps the frames of sources that moved in order, until ctx ends.
func (m *moves) run(ctx context.Context) {
	for retryTimer := (<-chan time.Time)(nil); retry.Sleep(ctx, orderAfter); {
		select {
		case <-m.due:
		case <-retryTimer:
		case <-ctx.Done():
			return
		}
		if retryTimer = nil; m.order(ctx) {
			retryTimer = time.After(orderInterval)
		}
	}
}

// order decides for each source that is held back which cluster may deliver it. It reports
// whether it must run again even without a notification.
//
// It reads the clusters twice. A writer stores its last frame on the former cluster before
// its first on the new one. So if the first reading saw that first frame, the second one
// sees all that precede it.
//
// It opens a source only after each cluster has answered for that source, or has kept failing
// for clusterTimeout.
func (m *moves) order(ctx context.Context) (retryTimer bool) {
	v := m.hub.cfg.View()
	var down map[wire.ClusterName]bool // asked only about the sources that they may have
	if m.hasHandovers(v) {
		down = m.consumer.downClusters()
	}
	var joined []wire.ClusterName
	for _, to := range m.consumer.joinedClusters() {
		if !down[to.Name()] {
			joined = append(joined, to.Name())
		}
	}

	first, failed := m.backlogs(ctx, v, joined, m.takeMarked())
	held, asked := map[wire.SourceID]bool{}, map[wire.SourceID]bool{}
	for key, list := range first {
		if asked[key.source] = true; slices.ContainsFunc(list, func(b backlog) bool { return b.Held }) {
			held[key.source] = true
		}
	}
	clusters := slices.DeleteFunc(m.clustersWithFrames(v, joined, down, first), func(name wire.ClusterName) bool { return failed[name] != nil || !isOpen(v, name) })
	retryTimer = m.setHeld(held) // a notification may have come too early to count
	second, failedLater := m.backlogs(ctx, v, clusters, slices.Collect(maps.Keys(asked)))
	maps.Copy(failed, failedLater)
	skipFailed := m.maySkip(failed, m.hub.clusterTimeout)
	for key, list := range second {
		for _, b := range list {
			if b.Waiting+b.Pending > 0 {
				m.consumer.joinCluster(b.cluster.Name())
			}
		}
		mapping := m.mappingOf(v, key)
		steps, waits := sequence(mapping, first[key], list, mapping != nil && plan.FeedsElsewhere(v, mapping))
		// If a source was held back after the first reading, its former cluster was not asked about it.
		mayOpen := asked[key.source] && skipFailed
		for _, s := range steps {
			if s.open && !mayOpen || m.perform(ctx, s) != nil {
				waits = true
			}
		}
		retryTimer = retryTimer || waits
	}
	if !retryTimer { // a cluster may recover before the next check
		clear(m.failing)
	}
	return retryTimer
}

// clustersWithFrames returns the clusters that may have frames of the given sequences.
func (m *moves) clustersWithFrames(v *state.View, joined []wire.ClusterName, down map[wire.ClusterName]bool, sequences map[sequenceKey][]backlog) []wire.ClusterName {
	if len(sequences) == 0 {
		return nil
	}
	clusters, tags := slices.Clone(joined), map[wire.NodeTag]bool{}
	for key, list := range sequences {
		for _, b := range list {
			if !m.knowsFormerClusters(v, b) {
				tags[b.tag] = true
			}
		}
		for _, h := range v.HandoversOf(m.group, key.source) { // the consumer may not have joined there yet
			isDead := h.Restarted && down[h.Cluster]
			if h.Cluster != "" && !isDead && (key.tag == "" || key.tag == h.NodeTag) {
				clusters = append(clusters, h.Cluster)
			}
		}
		if t := m.consumer.currentTargets()[key.source]; t != nil {
			clusters = append(clusters, t.Cluster)
			clusters = append(clusters, t.Displaced...)
		}
		if mapping := m.mappingOf(v, key); mapping != nil { // a return ends the handover before the targets follow
			clusters = append(clusters, mapping.Cluster)
		}
	}
	for tag := range tags {
		for _, cluster := range v.ClustersOnTag(tag) {
			clusters = append(clusters, cluster.Name)
		}
	}
	slices.Sort(clusters)
	return slices.Compact(clusters)
}

// mappingOf returns the mapping of a sequence in the view, or nil. It prefers the group's record to
// the consumer's targets, which follow the view with a delay.
func (m *moves) mappingOf(v *state.View, key sequenceKey) *wire.Mapping {
	tag := key.tag
	if record := recordOf(v, m.spec); tag == "" && record != nil {
		if copies := record.Copies(v.GroupedMappings(key.source)); len(copies) == 1 {
			return copies[0].Mapping
		}
	}
	if t := m.consumer.currentTargets()[key.source]; tag == "" && t != nil {
		tag = t.NodeTag
	}

	mapping, _ := v.Mapping(key.source, tag)
	return mapping
}

// hasHandovers reports whether each move of the group's sources leaves a handover.
func (m *moves) hasHandovers(v *state.View) bool {
	return recordOf(v, m.spec) != nil
}

// knowsFormerClusters reports whether the view names each cluster whose frames may precede a backlog.
// Otherwise all clusters of its node tag must be asked.
func (m *moves) knowsFormerClusters(v *state.View, b backlog) bool {
	if !m.hasHandovers(v) {
		return false
	}

	mapping, mapped := v.Mapping(b.Source, b.tag)
	if b.Waiting == 0 && (!mapped || mapping.Cluster != b.cluster.Name()) {
		return true // nothing will be opened there, as when a move is only prepared
	}

	return b.LastStay <= v.Index() && len(v.HandoversOf(m.group, b.Source)) > 0
}

// sequenceKey names the frames of a source that form one sequence. The tag is empty if the group
// reads one copy at a time, because the frames of a former copy then precede those of the next.
type sequenceKey struct {
	source wire.SourceID
	tag    wire.NodeTag
}

// backlogs returns the group's backlogs of the given sources and of those that are held
// back, as far as the consumer reads them.
func (m *moves) backlogs(ctx context.Context, v *state.View, clusters []wire.ClusterName, sources []wire.SourceID) (all map[sequenceKey][]backlog, failed map[wire.ClusterName]error) {
	all = map[sequenceKey][]backlog{}
	var mu sync.Mutex
	began := time.Now()
	failed = m.hub.forEachCluster(ctx, v, clusters, func(ctx context.Context, to *frames.Cluster) error {
		list, err := clusterpool.Groups(to).Backlogs(ctx, m.group, sources)
		cluster, exists := v.Cluster(to.Name())
		mu.Lock()
		defer mu.Unlock()
		for _, b := range list {
			if exists && plan.Matches(m.spec.Sources, b.Source) {
				key := sequenceKey{b.Source, cluster.NodeTag}
				if m.readsOneCopy(v, b.Source) {
					key.tag = ""
				}
				all[key] = append(all[key], backlog{b, to, cluster.NodeTag})
			}
		}
		return err
	})
	m.noteFailures(clusters, failed, began)
	return all, failed
}

// readsOneCopy reports whether all consumers of the group read the same copy of a source.
func (m *moves) readsOneCopy(v *state.View, source wire.SourceID) bool {
	if record := recordOf(v, m.spec); record != nil {
		return (m.spec.NodeTag == "" || record.NodeTag != "") && len(record.Copies(v.GroupedMappings(source))) <= 1
	}
	return m.spec.Group == ""
}

func (m *moves) perform(ctx context.Context, s step) error {
	// A consumer may close right after the frame that this opens. Its report must not stay on both clusters then.
	if len(s.drained) > 0 {
		ctx = context.WithoutCancel(ctx)
	}

	ctx, cancel := context.WithTimeout(ctx, m.hub.clusterTimeout)
	defer cancel()
	if !s.open {
		return clusterpool.Groups(s.cluster).HoldSource(ctx, m.group, s.Source)
	}
	s.drained = m.stillUnreported(ctx, s.drained)
	var report groupstore.Report
	for _, b := range s.drained {
		report.Dropped, report.Restarted = report.Dropped+b.Unreported.Dropped, report.Restarted || b.Unreported.Restarted
		report.DroppedBefore += b.Unreported.DroppedBefore
		report.Index += b.Unreported.Index // the sum identifies the combined report
	}
	taken, err := clusterpool.Groups(s.cluster).OpenSource(ctx, m.group, s.Source, s.until, report)
	for _, b := range s.drained {
		if taken { // if this fails, the report is repeated later
			m.consumer.warn("cannot pass on the drops of a source that moved", clusterpool.Groups(b.cluster).ForgetReport(ctx, m.group, s.Source, b.Unreported))
		}
	}
	return err
}

// stillUnreported returns the backlogs that have kept their reports since they were read. A dead cluster
// delays a check by seconds, in which the owner may retire a backlog and pass its report on by itself.
func (m *moves) stillUnreported(ctx context.Context, drained []backlog) []backlog {
	return slices.DeleteFunc(slices.Clone(drained), func(b backlog) bool {
		list, err := clusterpool.Groups(b.cluster).Backlogs(ctx, m.group, []wire.SourceID{b.Source})
		if err != nil {
			return false // drops are reported twice rather than never
		}

		return !slices.ContainsFunc(list, func(now groupstore.Backlog) bool {
			return now.Source == b.Source && now.Unreported != (groupstore.Report{})
		})
	})
}
