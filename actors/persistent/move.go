package persistent

import (
	"context"
	"fmt"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// pauseForMove stops the database of a bucket, so that its new node can copy it. Only a round may say that it has
// stopped, because an earlier round could otherwise still start it.
func (w *worker) pauseForMove(ctx context.Context, row *wire.PersistentInstance) (reason string, err error) {
	if row.Move.Stage == wire.MovePausing {
		w.cfg.Buckets.Moves().Drain(ctx, row)
	}

	w.cfg.Record.past = Past{}
	if err := w.stop(ctx); err != nil {
		return "", err
	}

	if row.Move.Stage == wire.MovePausing {
		_, err = w.cfg.Store.Propose(ctx, "", state.NextMove(row, wire.MovePaused, row.Move.Reason))
	}
	return fmt.Sprintf("it pauses while its database moves to node %s", row.Move.To), err
}
