package clocks

import (
	"slices"
	"testing"
	"time"
)

const twoDays = 48 * time.Hour

// world has a true time, and a node whose clock is ahead of it.
type world struct {
	*Watch
	uptime, ahead time.Duration
}

func newWorld(lastSeen time.Time, ahead time.Duration) *world {
	w := &world{ahead: ahead}
	w.Watch = newWatch(lastSeen, func() (time.Time, time.Duration) { return w.time(w.ahead), w.uptime })
	return w
}

func (w *world) time(ahead time.Duration) time.Time { return time.Unix(1e9, 0).Add(w.uptime + ahead) }

func (w *world) setPeers(ahead ...time.Duration) {
	var readings []Reading
	for _, d := range ahead {
		readings = append(readings, w.Read(w.time(d)))
	}
	w.SetPeers(readings)
}

func TestPresentIsWhatMostAgentsSay(t *testing.T) {
	type peers = []time.Duration
	for name, c := range map[string]struct {
		own      time.Duration
		peers    peers
		isAgreed bool
	}{
		"alone":                {0, nil, true},
		"one fast peer of two": {0, peers{twoDays, 0}, true},
		"a slow node":          {-twoDays, peers{0, 0}, true},
		"a fast node":          {twoDays, peers{0, 0}, true},
		"one against one":      {0, peers{twoDays}, false},
		"three opinions":       {0, peers{twoDays, -twoDays}, false},
	} {
		w := newWorld(time.Time{}, c.own)
		w.setPeers(c.peers...)
		w.uptime += time.Hour

		var want time.Time
		if c.isAgreed {
			want = w.time(0)
		}
		if got := w.Present(); !got.Equal(want) {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}

func TestClockCountsOnlyIfMostAgentsAgree(t *testing.T) {
	type peers = []time.Duration
	for name, c := range map[string]struct {
		own, database             time.Duration
		peers                     peers
		trustsOwn, trustsDatabase bool
		doubts                    []Doubt
	}{
		"alone":                  {0, 0, nil, true, true, nil},
		"small differences":      {time.Second, Tolerance / 2, peers{0, -time.Second}, true, true, nil},
		"a fast database":        {0, twoDays, nil, true, false, []Doubt{{Database: "db", Ahead: twoDays}}},
		"a slow database":        {0, -time.Hour, peers{0}, true, false, []Doubt{{Database: "db", Ahead: -time.Hour}}},
		"a fast node with it":    {twoDays, twoDays, peers{0, 0}, false, false, []Doubt{{Ahead: twoDays}}},
		"a fast node without it": {twoDays, 0, peers{0, 0}, false, true, []Doubt{{Ahead: twoDays}}},
		"one against one":        {twoDays, twoDays, peers{0}, false, false, []Doubt{{Ahead: twoDays}}},
		"one fast peer of two":   {0, 0, peers{twoDays, 0}, true, true, nil},
	} {
		w := newWorld(time.Time{}, c.own)
		if w.TrustsOwn() {
			t.Errorf("%s: got trust before the other agents were asked", name)
		}
		w.setPeers(c.peers...)
		w.uptime += time.Hour

		own, database := w.TrustsOwn(), w.TrustsDatabase("db", w.time(c.database))
		if doubts := w.Doubts(); own != c.trustsOwn || database != c.trustsDatabase || !slices.Equal(doubts, c.doubts) {
			t.Errorf("%s: got %v, %v and %+v, want %v, %v and %+v", name, own, database, doubts, c.trustsOwn, c.trustsDatabase, c.doubts)
		}
	}
}

func TestJumpHoldsDeletionsForAnHour(t *testing.T) {
	for name, movesNode := range map[string]bool{"a single server": true, "an external database": false} {
		w := newWorld(time.Time{}, 0)
		w.setPeers()
		expect := func(after, ahead time.Duration, want bool) {
			t.Helper()
			w.uptime += after
			if movesNode {
				w.ahead = ahead
			}

			got := w.TrustsDatabase("db", w.time(ahead))
			if doubts := w.Doubts(); got != want || (len(doubts) == 0) != want || len(doubts) > 1 {
				t.Errorf("%s, at %v: got %v and %+v, want %v", name, w.uptime, got, doubts, want)
			}
		}

		expect(0, 0, true)
		expect(time.Second, twoDays, false)
		expect(time.Minute, 0, false)
		expect(Hold-time.Second, 0, false)
		expect(time.Second, 0, true)
	}
}

func TestLongAbsenceHoldsDeletionsWithoutAFinding(t *testing.T) {
	for absence, want := range map[time.Duration]bool{time.Minute: true, twoDays: false, -twoDays: false} {
		w := newWorld(time.Unix(1e9, 0), absence)
		w.setPeers()

		if got := w.TrustsDatabase("db", w.time(absence)); got != want || w.TrustsOwn() != want || len(w.Doubts()) > 0 {
			t.Errorf("after %v: got %v and %+v, want %v and no doubt", absence, got, w.Doubts(), want)
		}

		w.uptime += Hold
		if !w.TrustsOwn() {
			t.Errorf("after %v: got no trust an hour later", absence)
		}
	}
}

func TestDatabaseIsNotReportedOnceAnotherAgentSweepsIt(t *testing.T) {
	w := newWorld(time.Time{}, 0)
	w.TrustsDatabase("db", w.time(twoDays))
	w.uptime += 2 * reportFor

	if got := w.Doubts(); len(got) > 0 {
		t.Errorf("got %+v, want none", got)
	}
}
