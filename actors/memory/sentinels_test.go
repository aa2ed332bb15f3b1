package memory

import (
	"testing"
	"time"
)

func TestDownAfterIsRaisedOnlyToReplaceALongDeadMaster(t *testing.T) {
	t.Parallel()
	const unchanged = ""

	for name, c := range map[string]struct {
		change func(*Input)
		want   string
	}{
		"dead for an hour":     {func(*Input) {}, "3600000"},
		"dead for a minute":    {func(in *Input) { in.Seen.Members[1].Info.linkDownFor = time.Minute }, unchanged},
		"raised before":        {func(in *Input) { in.Seen.Members[0].Says.DownAfter = 3_000_000 }, unchanged},
		"raised too long ago":  {func(in *Input) { in.Seen.Members[0].Says.DownAfter = 600_000 }, "3600000"},
		"a master with backup": {func(in *Input) { in.Cluster.Backup = true }, unchanged},
		"a silent master":      {func(in *Input) { in.Seen.Members[0].Redis.Running = true }, unchanged},
		"an unfit replica":     {func(in *Input) { in.Seen.Members[0].Says.Replicas[0].Down = true }, unchanged},
		"after the failover": {func(in *Input) {
			promote(in, 1)
			in.Seen.Members[0].Says.DownAfter = 3_600_000
		}, "60000"},
	} {
		in := healthy(2)
		killMaster(in)
		in.Seen.Members[1].Info.linkDownFor = time.Hour
		c.change(in)

		got := unchanged
		for _, action := range MakePlan(*in).Actions {
			if set, ok := action.(SentinelSet); ok && set.Sentinel == sentinelAt(0) {
				got = set.Options["down-after-milliseconds"]
			}
		}
		if got != c.want {
			t.Errorf("%s: got down-after %q, want %q", name, got, c.want)
		}
	}
}
