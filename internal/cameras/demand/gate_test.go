package demand

import (
	"testing"
	"time"
)

// storedFrames plays a camera at 25 fps to the session "A", which works so long on each frame. It
// returns how many frames of ten seconds are stored, after two seconds of warm-up.
func storedFrames(t *testing.T, allowed bool, sessions []string, r Request, work time.Duration) (stored int) {
	g := &Gate{Consumers: &Consumers{}}
	g.Allow(allowed, sessions)
	c := g.Consumers.Add("A")

	now := time.Unix(1, 0)
	asks := now
	for frame := range 300 {
		now = now.Add(40 * time.Millisecond)
		waits := len(sessions) > 0 && !asks.After(now)
		if waits {
			c.Asked(r, asks)
		}

		skips := g.Skips(now)
		if skips && waits {
			t.Errorf("frame %d is skipped, want it stored for the consumer that waits", frame)
		}
		if !skips && frame >= 50 {
			stored++
		}

		if waits {
			c.Served(now)
			asks = now.Add(work)
		}
	}
	return stored
}

func TestGateSkipsOnlyWhatNobodyWouldGet(t *testing.T) {
	const slow = 170 * time.Millisecond
	own, plain := []string{"A"}, Request{Frames: 1, Sources: 1, Wait: time.Second}

	for name, c := range map[string]struct {
		allowed  bool
		sessions []string
		request  Request
		work     time.Duration
		want     int
	}{
		"no consumer":              {true, nil, plain, 0, 10},
		"a slow one":               {true, own, plain, slow, 50},
		"a stuck one":              {true, own, plain, time.Hour, 10},
		"one that almost keeps up": {true, own, plain, 45 * time.Millisecond, 250},
		"just above a quarter":     {true, own, plain, 159 * time.Millisecond, 250},
		"one of another agent":     {true, []string{"A", "B"}, plain, slow, 250},
		"batches":                  {true, own, Request{Frames: 8, Sources: 1, Wait: time.Second}, slow, 250},
		"several sources":          {true, own, Request{Frames: 1, Sources: 2, Wait: time.Second}, slow, 250},
		"polling":                  {true, own, Request{Frames: 1, Sources: 1}, slow, 250},
		"a group that queues":      {false, nil, plain, 0, 250},
	} {
		if got := storedFrames(t, c.allowed, c.sessions, c.request, c.work); got != c.want {
			t.Errorf("%s: got %d stored frames, want %d", name, got, c.want)
		}
	}
}

func TestGateSkipsNothingOfASlowCamera(t *testing.T) {
	g := &Gate{Consumers: &Consumers{}}
	g.Allow(true, nil)

	for frame := range int64(10) {
		if g.Skips(time.UnixMilli(990 * frame)) {
			t.Errorf("frame %d is skipped, want it in the history", frame)
		}
	}
}
