package session

import (
	"time"

	"github.com/framedb/framedb/internal/jobs/notes"
)

const (
	// aheadTime is how much work a quick worker holds. That includes its results until they are stored, so
	// it also bounds the finished calls that the death of an agent repeats.
	aheadTime = 500 * time.Millisecond
	// minAhead is the least that makes a worker quick. So an item takes it 25 ms at most.
	minAhead = 20
	// minResults is how many results a worker needs before it can be quick.
	minResults = 32

	// A pace is reviewed after reviewTime of calls, or after reviewResults.
	reviewTime    = 50 * time.Millisecond
	reviewResults = 64
)

// pace finds out how many items a worker finishes in aheadTime. It counts only the time in which the
// function runs, because a worker that waits for its agent would never seem quick.
type pace struct {
	// ahead is that number, or 0 if the worker is not quick.
	ahead int
	// usual is how many items the worker gets in any case.
	usual int
	// inlineBytes is that of the worker's hello.
	inlineBytes int64

	since time.Time // zero while the function does not run
	total int       // of all results
	// recent has not been reviewed yet. past is halved at each review.
	recent, past sample

	distance distance
}

// sample is a number of results, and what they took.
type sample struct {
	results, bytes int64
	busy           time.Duration
	// cached is the part of bytes that distant inputs take in the cache, and not in memory.
	cached int64
}

// aheadBytes bounds the bytes of a quick worker's items with those of their results.
func (p *pace) aheadBytes() int64 { return max(maxInlineBytes, p.inlineBytes) / 2 }

// noteBusy says whether the function runs from now on.
func (p *pace) noteBusy(isBusy bool, now time.Time) {
	if !p.since.IsZero() {
		p.recent.busy += now.Sub(p.since)
	}

	p.since = time.Time{}
	if isBusy {
		p.since = now
	}
}

// noteResult counts a result with the bytes of both itself and its input. A failure counts only with its
// time, so a function that fails quickly is not quick.
func (p *pace) noteResult(bytes int64) {
	if p.since.IsZero() {
		return // the worker has sent no start, so its time is unknown
	}

	p.total++
	p.recent.results++
	p.recent.bytes += bytes
}

// review reports whether ahead has changed.
func (p *pace) review() bool {
	if p.recent.busy < reviewTime && p.recent.results < p.resultsPerReview() {
		return false
	}

	all := sample{
		results: p.past.results/2 + p.recent.results, bytes: p.past.bytes/2 + p.recent.bytes,
		busy: p.past.busy/2 + p.recent.busy, cached: p.past.cached/2 + p.recent.cached,
	}
	p.past, p.recent = all, sample{}

	byTime := all.results * int64(aheadTime) / max(int64(all.busy), 1)
	byBytes := all.results * p.aheadBytes() / max(all.bytes, 1)
	ahead := int(min(byTime, byBytes, notes.MaxAhead, 2*int64(p.total))) // a few quick calls prove little
	if ahead < minAhead || ahead <= p.usual || p.total < minResults {
		ahead = 0
	}
	ahead = max(ahead, p.aheadForDistance(all))

	hasChanged := ahead != p.ahead
	p.ahead = ahead
	return hasChanged
}
