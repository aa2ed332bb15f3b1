package groups

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// runEnds is what a consumer knows about runs. An end is first *sent* to the program, and *passed*
// when the program asks for frames again. Only then does Redis deliver what stands behind it.
// Its methods make no call to Redis; [witness] does that.
type runEnds struct {
	mu sync.Mutex
	// changed holds the origins to ask about, by cluster. The empty name stands for all.
	changed   map[*frames.Cluster]map[wire.SourceID]bool // guarded by mu
	known     map[runsKey][]*knownRun                    // guarded by mu: as of the last query
	unsent    []*knownRun                                // guarded by mu
	sent      []*knownRun                                // guarded by mu: not passed yet
	passed    []*knownRun                                // guarded by mu: Redis does not know that yet
	last      map[wire.SourceID]*knownRun                // guarded by mu: the last end that was sent
	completed bool                                       // guarded by mu: the program was told that all sources have ended
}

// runsKey names the runs of one source, with their stages, on one cluster.
type runsKey struct {
	cluster *frames.Cluster
	origin  wire.SourceID
}

// knownRun is a run as it concerns one source. Its fields are guarded by runEnds.mu.
type knownRun struct {
	groupstore.WitnessedRun
	cluster *frames.Cluster
	sent    bool
	foreign bool // the consumer does not read this copy of the source, so the program learns nothing
}

func newRunEnds() *runEnds {
	return &runEnds{
		changed: map[*frames.Cluster]map[wire.SourceID]bool{},
		known:   map[runsKey][]*knownRun{}, last: map[wire.SourceID]*knownRun{},
	}
}

// markChanged notes that the runs of origins may have changed on a cluster.
func (e *runEnds) markChanged(to *frames.Cluster, origins ...wire.SourceID) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.markChangedLocked(to, origins...)
}

func (e *runEnds) markChangedLocked(to *frames.Cluster, origins ...wire.SourceID) {
	if e.changed[to] == nil {
		e.changed[to] = map[wire.SourceID]bool{}
	}
	for _, origin := range origins {
		e.changed[to][origin] = true
	}
}

// takeChanged returns what to ask about. With open, that includes the runs that have not ended.
func (e *runEnds) takeChanged(open bool) map[*frames.Cluster]map[wire.SourceID]bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	for key, runs := range e.known {
		if open && slices.ContainsFunc(runs, func(r *knownRun) bool { return r.Phase != groupstore.RunEnded }) {
			e.markChangedLocked(key.cluster, key.origin)
		}
	}
	changed := e.changed
	e.changed = map[*frames.Cluster]map[wire.SourceID]bool{}
	return changed
}

// hasPhase reports whether any run is in a phase.
func (e *runEnds) hasPhase(phase groupstore.RunPhase) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, runs := range e.known {
		if slices.ContainsFunc(runs, func(r *knownRun) bool { return r.Phase == phase }) {
			return true
		}
	}
	return false
}

// update records a cluster's answer about the origins that were asked for. It reports whether the
// consumer has to ask for frames again.
func (e *runEnds) update(to *frames.Cluster, asked map[wire.SourceID]bool, answer []groupstore.WitnessedRun, reads func(wire.SourceID) bool) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	byOrigin := map[wire.SourceID][]groupstore.WitnessedRun{}
	for key := range e.known {
		if key.cluster == to && (asked[""] || asked[key.origin]) {
			byOrigin[key.origin] = nil
		}
	}
	for _, run := range answer {
		byOrigin[run.Origin] = append(byOrigin[run.Origin], run)
	}
	for origin, runs := range byOrigin {
		e.updateLocked(runsKey{to, origin}, runs, reads)
	}
	return len(e.unsent)+len(e.passed) > 0
}

func (e *runEnds) updateLocked(key runsKey, answer []groupstore.WitnessedRun, reads func(wire.SourceID) bool) {
	before, after := e.known[key], make([]*knownRun, len(answer))
	for i, now := range answer {
		if at := slices.IndexFunc(before, func(r *knownRun) bool { return r.Source == now.Source && r.Run == now.Run }); at >= 0 {
			after[i] = before[at]
		} else {
			after[i] = &knownRun{cluster: key.cluster, foreign: !reads(now.Source)}
		}
	}
	for _, r := range before {
		if r.Phase != groupstore.RunEnded && !slices.Contains(after, r) {
			r.Phase, r.Error = groupstore.RunEnded, "its cluster was emptied or removed, or the source has left it"
			e.endedLocked(r)
		}
	}
	for i, r := range after {
		if r.Phase != groupstore.RunEnded {
			if r.WitnessedRun = answer[i]; r.Phase == groupstore.RunEnded {
				e.endedLocked(r)
			}
		} else if r.Passed && !answer[i].Passed && !slices.Contains(e.passed, r) { // as after a failover
			e.passed = append(e.passed, r)
		}
	}
	if e.known[key] = after; len(after) == 0 {
		delete(e.known, key)
	}
}

// abandon gives an error to the open runs on a cluster whose origins have left it. It reports whether there was one.
func (e *runEnds) abandon(to *frames.Cluster, hasLeft func(origin wire.SourceID) bool) (found bool) {
	e.mu.Lock()
	defer e.mu.Unlock()

	reason := fmt.Sprintf("cluster %s does not answer, and the source has left it", to.Name())
	for key, runs := range e.known {
		if key.cluster != to || !hasLeft(key.origin) {
			continue
		}

		for _, r := range runs {
			if r.Phase != groupstore.RunEnded {
				r.Phase, r.Error, found = groupstore.RunEnded, reason, true
				e.endedLocked(r)
			}
		}
	}
	return found
}

func (e *runEnds) endedLocked(r *knownRun) {
	if r.foreign {
		r.Passed, e.passed = true, append(e.passed, r)
	} else {
		e.unsent = append(e.unsent, r)
	}
}

func (e *runEnds) hasUnsent() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.unsent) > 0
}

// send returns the next end of each source. A loop that stops there must not answer for a later run.
func (e *runEnds) send() (list []wire.RunEnd) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.unsent) == 0 {
		return nil
	}
	taken := map[wire.SourceID]bool{}
	e.unsent = slices.DeleteFunc(e.unsent, func(r *knownRun) bool {
		if r.sent = !taken[r.Source]; r.sent {
			taken[r.Source], e.last[r.Source] = true, r
			list, e.sent = append(list, r.RunEnd), append(e.sent, r)
		}
		return r.sent
	})
	return list
}

// pass notes that the program goes on after the ends that it was sent.
func (e *runEnds) pass() {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, r := range e.sent {
		r.Passed = true
	}
	e.passed, e.sent = append(e.passed, e.sent...), nil
}

func (e *runEnds) hasPassed(to *frames.Cluster) bool {
	e.mu.Lock()
	defer e.mu.Unlock()

	return slices.ContainsFunc(e.passed, func(r *knownRun) bool { return r.cluster == to })
}

// nextPassed returns an end that was passed, of which a cluster does not know yet.
func (e *runEnds) nextPassed(to *frames.Cluster) (end wire.RunEnd, found bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	at := slices.IndexFunc(e.passed, func(r *knownRun) bool { return r.cluster == to })
	if at < 0 {
		return end, false
	}
	end = e.passed[at].RunEnd
	e.passed = slices.Delete(e.passed, at, at+1)
	return end, true
}

// allEnded reports whether each source and pattern has had an end, and the consumer is not within a further
// run. It is certain unless the consumer has passed an end, and may have frames of a run that it does
// not know of yet.
func (e *runEnds) allEnded(patterns []string, sources targets) (all, certain bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.last) == 0 {
		return false, true
	}
	certain = true
	for source := range sources {
		if e.last[source] == nil {
			return false, true
		}
		certain = certain && !e.last[source].Passed
	}
	for _, pattern := range patterns {
		if wire.IsPattern(pattern) && !e.hasEndLocked(pattern) {
			return false, true
		}
	}
	for _, runs := range e.known {
		for _, r := range runs {
			if last := e.last[r.Source]; !r.sent && !r.foreign && last != nil && last.Passed {
				return false, true
			}
		}
	}
	return true, cmp.Or(certain, e.completed)
}

func (e *runEnds) hasEndLocked(pattern string) bool {
	for source := range e.last {
		if source.Matches(pattern) {
			return true
		}
	}
	return false
}

func (e *runEnds) complete() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.completed = true
}
