package session

import (
	"testing"
	"time"

	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/jobs/schedule"
)

// calls is a stretch of equal calls. Each is followed by a wait for the agent.
type calls struct {
	count, batch int
	each, wait   time.Duration
	bytes        int64
	fails        bool
}

func (c calls) run(p *pace, now *time.Time) {
	for range c.count {
		p.noteBusy(true, *now)
		*now = now.Add(c.each)

		for range max(c.batch, 1) {
			if !c.fails {
				p.noteResult(c.bytes)
			}
		}
		p.noteBusy(false, *now)
		p.review()
		*now = now.Add(c.wait)
	}
}

func TestPaceIsHalfASecondOfQuickCalls(t *testing.T) {
	const ms = time.Millisecond
	quick := calls{count: 2000, each: ms / 10}

	for name, c := range map[string]struct {
		calls       []calls
		least, most int
	}{
		"a slow function":             {[]calls{{count: 500, each: 30 * ms}}, 0, 0},
		"slow batches":                {[]calls{{count: 50, batch: 64, each: time.Second}}, 0, 0},
		"calls of 2 ms":               {[]calls{{count: 500, each: 2 * ms}}, 240, 250},
		"the same with a slow agent":  {[]calls{{count: 500, each: 2 * ms, wait: 50 * ms}}, 240, 250},
		"quick batches":               {[]calls{{count: 50, batch: 64, each: 64 * ms}}, 490, 500},
		"very quick calls":            {[]calls{quick}, notes.MaxAhead, notes.MaxAhead},
		"only a few quick calls":      {[]calls{{count: 20, each: 5 * ms}}, 0, 0},
		"quick calls of 100 KiB":      {[]calls{{count: 500, each: ms, bytes: 100 << 10}}, 75, 82},
		"quick calls of large inputs": {[]calls{{count: 500, each: ms, bytes: 1 << 20}}, 0, 0},
		"one stall":                   {[]calls{quick, {count: 1, each: 300 * ms}}, minAhead, notes.MaxAhead},
		"a function that turns slow":  {[]calls{quick, {count: 2, each: 2 * time.Second}}, 0, 0},
		"quick failures":              {[]calls{quick, {count: 500, each: ms, fails: true}}, 0, 0},
	} {
		p, now := &pace{usual: schedule.UsualAhead(max(c.calls[0].batch, 1))}, time.Unix(1, 0)
		for _, stretch := range c.calls {
			stretch.run(p, &now)
		}

		if p.ahead < c.least || p.ahead > c.most {
			t.Errorf("%s: got %d items ahead, want %d to %d", name, p.ahead, c.least, c.most)
		}
	}
}

func TestPaceIgnoresAWorkerThatSendsNoStart(t *testing.T) {
	var p pace
	for range 1000 {
		p.noteResult(1)
		p.review()
	}

	if p.ahead != 0 {
		t.Errorf("got %d items ahead, want 0", p.ahead)
	}
}
