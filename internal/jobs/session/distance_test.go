package session

import (
	"testing"
	"time"

	"github.com/framedb/framedb/internal/jobs/schedule"
)

// distantCalls is a stretch of equal calls, whose inputs take 75 ms to fetch.
type distantCalls struct {
	count    int
	each     time.Duration
	bytes    int64
	isCached bool
}

func (c distantCalls) run(p *pace, now *time.Time) {
	for range c.count {
		p.distance.noteFetch(75 * time.Millisecond)
		p.noteBusy(true, *now)
		*now = now.Add(c.each)

		p.noteResult(c.bytes)
		if c.isCached {
			p.noteDistantResult(c.bytes, maxAheadBytes)
		} else {
			p.noteDistantResult(0, maxAheadBytes)
		}
		p.noteBusy(false, *now)
		p.review()
	}
}

func TestPaceCoversTheRoundTripsOfDistantInputs(t *testing.T) {
	const ms = time.Millisecond
	quick := distantCalls{count: 500, each: ms, bytes: 200 << 10, isCached: true}

	for name, c := range map[string]struct {
		calls       []distantCalls
		least, most int
	}{
		"a slow function":            {[]distantCalls{{count: 100, each: 300 * ms, bytes: 200 << 10, isCached: true}}, 0, 0},
		"calls of 30 ms":             {[]distantCalls{{count: 500, each: 30 * ms, bytes: 200 << 10, isCached: true}}, 15, 22},
		"quick calls":                {[]distantCalls{quick}, maxDistantAhead, maxDistantAhead},
		"the first quick calls":      {[]distantCalls{{count: 4, each: ms, bytes: 200 << 10, isCached: true}}, 32, 32},
		"quick calls of 20 MiB":      {[]distantCalls{{count: 100, each: 5 * ms, bytes: 20 << 20, isCached: true}}, 10, 13},
		"quick calls of 1 GiB":       {[]distantCalls{{count: 100, each: ms, bytes: 1 << 30, isCached: true}}, 0, 0},
		"quick calls in memory":      {[]distantCalls{{count: 500, each: ms, bytes: 100 << 10}}, 75, 82},
		"a function that turns slow": {[]distantCalls{quick, {count: 8, each: 2 * time.Second, bytes: 200 << 10, isCached: true}}, 0, 0},
	} {
		p, now := &pace{usual: schedule.UsualAhead(1)}, time.Unix(1, 0)
		for _, stretch := range c.calls {
			stretch.run(p, &now)
		}

		if p.ahead < c.least || p.ahead > c.most {
			t.Errorf("%s: got %d items ahead, want %d to %d", name, p.ahead, c.least, c.most)
		}
	}
}
