package memory

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Sentinel schedules its polls by the wall clock. After the clock is set back, it polls nothing until
// the previous time has come again. It still answers, but neither sees a failure nor ends a failover.

// toleratedStall is the longest such pause that is left to end by itself.
const toleratedStall = 10 * time.Second

// stopSentinel shuts a Sentinel down. The driver then starts it, as after a crash.
type stopSentinel struct {
	member   wire.FrameDBID
	sentinel wire.Endpoint
}

func (a stopSentinel) String() string {
	return fmt.Sprintf("restart the Sentinel of %s, whose clock was set back", a.member)
}

// restartStalledSentinel restarts one Sentinel at a time, so that clients can still find the master.
// It does not wait for a member that is wholly down, because that may be the master to replace.
func (p *planner) restartStalledSentinel() {
	var stalled *Member
	for i := range p.Seen.Members {
		m := &p.Seen.Members[i]
		if m.Says.Err != nil && m.Answers() {
			return
		}
		if stalled == nil && m.Says.Err == nil && m.Says.InfoAge < -toleratedStall {
			stalled = m
		}
	}

	if stalled != nil {
		p.do(stopSentinel{stalled.ID, stalled.sentinel()})
	}
}

func (w *worker) stopSentinel(ctx context.Context, a stopSentinel) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()

	err := w.cfg.Record.conns.At(a.sentinel).Shutdown(ctx).Err()
	if errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.ECONNREFUSED) {
		return nil // it has exited
	}
	return normalizeError(err)
}
