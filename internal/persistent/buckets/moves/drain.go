package moves

import (
	"context"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// drainLimit is how long a pause waits for the calls in progress. New calls wait meanwhile, so a
// longer limit saves longer uploads, and extends the pause for all others.
const drainLimit = 10 * time.Second

// Drain lets the calls on all live agents finish, before the caller stops a bucket's database. Raft must
// already hold back new calls. It gives up after drainLimit, and skips an agent that fails or lacks the route.
func (s *Service) Drain(ctx context.Context, p *wire.PersistentInstance) {
	ctx, cancel := context.WithTimeout(ctx, drainLimit)
	defer cancel()

	var agents sync.WaitGroup
	defer agents.Wait()

	for node, isAlive := range s.cfg.Alive() {
		if !isAlive {
			continue
		}

		agents.Go(func() {
			if err := s.drainNode(ctx, p, node); err != nil {
				s.cfg.Logger.Warn("the pause of a bucket may interrupt calls", "framedb_id", p.ID, "node", node, "err", err)
			}
		})
	}
}

func (s *Service) drainNode(ctx context.Context, p *wire.PersistentInstance, node wire.NodeName) error {
	if node == s.cfg.Node {
		return s.DrainHere(ctx, p.ID)
	}

	return s.cfg.Peers.Dir(p, node).Drain(ctx)
}

// DrainHere waits until this agent has learned of a bucket's pause, and its earlier calls have finished.
func (s *Service) DrainHere(ctx context.Context, id wire.FrameDBID) error {
	if err := s.cfg.Raft.CatchUp(ctx); err != nil {
		return err
	}
	return s.cfg.Drain(ctx, id)
}
