package memory

import (
	"slices"
	"strconv"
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

func TestSentinelsAcrossNodesGetDifferentFailoverTimeouts(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct {
		members int
		change  func(*Input)
		want    []int64
	}{
		"the first member is master":  {3, func(*Input) {}, []int64{6000, 4000, 5000}},
		"the second member is master": {3, func(in *Input) { promote(in, 1) }, []int64{4000, 6000, 5000}},
		"five members":                {5, func(in *Input) { promote(in, 3) }, []int64{4000, 5000, 6000, 8000, 7000}},
		"on one node":                 {3, func(in *Input) { in.Cluster.AcrossNodes = false }, []int64{4000, 4000, 4000}},
		"the Sentinels disagree":      {3, func(in *Input) { in.Seen.Members[1].Says.Master = redisAt(1) }, []int64{18_000, 18_000, 18_000}},
	} {
		in := healthy(c.members)
		in.Cluster.AcrossNodes, in.Cluster.FailoverTimeout = true, 4000
		c.change(in)

		var got []int64
		for i := range in.Seen.Members {
			got = append(got, plannedFailoverTimeout(in, i))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got the timeouts %v, want %v", name, got, c.want)
		}
	}
}

// plannedFailoverTimeout returns the timeout that a member's Sentinel has after one round.
func plannedFailoverTimeout(in *Input, ordinal int) int64 {
	for _, action := range MakePlan(*in).Actions {
		if set, ok := action.(SentinelSet); ok && set.Sentinel == sentinelAt(ordinal) {
			timeout, _ := strconv.ParseInt(set.Options["failover-timeout"], 10, 64)
			return timeout
		}
	}
	return in.Seen.Members[ordinal].Says.FailoverTimeout
}
