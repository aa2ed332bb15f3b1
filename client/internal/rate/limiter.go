package rate

import (
	"context"
	"sync"
	"time"

	"github.com/framedb/framedb/internal/lib/retry"
)

// DefaultMaxOutage is how long refusals are no attempts, unless the program says otherwise.
const DefaultMaxOutage = 2 * time.Minute

const (
	// firstRest is how long an object waits after its second refusal.
	firstRest = 250 * time.Millisecond
	// minRefusals is how many refusals an object has before they count. It may have waited long for each turn.
	minRefusals = 5
	// idle is the time without a call after which a refusal begins another outage.
	idle = time.Minute
	// credit is how many errors of a kind lower the rate, after an object has got over one.
	credit = 20
	// maxNames bounds the objects, and the kinds of errors, that are remembered.
	maxNames = 10_000
)

// history is what is known of an object whose last call has not succeeded.
type history struct {
	refusals                 int
	refusedSince, restsUntil time.Time
	errorKind                string
}

// Limiter gives permits in the order in which they were asked for. It is safe for concurrent use.
type Limiter struct {
	maxOutage time.Duration
	// first has an element while a call is the next to begin. changed wakes that call.
	first, changed chan struct{}

	mu sync.Mutex
	// The remaining fields are guarded by mu.
	finder    *finder
	histories map[string]*history
	credits   map[string]int
	// refusedSince is zero if a call has succeeded since the last refusal. due is when that has allowed another call.
	refusedSince, due time.Time
}

// NewLimiter returns a Limiter that holds up no call before the first refusals.
func NewLimiter(workers int, maxOutage time.Duration) *Limiter {
	return &Limiter{
		maxOutage: maxOutage, first: make(chan struct{}, 1), changed: make(chan struct{}, 1),
		finder: newFinder(workers), histories: map[string]*history{}, credits: map[string]int{},
	}
}

// Permit is the right to make one call. Report its outcome, if it has one, and then call Release.
type Permit struct {
	limiter    *Limiter
	call       call
	names      []string
	isReleased bool // guarded by Limiter.mu
}

// Acquire waits for the turn of a call for the objects of these names. It calls idle before it waits.
//
// Errors: that of ctx.
func (l *Limiter) Acquire(ctx context.Context, names []string, idle func()) (*Permit, error) {
	permit, rest := l.tryAcquire(names)
	if permit != nil {
		return permit, nil
	}

	idle()
	if !retry.Sleep(ctx, rest) {
		return nil, ctx.Err()
	}

	select {
	case l.first <- struct{}{}:
		defer func() { <-l.first }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	for {
		permit, delay := l.acquireFirst(names)
		if permit != nil {
			return permit, nil
		}

		select {
		case <-time.After(min(delay, maxGap)):
		case <-l.changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// tryAcquire returns a permit if that takes no waiting, and otherwise how long the objects themselves must rest.
func (l *Limiter) tryAcquire(names []string) (_ *Permit, rest time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()

	now := time.Now()
	for _, name := range names {
		if h := l.histories[name]; h != nil {
			rest = max(rest, h.restsUntil.Sub(now))
		}
	}

	if rest > 0 || len(l.first) > 0 || l.finder.delay(now) > 0 {
		return nil, rest
	}
	return &Permit{limiter: l, call: l.finder.begin(now), names: names}, 0
}

func (l *Limiter) acquireFirst(names []string) (*Permit, time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()

	now := time.Now()
	if delay := l.finder.delay(now); delay > 0 {
		return nil, delay
	}
	return &Permit{limiter: l, call: l.finder.begin(now), names: names}, 0
}

// Outage returns for how long calls have been refused, while none has succeeded.
func (l *Limiter) Outage() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.refusedSince.IsZero() || time.Since(l.due) > idle {
		return 0
	}
	return time.Since(l.refusedSince)
}

// Release frees the call's place. It may be called again, and early for a call that may hang.
func (p *Permit) Release() {
	l := p.limiter
	l.mu.Lock()
	defer l.mu.Unlock()

	if !p.isReleased {
		p.isReleased = true
		l.finder.end()
	}

	select {
	case l.changed <- struct{}{}:
	default:
	}
}

// Succeed reports that the call has succeeded.
func (p *Permit) Succeed() {
	l := p.limiter
	l.mu.Lock()
	defer l.mu.Unlock()

	l.finder.noteSuccess(p.call, time.Now())
	l.refusedSince = time.Time{}

	for _, name := range p.names {
		if h := l.histories[name]; h != nil && h.errorKind != "" && len(l.credits) < maxNames {
			l.credits[h.errorKind] = credit
		}
		delete(l.histories, name)
	}
}

// Fail reports an error that is not a refusal. It lowers the rate if errors of that kind pass.
func (p *Permit) Fail(kind string) {
	if len(p.names) != 1 { // a batch may have failed for its size
		return
	}

	l := p.limiter
	l.mu.Lock()
	defer l.mu.Unlock()

	h := l.historyLocked(p.names[0])
	if h.errorKind == "" && l.credits[kind] > 0 {
		l.credits[kind]--
		l.finder.noteOverload(p.call, time.Now())
	}
	h.errorKind = kind
}

// Refuse reports a refusal. It returns false if that is an attempt, because the refusals of the process, or
// those of an object, have lasted too long.
func (p *Permit) Refuse(retryAfter time.Duration) (isExcused bool) {
	l := p.limiter
	l.mu.Lock()
	defer l.mu.Unlock()

	now := time.Now()
	if l.refusedSince.IsZero() || p.call.began.Sub(l.due) > idle {
		l.refusedSince = now
	}
	left := l.maxOutage - now.Sub(l.refusedSince)
	retryAfter = max(min(retryAfter, left), 0)
	if due := now.Add(retryAfter); due.After(l.due) {
		l.due = due
	}

	if left <= 0 {
		l.finder.endPause() // from here on, the agent decides when to call
		return false
	}
	for _, name := range p.names {
		if h := l.histories[name]; h != nil && h.refusals >= minRefusals && now.Sub(h.refusedSince) >= l.maxOutage {
			return false
		}
	}

	for _, name := range p.names {
		h, rest := l.historyLocked(name), time.Duration(0)
		if h.refusals == 0 {
			h.refusedSince = now
		} else {
			rest = min(firstRest<<min(h.refusals-1, 10), maxPause, left)
		}
		h.refusals++
		h.restsUntil = now.Add(max(retryAfter, rest))
	}
	l.finder.noteRefusal(p.call, now, retryAfter)
	return true
}

func (l *Limiter) historyLocked(name string) *history {
	if h := l.histories[name]; h != nil {
		return h
	}

	for other := range l.histories {
		if len(l.histories) < maxNames {
			break
		}
		delete(l.histories, other)
	}
	l.histories[name] = &history{}
	return l.histories[name]
}
