package memory

import (
	"slices"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestCycleIsBrokenOnlyIfItIsCertain(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(m []Member)
		want   bool
	}{
		"a cycle":                  {func([]Member) {}, true},
		"a third member is dead":   {func(m []Member) { m[2].stop() }, true},
		"a third member is silent": {func(m []Member) { m[2].InfoErr = errUnobserved }, false},
		"a third member is master": {func(m []Member) { m[2].Info.Role = wire.RoleMaster }, false},
		"a Sentinel is silent":     {func(m []Member) { m[2].Says.Err = errUnobserved }, false},
		"a Sentinel disagrees":     {func(m []Member) { m[2].Says.Master = redisAt(1) }, false},
		"a failover is running":    {func(m []Member) { m[2].Says.Flags = "master,failover_in_progress" }, false},
		"the master has no data":   {func(m []Member) { m[0].Info.Offset = neverSynced }, false},
		"the master is copying":    {func(m []Member) { m[0].Info.Syncing = true }, false},
		"it follows a stranger":    {func(m []Member) { m[0].Info.Follows = redisAt(9) }, false},
		"it is not followed":       {func(m []Member) { m[1].Info.Follows = redisAt(9) }, false},
	} {
		in := healthy(3)
		named := &in.Seen.Members[0]
		named.Info.Role, named.Info.Follows = wire.RoleReplica, redisAt(1)
		c.change(in.Seen.Members)

		var repair Action = reinstate{member: named.ID, master: redisAt(0), former: redisAt(1)}
		if got := slices.Contains(MakePlan(*in).Actions, repair); got != c.want {
			t.Errorf("%s: got a repair: %t, want %t", name, got, c.want)
		}
	}
}
