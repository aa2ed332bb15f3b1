package state

import (
	"cmp"
	"iter"
	"strings"
	"sync"

	"github.com/google/btree"
	"github.com/zeebo/xxh3"

	"github.com/framedb/framedb/client/wire"
)

// mappings is the mapping table at one index. It can have a million rows and gets the most
// writes, so it uses B-trees: a write to memdb's radix tree would copy a dozen nodes,
// each with a channel. The trees are stored as the only row of tableMappings, and so
// commit atomically with the other tables.
//
// A transaction writes to a copy-on-write clone. The trees of a View never change.
type mappings struct {
	byID      *btree.BTreeG[*wire.Mapping] // source, tag
	byCluster *btree.BTreeG[*wire.Mapping] // cluster, source, tag
	placed    *btree.BTreeG[*wire.Mapping] // the placed ones of byCluster
	// wakes has one signal per group of sources. A commit fires those of the groups it
	// changed.
	wakes   [wakeGroups]*signal
	touched map[int]bool // the groups that this clone has changed
	// recent lists all changes after the index floor. Clones share its array: each only
	// appends, beyond what earlier ones see.
	recent []sourceChange
	floor  uint64
}

// sourceChange says that a command changed a mapping of a source.
type sourceChange struct {
	index  uint64
	source wire.SourceID
}

// maxRecent bounds mappings.recent.
const maxRecent = 1024

// changed adds a change to recent, and forgets the older half if that is full.
func (m *mappings) changed(index uint64, s wire.SourceID) {
	if len(m.recent) == maxRecent {
		m.floor = m.recent[maxRecent/2-1].index
		m.recent = append(make([]sourceChange, 0, maxRecent), m.recent[maxRecent/2:]...)
	}
	m.recent = append(m.recent, sourceChange{index, s})
}

const (
	// treeDegree is half the capacity of a tree node. A lower value copies less per write; a
	// higher one needs fewer nodes.
	treeDegree = 16
	// wakeGroups is the number of groups into which sources are hashed for watching. A lower
	// value copies fewer pointers per commit; a higher one causes fewer spurious wakeups.
	wakeGroups = 256
)

func newMappings() *mappings {
	m := &mappings{
		byID: btree.NewG(treeDegree, func(a, b *wire.Mapping) bool { return compareIDs(a, b) < 0 }),
		byCluster: btree.NewG(treeDegree, func(a, b *wire.Mapping) bool {
			return cmp.Or(strings.Compare(string(a.Cluster), string(b.Cluster)), compareIDs(a, b)) < 0
		}),
	}
	m.placed = m.byCluster.Clone()
	for i := range m.wakes {
		m.wakes[i] = new(signal)
	}
	return m
}

func compareIDs(a, b *wire.Mapping) int {
	if d := strings.Compare(string(a.Source), string(b.Source)); d != 0 {
		return d
	}
	return strings.Compare(string(a.NodeTag), string(b.NodeTag))
}

// clone returns a writable copy. Only the single writer may call it.
func (m *mappings) clone() *mappings {
	return &mappings{byID: m.byID.Clone(), byCluster: m.byCluster.Clone(), placed: m.placed.Clone(), wakes: m.wakes, touched: map[int]bool{}, recent: m.recent, floor: m.floor}
}

// put replaces old with row. old is nil for a new mapping.
func (m *mappings) put(old, row *wire.Mapping) {
	if old != nil && old.Cluster != row.Cluster {
		m.byCluster.Delete(old)
	}
	if old != nil && old.Placed {
		m.placed.Delete(old)
	}
	if row.Placed {
		m.placed.ReplaceOrInsert(row)
	}
	m.byID.ReplaceOrInsert(row)
	m.byCluster.ReplaceOrInsert(row)
	m.touched[groupOf(row.Source)] = true
}

func (m *mappings) delete(row *wire.Mapping) {
	m.byID.Delete(row)
	m.byCluster.Delete(row)
	m.placed.Delete(row)
	m.touched[groupOf(row.Source)] = true
}

// seal prepares a clone for commit and returns the signals to fire afterwards.
func (m *mappings) seal() []*signal {
	var fired []*signal
	for group := range m.touched {
		fired = append(fired, m.wakes[group])
		m.wakes[group] = new(signal)
	}
	m.touched = nil
	return fired
}

func (m *mappings) get(s wire.SourceID, tag wire.NodeTag) (*wire.Mapping, bool) {
	return m.byID.Get(&wire.Mapping{Source: s, NodeTag: tag})
}

// of yields the mappings of a source by tag.
func (m *mappings) of(s wire.SourceID) iter.Seq[*wire.Mapping] {
	return func(yield func(*wire.Mapping) bool) {
		m.byID.AscendGreaterOrEqual(&wire.Mapping{Source: s}, func(row *wire.Mapping) bool { return row.Source == s && yield(row) })
	}
}

// to yields the mappings that lead to a cluster, by source.
func (m *mappings) to(c wire.ClusterName) iter.Seq[*wire.Mapping] {
	return func(yield func(*wire.Mapping) bool) {
		m.byCluster.AscendGreaterOrEqual(&wire.Mapping{Cluster: c}, func(row *wire.Mapping) bool { return row.Cluster == c && yield(row) })
	}
}

// from yields the mappings of s and all later sources.
func (m *mappings) from(s wire.SourceID) iter.Seq[*wire.Mapping] {
	return func(yield func(*wire.Mapping) bool) { m.byID.AscendGreaterOrEqual(&wire.Mapping{Source: s}, yield) }
}

// watch returns a channel that closes when a mapping in the source's group changes.
func (m *mappings) watch(s wire.SourceID) <-chan struct{} { return m.wakes[groupOf(s)].channel() }

func groupOf(s wire.SourceID) int { return int(xxh3.HashString(string(s)) % wakeGroups) }

// signal is a one-time signal whose channel is allocated on demand.
type signal struct {
	mu     sync.Mutex
	ch     chan struct{} // guarded by mu; nil until requested
	closed bool          // guarded by mu: ch is closed
}

func (w *signal) channel() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ch == nil {
		w.ch = make(chan struct{})
		if w.closed {
			close(w.ch)
		}
	}
	return w.ch
}

func (w *signal) end() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed = true; w.ch != nil {
		close(w.ch)
	}
}
