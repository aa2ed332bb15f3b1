package session

import "time"

const (
	// maxDistantAhead bounds the items that a worker holds because its inputs are distant.
	maxDistantAhead = 512
	// distantGrowth is how many such items each result justifies. A few quick calls prove little.
	distantGrowth = 8
)

// distance is what a pace knows of inputs that are read over the network. A worker needs enough items to stay busy while
// others are fetched, and while their stamps are compared after the call. A slow function needs no more than usual.
type distance struct {
	// latency is a moving average of the time of one fetch.
	latency time.Duration
	// room is how many bytes may be fetched ahead into the cache.
	room int64
	// lastResult is the pace's total at the latest result of a distant input, or 0.
	lastResult int
}

func (d *distance) noteFetch(took time.Duration) {
	if d.latency == 0 {
		d.latency = took
	}
	d.latency += (took - d.latency) / 8
}

// noteDistantResult follows noteResult for an input that was fetched ahead, and takes these bytes in the cache.
func (p *pace) noteDistantResult(cached, room int64) {
	if !p.since.IsZero() {
		p.recent.cached += cached
		p.distance.room, p.distance.lastResult = room, p.total
	}
}

func (p *pace) hasDistantInputs() bool {
	return p.distance.lastResult > 0 && p.total-p.distance.lastResult < reviewResults
}

// resultsPerReview is small at the beginning of distant inputs, where each round of items costs a round trip.
func (p *pace) resultsPerReview() int64 {
	if p.hasDistantInputs() {
		return int64(min(max(p.total/4, 1), reviewResults))
	}
	return reviewResults
}

// aheadForDistance returns how many items the worker needs for its distant inputs, or 0 if the usual number will do.
func (p *pace) aheadForDistance(all sample) int {
	if !p.hasDistantInputs() {
		return 0
	}

	byTime := all.results * int64(aheadTime+2*p.distance.latency) / max(int64(all.busy), 1)
	byMemory := all.results * p.aheadBytes() / max(all.bytes-all.cached, 1)
	ahead := min(byTime, byMemory, maxDistantAhead, distantGrowth*int64(p.total))
	if all.cached > 0 {
		ahead = min(ahead, all.results*p.distance.room/all.cached)
	}

	// A return to 0 recalls items that have been fetched, so it must not follow each small change.
	if int(ahead) > p.usual || (p.ahead > 0 && int(ahead) > p.usual/2) {
		return max(int(ahead), p.usual)
	}
	return 0
}
