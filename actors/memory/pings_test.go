package memory

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestPingsResumeAfterAHandover(t *testing.T) {
	t.Parallel()
	suspended := func(setting string, change func(*Input)) func(*Input) {
		return func(in *Input) {
			if setting != "" {
				in.Cluster.Settings = wire.RedisSettings{pingPeriodName: setting}
			}
			for i := range in.Seen.Members {
				in.Seen.Members[i].Info.Settings.Others = in.Cluster.Settings
			}
			in.Seen.Members[0].Info.Settings.Others = wire.RedisSettings{pingPeriodName: suspendedPings}
			change(in)
		}
	}
	aborted := func(*Input) {}

	run(t, []planCase{
		{"on the former master", 3, suspended("", func(in *Input) { promote(in, 1) }), "config(0,repl-ping-replica-period=10)", ""},
		{"after an abort, by an agent that remembers nothing", 3, suspended("", aborted), "config(0,repl-ping-replica-period=10)", ""},
		{"with the operator's period", 3, suspended("2", aborted), "config(0,repl-ping-replica-period=2)", ""},
		{"not if that is the same", 3, suspended(suspendedPings, aborted), "", ""},
		{"not during the failover", 3, suspended("2", awaitingPromotion), "pause writes on x-redis-node-0", ""},
		{"not before the old master follows", 3, suspended("", supersede), "follow(0,1)", "the Sentinels do not agree"},
	})
}
