package groups

import (
	"cmp"
	"slices"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// finishTimeout is how long an unacknowledged frame on one cluster holds back the source's
// frames on another. The wait is limited because some programs acknowledge a frame only
// after they have received the next one.
const finishTimeout = 5 * time.Second

// backlog is a group's unfinished frames of one source on one cluster.
type backlog struct {
	groupstore.Backlog
	cluster *frames.Cluster
	tag     wire.NodeTag
}

// step holds a backlog back, or opens it up to a stay.
type step struct {
	backlog
	open  bool
	until uint64
	// drained lists the empty backlogs whose reports the opened one takes over.
	drained []backlog
}

// sequence returns the steps that let the earliest stay with frames go first. before and now
// are two readings of one copy's backlogs, and m is its mapping, or nil. fed says that a stage may
// still forward to the source on a former cluster. waits reports whether frames remain held back.
func sequence(m *wire.Mapping, before, now []backlog, fed bool) (steps []step, waits bool) {
	mapped := func(b backlog) bool { return m != nil && m.Cluster == b.cluster.Name() }
	stay := func(b backlog) uint64 {
		if b.LastStay == 0 && mapped(b) { // its entries were stored without stays
			return m.ModifyIndex
		}
		return b.Stay
	}
	queue := slices.DeleteFunc(slices.Clone(now), func(b backlog) bool { return b.Waiting == 0 })
	slices.SortFunc(queue, func(a, b backlog) int {
		// Stays are equal only if a move was stored without them. Such a move holds back the later one.
		return cmp.Or(cmp.Compare(stay(a), stay(b)), cmp.Compare(order(a.Held), order(b.Held)), cmp.Compare(b.HeldMS, a.HeldMS))
	})
	if len(queue) == 0 {
		// An empty queue stays held back for as long as writers may use a former cluster.
		for _, b := range now {
			if b.Held && mapped(b) && !fed && (len(now) == 1 || b.HeldMS >= staleMappingWindow.Milliseconds()) && !busyOnOtherCluster(b, now) {
				steps = append(steps, openStep(b, b.LastStay, now))
			}
		}
		return steps, false
	}
	first, rest := queue[0], queue[1:]
	for _, b := range rest {
		if b.Open {
			steps = append(steps, step{backlog: b})
		}
	}
	until := first.LastStay
	if len(rest) > 0 {
		until = min(until, max(stay(rest[0]), 1)-1)
	} else if m != nil && !mapped(first) {
		until = min(until, m.ModifyIndex) // a later stay is only prepared
	}
	if until = max(until, first.Stay); fed {
		until = first.Stay // the stay after it may have no frame yet
	}
	seen := slices.ContainsFunc(before, func(b backlog) bool { return b.cluster == first.cluster && b.Waiting > 0 && b.Stay == first.Stay })
	if !first.Open && (!seen || busyOnOtherCluster(first, now)) {
		return steps, true
	}
	if first.Held || until < first.LastStay {
		steps = append(steps, openStep(first, until, now))
	}
	return steps, len(rest) > 0 || until < first.LastStay
}

func order(b bool) int {
	if b {
		return 1
	}
	return 0
}

// busyOnOtherCluster reports whether a consumer works on a frame from another cluster than b's.
func busyOnOtherCluster(b backlog, all []backlog) bool {
	return slices.ContainsFunc(all, func(other backlog) bool {
		return other.cluster != b.cluster && other.Pending > 0 && other.PendingMS < finishTimeout.Milliseconds()
	})
}

func openStep(b backlog, until uint64, all []backlog) step {
	s := step{backlog: b, open: true, until: until}
	for _, other := range all {
		if other.cluster != b.cluster && other.Waiting+other.Pending == 0 && other.Unreported != (groupstore.Report{}) {
			s.drained = append(s.drained, other)
		}
	}
	return s
}
