package memory

import (
	"testing"

	"github.com/framedb/framedb/internal/memory/sentinel"
)

func TestPlanRemovesSurplusMembers(t *testing.T) {
	t.Parallel()
	run(t, []planCase{
		{"replicas leave", 4, func(in *Input) { shrink(in, 2) },
			"config(2,replica-priority=0) config(3,replica-priority=0) apply(2,g2)", ""},
		{"a master that leaves stays until Sentinel has read who is unfit", 4, func(in *Input) {
			promote(in, 3)
			shrink(in, 2)
		}, "config(2,replica-priority=0) config(3,replica-priority=0)", "master x-redis-node-3 leaves as soon as another member is in sync"},
		{"a Sentinel that has not read it is not asked", 4, func(in *Input) {
			promote(in, 3)
			shrink(in, 2)
			demoted(in)
			in.Seen.Members[0].Says.Replicas[2].Priority = 100
		}, "failover(3 of h:6003)", "master x-redis-node-3 leaves"},
		{"a master that leaves hands over", 4, func(in *Input) {
			promote(in, 3)
			shrink(in, 2)
			demoted(in)
		}, "failover(4 of h:6003)", "master x-redis-node-3 leaves"},
		{"not while another that stays could be chosen and is not in sync", 4, func(in *Input) {
			promote(in, 3)
			shrink(in, 2)
			demoted(in)
			in.Seen.Members[1].Info.Syncing = true
			for i := range in.Seen.Members {
				in.Seen.Members[i].Says.Replicas[1].Offset = 500
			}
		}, "", "master x-redis-node-3 leaves"},
		{"not while it is silent", 3, func(in *Input) {
			promote(in, 2)
			shrink(in, 1)
			demoted(in)
			in.Seen.Members[2].InfoErr = errUnobserved
		}, "", "master x-redis-node-2 leaves"},
		{"not to one that is not in sync", 3, func(in *Input) {
			promote(in, 2)
			shrink(in, 1)
			demoted(in)
			in.Seen.Members[0].Info.LinkUp = false
		}, "", "master x-redis-node-2 leaves"},
		{"nobody leaves while the master is unknown", 4, func(in *Input) {
			shrink(in, 2)
			demoted(in)
			for i := range in.Seen.Members {
				in.Seen.Members[i].Says = sentinel.Report{Err: errUnobserved}
			}
		}, "", "no Sentinel answers"},
		{"nobody leaves while the master is silent", 4, func(in *Input) {
			shrink(in, 2)
			demoted(in)
			in.Seen.Members[0].InfoErr = errUnobserved
		}, "", "member x-redis-node-0 does not answer"},
		{"all that are dead come back before some leave", 4, func(in *Input) {
			shrink(in, 2)
			demoted(in)
			for i := range in.Seen.Members {
				in.Seen.Members[i].stop()
			}
		}, "apply(4,g0)", "member x-redis-node-0 does not run"},
		{"one that stays after all may be master again", 3, func(in *Input) {
			in.Seen.Members[2].Info.Settings.Priority = 0
			in.Seen.introduce()
		}, "config(2,replica-priority=100)", ""},
		{"the driver is asked until all have left", 3, func(in *Input) {
			shrink(in, 2)
			demoted(in)
			in.Past.Applied = 2
		}, "apply(2,g2)", ""},
	})
}
