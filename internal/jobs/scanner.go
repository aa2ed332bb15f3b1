package jobs

import (
	"context"
	"fmt"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/jobs/queue"
	"github.com/framedb/framedb/internal/jobs/schedule"
)

const (
	// window is how many objects of a job wait in memory for a worker, and minWindow is the least for
	// each bucket of a set.
	window    = 4096
	minWindow = 128

	// After a pass, a job that follows its folder rests for restFactor times as long as it took to
	// scan and count, and at least for minRest.
	restFactor = 10
	minRest    = 2 * time.Second
	// troubleRest is the pause after a bucket has failed.
	troubleRest = 3 * time.Second
)

// scanner finds the work in one bucket, in passes. Its goroutine belongs to the coordinator.
type scanner struct {
	c      *coordinator
	member *wire.PersistentInstance
	window int
	wake   chan struct{}
	// writeTurns has an element for each failure that is being stored. A dead bucket fills only its own.
	writeTurns chan struct{}
	// isClaimed is true once the bucket has the job's definition. Only the goroutine uses it.
	isClaimed bool

	// The remaining fields are guarded by coordinator.mu.

	// ready is the condition for which the goroutine waits, or nil.
	ready func() bool
	// abort ends the pass in progress. It is nil between passes.
	abort context.CancelFunc
	// isOutdated asks for a pass as soon as possible.
	isOutdated bool
	horizon    horizon
	linked     linkedFiles
	// cleanSince is the beginning of the latest pass that found no work within the horizon, by coordinator.clock.
	// It is 0 if a later one has found some.
	cleanSince uint64
	isClean    bool // the latest pass was one
	restsUntil time.Time
	// fruitless counts the passes in a row that have offered objects, and none was finished since.
	// lastTally is the scheduler's tally at the beginning of the latest pass.
	fruitless int
	lastTally schedule.Tally
	// trouble says why the bucket cannot be used. It lasts until a result is stored, or nothing is left.
	trouble string
	// retryAt is the earliest time of the next pass after trouble.
	retryAt time.Time

	// counted is the result of the latest count, and tallied the scheduler's tally at its beginning.
	isCounted bool
	counted   counts
	tallied   schedule.Tally
	// survey belongs to that count. It is nil while the listing lacks the files of a first scan.
	survey *survey
	// latest is the bucket as errUnlinkedLocked has last seen it. That looks at the links of watchedFolder.
	latest        *wire.PersistentInstance
	watchedFolder string
}

func newScanner(c *coordinator, member *wire.PersistentInstance, members int) *scanner {
	return &scanner{
		c: c, member: member, latest: member, watchedFolder: c.definition.Folder, window: max(window/members, minWindow),
		wake: make(chan struct{}, 1), writeTurns: make(chan struct{}, recordWriters),
	}
}

func (sc *scanner) run() {
	for sc.await(sc.c.ctx, sc.isDueLocked) == nil {
		p := sc.begin()
		err := p.run()
		if notes.IsSuperseded(err) {
			sc.c.supersede(err)
			return
		} else if isVerdict(err) {
			sc.c.end(err)
			return
		}
		sc.finish(p, err)
	}
}

// await returns when the condition holds. The coordinator evaluates it after each change.
func (sc *scanner) await(ctx context.Context, ready func() bool) error {
	c := sc.c
	c.mu.Lock()
	defer c.mu.Unlock()

	for ctx.Err() == nil && !ready() {
		sc.ready = ready
		c.mu.Unlock()
		select {
		case <-sc.wake:
		case <-ctx.Done():
		}
		c.mu.Lock()
		sc.ready = nil
	}
	return ctx.Err()
}

func (sc *scanner) nudgeLocked() {
	if sc.ready != nil && sc.ready() {
		queue.Signal(sc.wake)
	}
}

// isDueLocked reports whether the next pass should begin.
func (sc *scanner) isDueLocked() bool {
	c, id := sc.c, sc.member.ID
	hasRested := !time.Now().Before(sc.restsUntil)

	switch {
	case len(c.workers) == 0, time.Now().Before(sc.retryAt):
		return false
	case sc.isOutdated:
		return true
	case c.scheduler.Queued(id) > 0:
		return false
	case c.lastJoin > sc.cleanSince && c.scheduler.Open(id) == 0:
		// That worker ends only after a pass has found nothing. Objects that come back as changed
		// again and again must not cause one listing after the other.
		return hasRested || sc.fruitless < 2 || c.scheduler.Tally(id) != sc.lastTally
	}
	return hasRested && (c.isFollowed || !sc.isClean)
}

// isIdleLocked reports whether nothing is left, as far as is known.
func (sc *scanner) isIdleLocked() bool {
	return sc.isCounted && sc.countsLocked().left == 0 && sc.c.scheduler.Open(sc.member.ID) == 0
}

// countsLocked adds what has been finished since the latest count.
func (sc *scanner) countsLocked() counts {
	now, n := sc.c.scheduler.Tally(sc.member.ID), sc.counted
	done, failed := now.Done-sc.tallied.Done, now.Failed-sc.tallied.Failed

	n.Done += done
	n.Failed += failed
	n.left = max(n.left-done-failed, 0)
	n.ReadLocally += now.ReadLocally - sc.tallied.ReadLocally
	n.ReadRemotely += now.ReadRemotely - sc.tallied.ReadRemotely
	n.addParts(now.Parts.Minus(sc.tallied.Parts))
	return n
}

// interruptLocked gives up the pass and the waiting objects, so that the workers turn to other buckets.
func (sc *scanner) interruptLocked(reason string) {
	if sc.abort != nil {
		sc.abort()
	}

	sc.c.scheduler.Withdraw(sc.member.ID)
	sc.trouble, sc.retryAt = reason, time.Now().Add(troubleRest)
	sc.isClean, sc.isOutdated, sc.linked.isStale = false, true, true
}

func (sc *scanner) begin() *pass {
	c := sc.c
	c.mu.Lock()
	defer c.mu.Unlock()

	c.clock++
	p := &pass{scanner: sc, began: c.clock, runID: c.run, carried: c.scheduler.Keys(sc.member.ID), tallied: c.scheduler.Tally(sc.member.ID)}
	p.ctx, sc.abort = context.WithCancel(c.ctx)
	p.seenSince = p.began

	p.isFollowed = c.isFollowed
	if sc.horizon.began > c.lastStart {
		p.horizon = sc.horizon
	}

	if p.tallied != sc.lastTally {
		sc.fruitless, sc.lastTally = 0, p.tallied
	}

	sc.isOutdated = false
	c.scheduler.SetSupplying(sc.member.ID, sc.trouble == "") // nobody waits for a bucket that may be dead
	return p
}

func (sc *scanner) finish(p *pass, err error) {
	c := sc.c
	c.mu.Lock()
	defer c.mu.Unlock()

	switch {
	case p.ctx.Err() != nil: // it was interrupted
	case err != nil:
		sc.interruptLocked(fmt.Sprintf("bucket %s: %s", sc.member.ID, wire.AsError(err).Message))
	case p.awaited != nil:
		p.awaited.patience = max(scanPatience, 2*p.countTook)
		sc.isClean, sc.isOutdated = false, true
	default:
		sc.isClean = p.offered == 0 && len(p.carried) == 0
		sc.restsUntil = time.Now().Add(max(restFactor*(p.scanTook+p.countTook), minRest))
		if sc.isClean || (p.isFollowed && p.owed == 0) {
			sc.cleanSince = p.seenSince
		}

		if sc.isClean {
			sc.trouble, sc.fruitless = "", 0
		} else if p.offered > 0 {
			sc.fruitless++
		}
	}

	sc.abort()
	sc.abort = nil
	c.scheduler.SetSupplying(sc.member.ID, false)
	c.settleLocked()
}
