package memory

import (
	"fmt"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// stalemateAfter is how long Sentinel has for a promotion while the master could start again. It
// exceeds the 30 s for which a Sentinel may suspend its work.
const stalemateAfter = 40 * time.Second

// shutDown ends a Redis, which first syncs its backup.
type shutDown struct {
	member wire.FrameDBID
	redis  wire.Endpoint
}

func (a shutDown) String() string {
	return fmt.Sprintf("restart %s, which Sentinel does not promote", a.member)
}

// endStalemate restarts the replicas of a cluster with backup if Sentinel promotes none of them, as
// after a long disconnection. The driver then chooses among all backups. endStalemate returns since
// when the stalemate has lasted, or zero.
func (p *planner) endStalemate() time.Time {
	mayChange := func(m Member) bool {
		return m.Redis.Absent || (m.Redis.Running && (!m.Answers() || m.reportsMaster() || m.Info.Syncing || m.lacksBackup))
	}
	named := p.Seen.memberAt(p.master)
	if !p.Cluster.Backup || !p.agreed || (named != nil && named.Redis.Running) || slices.ContainsFunc(p.Seen.Members, mayChange) {
		return time.Time{}
	}

	since := p.Past.stalemateSince
	if since.IsZero() {
		return p.Now
	}
	if p.Now.Sub(since) < stalemateAfter {
		return since
	}

	for i := range p.Seen.Members {
		if m := &p.Seen.Members[i]; m.Redis.Running {
			p.do(shutDown{member: m.ID, redis: m.redis()})
		}
	}
	return time.Time{}
}
