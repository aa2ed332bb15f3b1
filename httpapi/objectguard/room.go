package objectguard

import (
	"context"
	"io"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/yamlfile"
	"github.com/framedb/framedb/internal/persistent/buckets"
)

// sharePercent is how full a narrow token may make an instance that other sources use. At 90 %,
// waiting frames and old recordings are deleted, and a stored value can take a quarter more than
// its size.
const sharePercent = 70

// inTransit is what Redis needs beside the object while it receives it.
const inTransit = 4 << 20

// ledger counts the bytes that this agent has admitted to an instance, and those among them
// whose writes have ended. Guard.mu guards it.
type ledger struct{ admitted, ended int64 }

// room is what one write may add to an instance.
type room struct {
	guard  *Guard
	id     wire.FrameDBID
	ledger *ledger
	bound  int64 // for ledger.admitted
	held   int64
}

// reserve takes the room for size bytes, or for none if size is negative. It returns nil if the write has no limit.
func (g *Guard) reserve(ctx context.Context, scope *web.Scope, id wire.FrameDBID, size int64) (*room, error) {
	if scope == nil {
		return nil, nil
	}
	r := &room{guard: g, id: instanceOf(id)}
	if !slices.ContainsFunc(g.usersOf(g.cfg.View(), r.id).sources, func(s wire.SourceID) bool { return scope.Source(string(s)) != nil }) {
		return nil, nil
	}
	g.mu.Lock()
	if g.ledgers[r.id] == nil {
		g.ledgers[r.id] = &ledger{}
	}
	r.ledger = g.ledgers[r.id]
	ended := r.ledger.ended // the measurement may miss all later writes
	g.mu.Unlock()
	used, limit, err := g.measure(ctx, r.id)
	if err != nil || limit == 0 {
		return nil, err
	}
	r.bound = ended + limit/100*sharePercent - used
	return r, r.take(max(size, 0))
}

// measure returns a limit of 0 if the instance has none that FrameDB knows.
func (g *Guard) measure(ctx context.Context, id wire.FrameDBID) (used, limit int64, err error) {
	v := g.cfg.View()
	p, persistent := v.Persistent(id)
	switch {
	case !persistent:
		if used, limit, err = g.cfg.Memory(ctx, v, wire.ClusterName(id)); err != nil {
			err = web.RetryableError(wire.CodeUnavailable, "cannot find out how full %s is: %v", id, err)
		}
		return used, limit, err
	case p.Layout().IsBucket():
		used, err = g.cfg.Usage(ctx, id)
		return used, buckets.Limit(p), err
	case p.External != nil:
		return 0, 0, nil
	}
	used, err = g.cfg.Usage(ctx, id)
	return used, yamlfile.StorageBytes(p.StorageSize), err
}

func (r *room) take(n int64) error {
	r.guard.mu.Lock()
	defer r.guard.mu.Unlock()
	if n > r.bound-r.ledger.admitted-min(r.held+n, inTransit) {
		return wire.Errorf(wire.CodeDiskFull, "a narrow token may fill %s only to %d %%, because other sources need the rest: delete objects, raise its limit, or use another instance", r.id, sharePercent)
	}
	r.ledger.admitted, r.held = r.ledger.admitted+n, r.held+n
	return nil
}

// grow takes what the room lacks for size bytes.
func (r *room) grow(size int64) error {
	if size <= r.held {
		return nil
	}
	return r.take(size - r.held)
}

type limited struct {
	room *room
	body io.Reader
	read int64
}

func (l *limited) Read(p []byte) (int, error) {
	n, err := l.body.Read(p)
	l.read += int64(n)
	if err := l.room.grow(l.read); err != nil {
		return 0, err
	}
	return n, err
}

func (r *room) release() {
	r.guard.mu.Lock()
	defer r.guard.mu.Unlock()
	r.ledger.ended, r.held = r.ledger.ended+r.held, 0
}
