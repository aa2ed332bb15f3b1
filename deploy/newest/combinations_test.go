//go:build !race

package newest

import (
	"slices"
	"strings"
	"testing"
)

func TestChooseKeepsItsPromisesInAllCombinations(t *testing.T) {
	states := []Member{
		{State: Unknown}, {State: Absent}, {State: Stopped},
		stamped(Stopped, 0), stamped(Stopped, 7), stamped(Stopped, 9), stamped(Stopped, 10),
		stamped(Replica, 7), stamped(Replica, 10), stamped(Master, 7), stamped(Master, 10),
	}

	var extend func(members []Member)
	extend = func(members []Member) {
		for _, state := range states {
			c := clusterOf(append(members, state)...)
			if broken := brokenPromise(c, Choose(c)); broken != "" {
				t.Fatalf("%s: got %q for %+v", broken, describe(Choose(c)), c.Members)
			}
			if len(c.Members) < 5 {
				extend(c.Members)
			}
		}
	}
	extend(nil)
}

func brokenPromise(c Cluster, choice Choice) string {
	var stopped, backups, running int
	var newest uint64
	for _, m := range c.Members {
		if m.State == Stopped {
			stopped++
			newest = max(newest, m.Copy.Stamp.Number)
		}
		if m.State == Stopped && m.Copy.HasKeys {
			backups++
		}
		if m.State > Stopped {
			running++
		}
	}
	isOlder := func(m Member) bool { return m.Copy.Stamp.Number == 7 && newest == 10 }
	named, master := c.Members[0], c.Members[choice.Claim.Master.Port]
	isEnough := stopped == len(c.Members) ||
		(running == 0 && 2*backups > len(c.Members) && named.Copy.HasKeys && !isOlder(named))

	switch {
	case slices.ContainsFunc(c.Members, func(m Member) bool { return slices.Contains(choice.Stop, m.ID) && !isOlder(m) }):
		return "only older members stop"
	case choice.Promote != isEnough:
		return "a master starts exactly if all are back, or a majority with the latest master"
	case choice.Promote && !choice.Announce && len(c.Members) > 1:
		return "no failover that has begun outlives a start from a backup"
	case choice.Wait != "" && len(choice.Stop) == 0 && stopped > 0 && !strings.Contains(choice.Wait, "--force"):
		return "a wait names its way out"
	case choice.Wait == "" && (master.State < Stopped || isOlder(master) || (!master.Copy.HasKeys && backups > 0)):
		return "an unknown, empty or older copy overwrites no backup"
	}
	return ""
}
