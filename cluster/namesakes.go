package cluster

import (
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/framedb/framedb/client/wire"
)

// namesakeKept is how long a name conflict is reported after it was last seen. It must
// span the gap between two exchanges, which is up to joinSlow. A higher value reports
// resolved conflicts for longer.
const namesakeKept = 4 * joinSlow

// namesakes records agents that use the name of another live agent. memberlist calls it
// with its own lock held, so it must not block or call memberlist.
type namesakes struct {
	mu   sync.Mutex
	seen map[wire.NodeName]namesake // guarded by mu: the latest conflicting agent for each name
}

type namesake struct {
	Member
	at time.Time
}

var _ memberlist.ConflictDelegate = (*namesakes)(nil)

func newNamesakes() *namesakes { return &namesakes{seen: map[wire.NodeName]namesake{}} }

func (s *namesakes) NotifyConflict(_, other *memberlist.Node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	m := memberOf(other, true)
	s.seen[m.Name] = namesake{m, time.Now()}
}

func (s *namesakes) list() []Member {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []Member
	for name, n := range s.seen {
		if time.Since(n.at) > namesakeKept {
			delete(s.seen, name)
			continue
		}
		all = append(all, n.Member)
	}
	return all
}

// Namesakes returns the agents that claimed another member's name within the last minute.
// An agent that restarts at a new address conflicts with itself until its old address is
// declared dead, so query both addresses before acting.
func (c *Cluster) Namesakes() []Member { return c.namesakes.list() }
