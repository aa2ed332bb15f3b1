package memory

import (
	"slices"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestGuardReachesTheMasterOfAGrownCluster(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*Input)
		want   bool
	}{
		"three pods":         {func(*Input) {}, true},
		"no replica yet":     {func(in *Input) { in.Seen.Members[0].Info.Online = 0 }, false},
		"shrinking to two":   {func(in *Input) { shrink(in, 2) }, false},
		"on one machine":     {func(in *Input) { in.MaySurge = false }, false},
		"the user's setting": {func(in *Input) { in.Cluster.Settings = wire.RedisSettings{minReplicasName: "0"} }, false},
	} {
		in := healthy(3)
		in.MaySurge = true
		in.Seen.Members[0].Info.Settings.Others = wire.RedisSettings{minReplicasName: "0"}
		c.change(in)

		got := slices.ContainsFunc(MakePlan(*in).Actions, func(a Action) bool {
			set, ok := a.(ConfigSet)
			return ok && set.Options[minReplicasName] == "1"
		})
		if got != c.want {
			t.Errorf("%s: got the guard: %v, want %v", name, got, c.want)
		}
	}
}
