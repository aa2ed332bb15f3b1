package memory

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/sentinel"
)

// failBack makes Sentinel replace a master by a follower with a longer log. It does nothing until the
// Sentinels are ready for that. Sentinel demotes the master, whose data stays until the heir releases a copy.
func (c *guardedCluster) failBack(ctx context.Context, seen *Observation, master, heir *Member, joined int) error {
	reports := c.sentinels.Ask(ctx, seen.sentinels())
	leader := failBackLeader(reports, master.redis(), heir.redis(), joined)
	if leader == nil {
		return nil
	}

	// A silent Sentinel has delayed the reports, and another agent may have begun meanwhile.
	at := []wire.Endpoint{leader.Sentinel}
	if again := c.sentinels.Ask(ctx, at)[0]; !isCalm(&again, master.redis(), leader.Epoch) {
		return nil
	}

	// Sentinel refuses a replica that lost its link ten down-after periods ago. The owner restores the period.
	if outage := heir.Info.linkDownFor; outage > toleratedPeriods*time.Duration(leader.DownAfter)*time.Millisecond {
		longer := map[string]string{"down-after-milliseconds": strconv.FormatInt(outage.Milliseconds(), 10)}
		if err := c.sentinels.Set(ctx, leader.Sentinel, longer); err != nil {
			return err
		}
	}

	c.log.Warn("replacing a master that may lack acknowledged writes", "master", master.ID, "by", heir.ID)
	return c.sentinels.FailoverAsAgent(ctx, at)
}

// failBackLeader returns the first Sentinel that would promote the heir, so that all agents ask the same one.
// It returns nil unless most Sentinels answer and all of those are calm, because overlapping failovers
// leave Sentinels that never agree.
func failBackLeader(reports []sentinel.Report, master, heir wire.Endpoint, joined int) *sentinel.Report {
	reports = slices.DeleteFunc(slices.Clone(reports), func(r sentinel.Report) bool { return r.Err != nil })
	if len(reports) <= joined/2 {
		return nil
	}
	if slices.ContainsFunc(reports, func(r sentinel.Report) bool { return !isCalm(&r, master, reports[0].Epoch) }) {
		return nil
	}

	for i := range reports {
		if best := bestCandidates(&reports[i]); len(best) == 1 && best[0].Endpoint == heir {
			return &reports[i]
		}
	}
	return nil
}

// isCalm reports whether a Sentinel names the master in that epoch, reaches it, and leads no failover.
func isCalm(r *sentinel.Report, master wire.Endpoint, epoch uint64) bool {
	return r.Err == nil && r.Master == master && r.Epoch == epoch && r.Flags == "master"
}
