// Package fullcopy decides whether a master may overwrite its replicas with full copies of its data.
// Sentinel may promote a member that lacks acknowledged writes, and such a copy would destroy them.
// actors/memory/DESIGN.md gives the reasons.
package fullcopy

import (
	"cmp"
	"math"
	"slices"
)

// HeldFrom is the number of joined members from which full copies are held. The writes of a smaller
// cluster need no replica.
const HeldFrom = 3

// Decision is the result of [Decide]. With neither Release nor Heir, the copies wait.
type Decision struct {
	// Release says that the master may send full copies.
	Release bool
	// Heir is the follower that must replace the master, or nil.
	Heir *Member
	// AtRisk lists the members that may have acknowledged writes which the master lacks.
	AtRisk []*Member
}

// Decide is pure. members are those that answer, including the master, and joined is the number of
// members that count for the wait for replicas.
//
// An acknowledged write is on a majority. So the master has all such writes if so many followers are
// covered that the other members are no majority. A member is covered if it has nothing that the master lacks.
func Decide(master *Member, members []*Member, joined int) Decision {
	lineage := LineageOf(members)
	own := Position{ID: master.End.ID, Offset: math.MaxInt64} // a follower may have been asked later

	var followers, covered int
	var atRisk []*Member
	rivals := map[string][]*Member{} // the followers at risk, by their branch
	for _, m := range members {
		follows, branch := m.Follows == master.Addr, lineage.branch(own, m.stake())
		if follows {
			followers++
		}

		switch isEmpty := m.stake().Offset == 0; {
		case branch == "" && follows:
			covered++
		case branch == "" || isEmpty || m.Addr == master.Addr:
		case follows:
			rivals[branch] = append(rivals[branch], m)
			fallthrough
		default:
			atRisk = append(atRisk, m)
		}
	}

	enough := (joined - 1) / 2
	if covered >= enough || (followers >= enough && len(atRisk) == 0) {
		return Decision{Release: true}
	}
	if heirs := heirsAmong(rivals, master, lineage, joined); len(heirs) > 0 {
		return Decision{Heir: slices.MaxFunc(heirs, byLength), AtRisk: atRisk}
	}

	// All members follow, and no majority has a write that the master lacks.
	if followers >= joined-1 {
		return Decision{Release: true}
	}
	return Decision{AtRisk: atRisk}
}

// heirsAmong returns the rivals that should replace the master. Either they are a majority, or the master
// has had no replica since its promotion, and they have all that it had before.
func heirsAmong(rivals map[string][]*Member, master *Member, lineage Lineage, joined int) []*Member {
	stake, hadNoReplica := master.notedStake()

	var heirs []*Member
	for _, sharers := range rivals {
		if len(sharers) > joined/2 {
			return sharers
		}
		for _, m := range sharers {
			if hadNoReplica && lineage.branch(m.stake(), stake) == "" {
				heirs = append(heirs, m)
			}
		}
	}
	return heirs
}

// byLength breaks ties by the address, so that all agents choose the same heir.
func byLength(a, b *Member) int {
	return cmp.Or(cmp.Compare(a.stake().Offset, b.stake().Offset), cmp.Compare(a.Addr.Host, b.Addr.Host), cmp.Compare(a.Addr.Port, b.Addr.Port))
}
