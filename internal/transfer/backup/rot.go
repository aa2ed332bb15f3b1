package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
)

const (
	// maxFaults is how many keys in a row may fail at a server that answers. More are an outage.
	maxFaults = 16
	// markTimeout bounds the marking of rotten pieces, which also follows an interruption.
	markTimeout = 30 * time.Second
)

// rot is the damage that one operation has found in S3. It is safe for concurrent use.
type rot struct {
	// sawOutage is set once a read has failed because of the server, and not because of its key.
	sawOutage atomic.Bool

	mu     sync.Mutex
	pieces map[piece]error // not marked yet, with their damage; guarded by mu
	faults int             // the failed requests since the last good one; guarded by mu
}

// unreadableError is the ErrCorrupt of a key for which the server answers with errors. An outage may
// begin in the same way.
type unreadableError struct{ error }

func (e unreadableError) Unwrap() error { return e.error }

func newRot() *rot { return &rot{pieces: map[piece]error{}} }

func (r *rot) add(p piece, damage error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.pieces[p.id()] = damage
}

// take returns the pieces, and forgets them. After an outage, it leaves out those that were only unreadable.
func (r *rot) take() map[piece]bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	pieces := map[piece]bool{}
	for p, damage := range r.pieces {
		if _, isUnreadable := errors.AsType[unreadableError](damage); !isUnreadable || !r.sawOutage.Load() {
			pieces[p] = true
		}
	}
	clear(r.pieces)
	return pieces
}

// countRequest returns how many requests in a row have failed.
func (r *rot) countRequest(hasFailed bool) int {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.faults++
	if !hasFailed {
		r.faults = 0
	}
	return r.faults
}

// read is like bucket.get. Servers with checksums of their own answer for rotten bytes with an error of
// the 500s. So it returns an ErrCorrupt if the key fails twice, while the server lists backups each time.
func (l location) read(ctx context.Context, key string, buf []byte, limit int64) (data []byte, err error) {
	for range 2 {
		data, _, err = l.medium.get(ctx, key, buf, limit)
		if err == nil {
			l.rot.countRequest(false)
		}
		if !isServerFault(err) {
			return data, err
		}
		if !l.answers(ctx) {
			l.rot.sawOutage.Store(true)
			return nil, err
		}
	}

	if l.rot.countRequest(true) > maxFaults {
		l.rot.sawOutage.Store(true)
		return nil, err
	}
	return nil, unreadableError{
		wire.Errorf(wire.CodeCorrupt, "the target cannot read %s, although it answers other requests: %s", key, wire.AsError(err).Message),
	}
}

func isServerFault(err error) bool {
	return wire.CodeOf(err) == wire.CodeUnavailable || wire.CodeOf(err) == wire.CodeOverloaded
}

// answers reports whether the server lists the backups.
func (l location) answers(ctx context.Context) bool {
	for _, err := range l.medium.list(ctx, l.headKey("")) {
		return err == nil
	}
	return ctx.Err() == nil
}

// markRotten marks the pieces that were found damaged. No backup of any version uses a marked piece, so
// the next one uploads its bytes again. A sweep keeps the piece and the mark while an older backup has it.
func (l location) markRotten(ctx context.Context, rotten map[piece]bool) error {
	if len(rotten) == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), markTimeout)
	defer cancel()

	marked, err := l.marked(ctx)
	if err != nil {
		return err
	}
	maps.DeleteFunc(rotten, func(p piece, _ bool) bool { return marked[p] })

	for batch := range slices.Chunk(slices.Collect(maps.Keys(rotten)), maxMark) {
		if err := l.putMark(ctx, batch); err != nil {
			return err
		}
	}
	return nil
}

// withRotMarked marks what an operation has found, and adds a failure of that to its outcome.
func (l location) withRotMarked(ctx context.Context, outcome error) error {
	err := l.markRotten(ctx, l.rot.take())
	if err == nil {
		return outcome
	}

	l.log.Warn("damaged pieces of a backup could not be marked, so later backups may use them", "error", err)
	if outcome == nil {
		return nil
	}
	return fmt.Errorf("%w. Later backups may use the damaged pieces, because they could not be marked: %v", outcome, err)
}

// getPieceOrTwin is like getPiece. For a damaged piece, it tries those with the same content that
// other runs have uploaded.
func (l location) getPieceOrTwin(ctx context.Context, p piece, buf []byte) ([]byte, error) {
	data, damage := l.getPiece(ctx, p, buf)
	if wire.CodeOf(damage) != wire.CodeCorrupt {
		return data, damage
	}

	prefix := p.content.keyPrefix()
	for o, err := range l.medium.list(ctx, l.data()+prefix) {
		if err != nil {
			return nil, err
		}
		if twin, ok := parsePiece(prefix + o.key); ok && twin != p.id() {
			if data, err := l.getPiece(ctx, twin, buf); wire.CodeOf(err) != wire.CodeCorrupt {
				return data, err
			}
		}
	}
	return nil, damage
}
