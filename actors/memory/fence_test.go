package memory

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/sentinel"
)

// awaitingPromotion makes Sentinel 0 wait for the promotion of member 1.
func awaitingPromotion(in *Input) {
	report := &in.Seen.Members[0].Says
	report.Flags, report.Replicas[0].Flags = "master,failover_in_progress", "slave,promoted"
}

func TestPlanWaitsForAPromotion(t *testing.T) {
	t.Parallel()
	run(t, []planCase{
		{"the master stays paused while its successor stalls", 3, func(in *Input) {
			awaitingPromotion(in)
			in.Seen.Members[1].InfoErr = errUnobserved
		}, "pause writes on x-redis-node-0", "member x-redis-node-1 does not answer"},
		{"a successor that died is not started empty", 3, func(in *Input) {
			awaitingPromotion(in)
			in.Seen.Members[1].stop()
		}, "pause writes on x-redis-node-0", "member x-redis-node-1 does not run"},
		{"the new master is not paused", 3, func(in *Input) {
			promote(in, 1)
			report := &in.Seen.Members[0].Says
			report.Replicas = append(report.Replicas, sentinel.Replica{Endpoint: redisAt(1), Flags: "slave,promoted"})
		}, "", ""},
	})
}

func TestPlanReenablesWritesOnFencedMembers(t *testing.T) {
	t.Parallel()
	fenced := func(change func(*Input)) func(*Input) {
		return func(in *Input) {
			in.Seen.Members[0].Info.Settings.Others = wire.RedisSettings{minReplicasName: "1", maxLagName: fenceLag}
			change(in)
		}
	}
	run(t, []planCase{
		{"after a hand-over", 3, fenced(func(in *Input) { promote(in, 1) }), "unfence x-redis-node-0", ""},
		{"after an aborted hand-over", 3, fenced(func(*Input) {}), "unfence x-redis-node-0", ""},
		{"not during the failover", 3, fenced(awaitingPromotion), "pause writes on x-redis-node-0", ""},
		{"not before the old master follows", 3, fenced(supersede), "follow(0,1)", "the Sentinels do not agree"},
		{"not while a Sentinel is silent", 3, fenced(func(in *Input) {
			in.Seen.Members[1].Says = sentinel.Report{Err: errUnobserved}
		}), "", "the Sentinel of x-redis-node-1"},
		{"not the operator's own settings", 3, fenced(func(in *Input) {
			in.Cluster.Settings = in.Seen.Members[0].Info.Settings.Others
			for i := range in.Seen.Members {
				in.Seen.Members[i].Info.Settings.Others = in.Cluster.Settings
			}
		}), "", ""},
	})
}
