package agent

import (
	"fmt"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/findings"
	"github.com/framedb/framedb/internal/fleet/placement"
)

// partialLossFindings reports the clusters that have recently gone on without some of their writes.
func partialLossFindings(owned []*wire.Cluster, now time.Time) (list []wire.Finding) {
	for _, c := range owned {
		loss := c.Status.PartialLoss
		if now.Sub(loss.At) > lossNoticeFor {
			continue
		}

		f := wire.Finding{
			Grade: wire.GradeWrong, Check: findings.Frames, Cluster: c.Name,
			What:    fmt.Sprintf("cluster %s may have lost writes at %s: %s", c.Name, loss.At.UTC().Format(time.RFC3339), causeOfLoss(loss)),
			Remedy:  "Send the latest frames and objects again, and repeat the latest deletions. This counts as a problem for 15 minutes.",
			Command: "framedb cluster info " + string(c.Name) + " -o json",
		}
		if now.Sub(loss.At) > placement.LossProblemFor {
			f.Grade, f.Notice = wire.GradeWarning, true
		}
		list = append(list, f)
	}
	return list
}

func causeOfLoss(loss wire.PartialLoss) string {
	switch loss.Cause {
	case wire.LossForced:
		return fmt.Sprintf("a forced failover or the removal of a node gave up what %s lacked", loss.Master)
	case wire.LossOutdatedMaster:
		return fmt.Sprintf("a member with older data was master, until the newer backup of %s replaced that data", loss.Master)
	}
	return fmt.Sprintf("no member had the newest data any more, so it went on with what %s had", loss.Master)
}
