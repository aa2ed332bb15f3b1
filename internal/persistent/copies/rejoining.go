package copies

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/naming"
)

// rejoinTimeout is how long a new agent waits for its members.
const rejoinTimeout = 5 * time.Minute

// Rejoining tells when the members of a new agent are synced again. Raft alone cannot, because it may
// still have what the previous agent reported. The zero value is ready for use.
type Rejoining struct {
	joined sync.Map // the IDs of the instances
	isOver atomic.Bool
}

// Joined notes that this node's member of an instance is synced.
func (r *Rejoining) Joined(id wire.FrameDBID) { r.joined.Store(id, true) }

// Check returns an error while a member on the node has yet to join others that run. After its first
// success, it always succeeds. uptime is that of the agent.
func (r *Rejoining) Check(rows []*wire.PersistentInstance, node wire.NodeName, uptime time.Duration) error {
	if r.isOver.Load() || uptime >= rejoinTimeout {
		return nil
	}

	for _, row := range rows {
		_, isMember := MemberOn(row, node)
		_, hasJoined := r.joined.Load(row.ID)
		if isMember && !hasJoined && Synced(row) > 0 && row.Status.Phase != wire.PhaseRemoving {
			return wire.Errorf(wire.CodeUnavailable, "its copy of %s is not complete yet: see %s", row.ID, naming.Command(row, "info"))
		}
	}

	r.isOver.Store(true)
	return nil
}
