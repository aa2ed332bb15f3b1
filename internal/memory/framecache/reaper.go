package framecache

import (
	"context"
	_ "embed"
	"errors"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

const (
	// reapBatch bounds the frames of one call, so that it takes Redis about a millisecond.
	reapBatch = 256
	// reapInterval is the pause between two calls. It grows to reapIdle while nothing changes.
	reapInterval, reapIdle = 100 * time.Millisecond, time.Second
	// reapAfter is how many bytes of new frames cut the pause short.
	reapAfter = 16 << 20
	// reapTimeout bounds a call.
	reapTimeout = 5 * time.Second
	// incompleteTimeout is how long a frame may lack its descriptor or its mark. The last write of a dead
	// writer may still be under way, or the agent may have asked a former master.
	incompleteTimeout = 2 * time.Second
)

// The states of a local frame in Redis.
const (
	isAnnounced = iota
	isUnannounced
	isDeleted // or overwritten in Redis; the script has now deleted its descriptor
	isReplaced
	isAbsent
	isForwarded // it lives on under the name of a stage's source
)

// stateScript returns the state of each frame; reaper.lua describes its arguments.
//
//go:embed reaper.lua
var stateScript string

// reaper frees the local frames of one cluster when Redis has deleted their counts. It asks
// instead of being told, so it does not matter who deletes a frame, or how.
type reaper struct {
	store   *Store
	cluster wire.ClusterName
	script  *redis.Script
	wake    chan struct{}

	queue []*localFrame // guarded by Store.mu: those to inspect next come first
	added int64         // guarded by Store.mu: bytes of new frames since the last call
}

// reapLocked queues a frame for its cluster's reaper, which it starts if necessary.
func (s *Store) reapLocked(l *localFrame) {
	if s.closed {
		return
	}
	r := s.locals.reapers[l.cluster]
	if r == nil {
		r = &reaper{store: s, cluster: l.cluster, script: redis.NewScript("#!lua flags=allow-oom\n" + stateScript), wake: make(chan struct{}, 1)}
		s.locals.reapers[l.cluster] = r
		s.work.Go(r.run)
	}
	r.queue = append(r.queue, l)
	if r.added += l.bytes; r.added >= min(reapAfter, s.localLimit()/8) {
		signal(r.wake)
	}
}

func (s *Store) wakeReapersLocked() {
	for _, r := range s.locals.reapers {
		signal(r.wake)
	}
}

// run inspects the frames in turn until none is left.
func (r *reaper) run() {
	for pause := reapInterval; ; {
		select {
		case <-time.After(pause):
		case <-r.wake:
		case <-r.store.ctx.Done():
			return
		}
		batch := r.next()
		if len(batch) == 0 {
			return
		}
		gone := make([]bool, len(batch))
		r.store.contain(func() { r.findGone(batch, gone) })
		r.finish(batch, gone)
		if pause = min(2*pause, reapIdle); len(batch) == reapBatch || slices.Contains(gone, true) {
			pause = reapInterval
		}
		if len(batch) == reapBatch && slices.Contains(gone, true) {
			signal(r.wake)
		}
	}
}

// next takes frames from the queue. If there are none, the reaper must end.
func (r *reaper) next() (batch []*localFrame) {
	r.store.mu.Lock()
	defer r.store.unlock()
	n := min(len(r.queue), reapBatch)
	batch, r.queue, r.added = r.queue[:n:n], r.queue[n:], 0
	if n == 0 {
		delete(r.store.locals.reapers, r.cluster)
	}
	return batch
}

func (r *reaper) finish(batch []*localFrame, gone []bool) {
	r.store.mu.Lock()
	defer r.store.unlock()
	for i, l := range batch {
		if gone[i] {
			r.store.releaseLocalLocked(l)
		} else {
			r.queue = append(r.queue, l)
		}
	}
}

// findGone sets gone for the frames that nobody can ask for any more. If Redis does not answer,
// they all stay.
func (r *reaper) findGone(batch []*localFrame, gone []bool) {
	ctx, cancel := context.WithTimeout(r.store.ctx, reapTimeout)
	defer cancel()
	to, err := r.store.cfg.Local.Cluster(r.cluster)
	if err != nil {
		for i := range gone {
			gone[i] = errors.Is(err, wire.ErrNotFound)
		}
		return
	}
	states, err := r.states(ctx, to, batch)
	if err != nil {
		r.store.log.Debug("cannot look for deleted local frames", "cluster", r.cluster, "err", err)
		return
	}
	for i, state := range states {
		var announce bool
		if gone[i], announce = batch[i].decide(state, time.Now()); announce {
			clusterpool.Groups(to).Announce(ctx, []groupstore.Announcement{batch[i].announcement()}) // tried again in the next round
		}
	}
}

func (r *reaper) states(ctx context.Context, to *frames.Cluster, batch []*localFrame) ([]int64, error) {
	rdb, err := to.Redis(ctx)
	if err != nil {
		return nil, err
	}
	args := append(make([]any, 0, 1+4*len(batch)), groupstore.NamesTTL.Milliseconds())
	for _, l := range batch {
		args = append(args, l.frame.String(), l.descriptor, l.sizes[0].mark, groupstore.NamesPrefix+l.id)
	}
	return r.script.Run(ctx, rdb, nil, args...).Int64Slice()
}

// decide decides whether a frame in this state is gone. It also reports whether the frame must
// be announced: if its writer failed to, nobody else knows its sizes.
func (l *localFrame) decide(state int64, now time.Time) (gone, announce bool) {
	l.stored = l.stored || state == isAnnounced || state == isUnannounced || state == isForwarded
	switch {
	case state == isDeleted, state == isReplaced && l.stored:
		return true, false
	case state == isAnnounced, state == isForwarded, state == isUnannounced && l.marked: // another writer has reused the name
		l.marked, l.incompleteSince = true, time.Time{}
		return false, false
	case l.incompleteSince.IsZero():
		l.incompleteSince = now
	}
	overdue := now.Sub(l.incompleteSince) >= incompleteTimeout
	return overdue && state != isUnannounced, overdue && state == isUnannounced
}

func (l *localFrame) announcement() groupstore.Announcement {
	a := groupstore.Announcement{Frame: l.frame, Format: l.format}
	for _, f := range l.sizes {
		_, size, _ := wire.ParseDataKey(f.key)
		a.Sizes = append(a.Sizes, size)
	}
	return a
}
