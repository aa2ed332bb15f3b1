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

// electorate is the input of planChange.
type electorate struct {
	Leader  wire.NodeName
	Max     int // maximum number of voters
	Times   Membership
	Servers []server
	// Unready holds the agents that lag too much to be promoted.
	Unready map[wire.NodeName]bool
}

// planChange returns the next step towards the desired set of voters, if any. It demotes a
// voter only if the remaining live voters form a majority, and promotes a replacement
// first.
func planChange(e electorate) (change, bool) {
	for _, rule := range []func(electorate) (wire.NodeName, changeKind){
		electorate.relieved, electorate.superfluous, electorate.wanted, electorate.forgotten,
	} {
		if name, do := rule(e); name != "" {
			return change{do, name}, true
		}
	}
	return change{}, false
}

// relieved picks a voter to take over from a draining leader.
func (e electorate) relieved() (wire.NodeName, changeKind) {
	drains := slices.ContainsFunc(e.Servers, func(s server) bool { return s.Name == e.Leader && s.Draining })
	best, found := e.best(func(s server) bool { return s.Voter && s.Alive && !s.Draining && s.Name != e.Leader })
	if drains && found {
		return best.Name, handOver
	}
	return "", ""
}

// superfluous picks a voter to demote: it has been replaced, there are too many voters, or
// the cluster tolerates more failures without it.
func (e electorate) superfluous() (wire.NodeName, changeKind) {
	target := e.target()
	voters := e.count(func(s server) bool { return s.Voter })
	alive := e.count(func(s server) bool { return s.Voter && s.Alive })
	good := e.count(func(s server) bool { return s.Voter && e.present(s) && !s.Draining })
	worst, found := e.worst(func(s server) bool { return s.Voter && s.Name != e.Leader })
	switch {
	case !found || !e.safeWithout(worst):
	case voters > e.Max,
		// It is dead, and only raises the quorum.
		!e.present(worst) && spare(min(alive, target), target) > spare(alive, voters),
		e.present(worst) && worst.Draining && good >= target,
		// An even number tolerates no more failures than the odd number below.
		e.present(worst) && voters > target && voters%2 == 0 && target >= 3:
		return worst.Name, demote
	}
	return "", ""
}

// wanted picks an agent to promote if there are too few voters.
func (e electorate) wanted() (wire.NodeName, changeKind) {
	target := e.target()
	voters := e.count(func(s server) bool { return s.Voter && e.present(s) })
	good := e.count(func(s server) bool { return s.Voter && e.present(s) && !s.Draining })
	stable := e.Times.Stable
	if voters < 3 {
		stable = min(stable, e.Times.StableFew)
	}
	// A draining agent may fill a vacancy, but never replaces a draining voter.
	best, found := e.best(func(s server) bool {
		return !s.Voter && s.Alive && s.For >= stable && !e.Unready[s.Name] && (!s.Draining || voters < target)
	})
	if found && good < target {
		return best.Name, promote
	}
	return "", ""
}

// forgotten picks a non-voter that has been dead for ForgetAfter.
func (e electorate) forgotten() (wire.NodeName, changeKind) {
	worst, found := e.worst(func(s server) bool { return !s.Voter && !s.Alive && s.For >= e.Times.ForgetAfter })
	if found {
		return worst.Name, remove
	}
	return "", ""
}

// target returns the desired number of voters: the largest odd number that exceeds neither
// Max nor the number of present agents.
func (e electorate) target() int { return oddUpTo(min(e.Max, e.count(e.present))) }

// present reports whether an agent is alive or died less than DeadAfter ago.
func (e electorate) present(s server) bool { return s.Alive || s.For < e.Times.DeadAfter }

// spare returns how many more voters may fail.
func spare(alive, voters int) int { return alive - majority(voters) }

// safeWithout reports whether the live voters still form a majority without s.
func (e electorate) safeWithout(s server) bool {
	left := func(o server) bool { return o.Voter && o.Name != s.Name }
	return e.count(func(o server) bool { return left(o) && o.Alive }) >= majority(e.count(left))
}

func (e electorate) count(which func(server) bool) int {
	n := 0
	for _, s := range e.Servers {
		if which(s) {
			n++
		}
	}
	return n
}

// best returns the matching server that is most suitable as a voter.
func (e electorate) best(which func(server) bool) (server, bool) {
	return e.first(which, e.compare)
}

// worst is the opposite of best.
func (e electorate) worst(which func(server) bool) (server, bool) {
	return e.first(which, func(a, b server) int { return e.compare(b, a) })
}

func (e electorate) first(which func(server) bool, order func(a, b server) int) (server, bool) {
	var some []server
	for _, s := range e.Servers {
		if which(s) {
			some = append(some, s)
		}
	}
	if len(some) == 0 {
		return server{}, false
	}
	return slices.MinFunc(some, order), true
}

// compare orders agents that should vote before those that should not.
func (e electorate) compare(a, b server) int {
	return cmp.Or(
		-compareBools(e.present(a), e.present(b)),
		-compareBools(a.Alive, b.Alive),
		compareBools(a.Draining, b.Draining),
		compareNames(a.Name, b.Name),
	)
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
