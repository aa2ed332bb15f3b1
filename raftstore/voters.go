package raftstore

import (
	"cmp"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// server is one agent of the configuration as the leader sees it.
type server struct {
	Name  wire.NodeName
	Voter bool
	Alive bool
	// For is how long it has been alive, or dead.
	For      time.Duration
	Draining bool
	// Barred is true if it must not get a vote, and must give up the one that it has.
	Barred bool
	Tags   []wire.NodeTag
	Hash   uint64 // of Name
}

// changeKind is a kind of configuration change.
type changeKind string

const (
	promote  changeKind = "promote"      // make it a voter
	demote   changeKind = "demote"       // make it a non-voter
	remove   changeKind = "remove"       // take it out of the configuration
	handOver changeKind = "hand over to" // make it the leader
)

// change is the leader's next membership change.
type change struct {
	Do   changeKind
	Name wire.NodeName
}

// voterView is the input of planChange.
type voterView struct {
	Leader  wire.NodeName
	Max     int // maximum number of voters
	Times   Membership
	Servers []server
	// Unready holds the agents that lag too much to be promoted.
	Unready map[wire.NodeName]bool
	// Cloud turns on the rules in leaving.go. They wait for the recorded feature level, which needs a leader first.
	Cloud bool
}

// planChange returns the next step towards the desired set of voters, if any. It demotes a
// voter only if the remaining live voters form a majority, and promotes a replacement
// first.
func planChange(e voterView) (change, bool) {
	for _, rule := range []func(voterView) (wire.NodeName, changeKind){
		voterView.pickSuccessor, voterView.pickSurplus, voterView.pickPromotion, voterView.pickLeaving, voterView.pickExpired,
	} {
		if name, do := rule(e); name != "" {
			return change{do, name}, true
		}
	}
	return change{}, false
}

// pickSuccessor picks a voter to take over from a draining or barred leader.
func (e voterView) pickSuccessor() (wire.NodeName, changeKind) {
	leader := e.leader()
	best, found := e.best(func(s server) bool {
		return s.Voter && s.Alive && !s.Barred && (!s.Draining || leader.Barred)
	})
	if leader.isLeaving() && found {
		return best.Name, handOver
	}
	return "", ""
}

// pickSurplus picks a voter to demote: it has been replaced, there are too many voters, or
// the cluster tolerates more failures without it.
func (e voterView) pickSurplus() (wire.NodeName, changeKind) {
	target := e.target()
	voters := e.count(func(s server) bool { return s.Voter })
	alive := e.count(func(s server) bool { return s.Voter && s.Alive })
	healthy := e.count(e.isStayingVoter)
	worst, found := e.worst(func(s server) bool { return s.Voter && s.Name != e.Leader })
	switch {
	case !found || !e.safeWithout(worst):
	case voters > e.Max,
		// It is dead, and only raises the quorum.
		!e.isPresent(worst) && faultTolerance(min(alive, target), target) > faultTolerance(alive, voters),
		e.isPresent(worst) && worst.Draining && healthy >= target,
		// An even number tolerates no more failures than the odd number below.
		e.isPresent(worst) && voters > target && voters%2 == 0 && target >= 3:
		return worst.Name, demote
	}
	return "", ""
}

// pickPromotion picks an agent to promote if there are too few voters.
func (e voterView) pickPromotion() (wire.NodeName, changeKind) {
	target := e.target()
	voters := e.count(e.isEligibleVoter)
	healthy := e.count(e.isStayingVoter)
	stable := e.Times.Stable
	if voters < 3 {
		stable = min(stable, e.Times.StableFew)
	}
	if e.hasLeavingVoter() {
		stable = 0 // its node may be gone within seconds
	}
	// A draining agent may fill a vacancy, but never replaces a draining voter.
	best, found := e.best(func(s server) bool {
		return !s.Voter && !s.Barred && s.Alive && s.For >= stable && !e.Unready[s.Name] && (!s.Draining || voters < target)
	})
	if found && healthy < target {
		return best.Name, promote
	}
	return "", ""
}

// pickExpired picks a non-voter that has been dead for ForgetAfter.
func (e voterView) pickExpired() (wire.NodeName, changeKind) {
	worst, found := e.worst(func(s server) bool { return !s.Voter && !s.Alive && s.For >= e.Times.ForgetAfter })
	if found {
		return worst.Name, remove
	}
	return "", ""
}

// target returns the desired number of voters: the largest odd number that exceeds neither
// Max nor the number of present agents. From data format 9 on, not all of those count.
func (e voterView) target() int {
	if e.Cloud {
		return oddUpTo(min(e.Max, e.seats()))
	}
	return oddUpTo(min(e.Max, e.count(e.isPresent)))
}

// isPresent reports whether an agent is alive or died less than DeadAfter ago.
func (e voterView) isPresent(s server) bool { return s.Alive || s.For < e.Times.DeadAfter }

// faultTolerance returns how many more voters may fail.
func faultTolerance(alive, voters int) int { return alive - majority(voters) }

// safeWithout reports whether the live voters still form a majority without s.
func (e voterView) safeWithout(s server) bool {
	left := func(o server) bool { return o.Voter && o.Name != s.Name }
	return e.count(func(o server) bool { return left(o) && o.Alive }) >= majority(e.count(left))
}

func (e voterView) count(match func(server) bool) int {
	n := 0
	for _, s := range e.Servers {
		if match(s) {
			n++
		}
	}
	return n
}

// best returns the matching server that is most suitable as a voter.
func (e voterView) best(match func(server) bool) (server, bool) {
	return e.first(match, e.order())
}

// worst is the opposite of best.
func (e voterView) worst(match func(server) bool) (server, bool) {
	order := e.order()
	return e.first(match, func(a, b server) int { return order(b, a) })
}

func (e voterView) first(match func(server) bool, order func(a, b server) int) (server, bool) {
	var matching []server
	for _, s := range e.Servers {
		if match(s) {
			matching = append(matching, s)
		}
	}
	if len(matching) == 0 {
		return server{}, false
	}
	return slices.MinFunc(matching, order), true
}

// order returns a comparison that puts agents that should vote before those that should not.
func (e voterView) order() func(a, b server) int {
	var staying []server
	for _, s := range e.Servers {
		if e.isStayingVoter(s) {
			staying = append(staying, s)
		}
	}

	return func(a, b server) int {
		return cmp.Or(
			-compareBools(e.isPresent(a), e.isPresent(b)),
			compareBools(a.Barred, b.Barred),
			-compareBools(a.Alive, b.Alive),
			compareBools(a.Draining, b.Draining),
			cmp.Compare(sharedTags(a, staying), sharedTags(b, staying)),
			cmp.Compare(a.Hash, b.Hash),
			compareNames(a.Name, b.Name),
		)
	}
}

func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}
