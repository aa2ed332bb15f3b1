package memory

import (
	"cmp"
	"context"

	"github.com/redis/go-redis/v9"
)

// A paused master still sends PING to its replicas, which advances the replication offset. After
// the promotion, that PING puts the other members ahead of the successor, so they copy all data
// again. A hand-over therefore suspends the pings. The value itself records that, so any later
// round of any agent restores it. Until then, the Sentinels' messages keep idle links alive.
const (
	pingPeriodName = "repl-ping-replica-period"
	// suspendedPings is 63 years, in seconds.
	suspendedPings = "2000000011"
	// defaultPingPeriod is Redis' default.
	defaultPingPeriod = "10"
)

func suspendPings(ctx context.Context, master *redis.Client) error {
	return normalizeError(master.ConfigSet(ctx, pingPeriodName, suspendedPings).Err())
}

// resumePings changes a member's options so that suspended pings resume after the hand-over, and no sooner.
func (p *planner) resumePings(m *Member, options map[string]string) {
	wanted := cmp.Or(p.Cluster.Settings[pingPeriodName], defaultPingPeriod)
	if m.Info.Settings.Others[pingPeriodName] != suspendedPings || wanted == suspendedPings {
		return
	}

	if p.handoverHasEnded(m) {
		options[pingPeriodName] = wanted
	} else {
		delete(options, pingPeriodName)
	}
}
