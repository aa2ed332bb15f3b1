package rate

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// limit is a case of client/testdata/rates.json. Its times are in seconds.
type limit struct {
	Name, Kind                           string
	Limit, Period, Burst, Takes, Seconds float64
	Spread                               float64 // of the logarithm of Takes
	Workers, Programs                    int
	MinRate                              float64 `json:"min_rate"`
	MaxRefused                           float64 `json:"max_refused"`
	RetryAfter                           []bool  `json:"retry_after"`
}

// api refuses what exceeds a limit.
type api struct {
	limit
	chance         *rand.Rand
	running        int
	accepted       []float64
	tokens, filled float64
}

// wait returns 0 for a call that is accepted, and otherwise the seconds until one would be.
func (a *api) wait(now float64) float64 {
	switch a.Kind {
	case "bucket":
		a.tokens, a.filled = min(a.tokens+(now-a.filled)*a.Limit/a.Period, a.Burst), now
		if a.tokens < 1 {
			return (1 - a.tokens) * a.Period / a.Limit
		}
		a.tokens--
	case "fixed", "sliding":
		a.accepted = slices.DeleteFunc(a.accepted, func(at float64) bool { return at+a.Period <= now })
		if len(a.accepted) >= int(a.Limit) {
			return a.accepted[0] + a.Period - now
		}
		if a.Kind == "fixed" {
			now -= math.Mod(now, a.Period)
		}
		a.accepted = append(a.accepted, now)
	default:
		isRefused := map[string]bool{"random": a.chance.Float64() < a.Limit, "concurrent": a.running >= int(a.Limit), "outage": 1 < now && now < a.Period}
		if isRefused[a.Kind] {
			return 1
		}
	}
	return 0
}

// duration returns how long an accepted call takes.
func (a *api) duration() time.Duration {
	if a.Spread > 0 {
		return seconds(a.Takes * math.Exp(a.Spread*a.chance.NormFloat64()))
	}
	return seconds(a.Takes * (0.5 + a.chance.Float64()))
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// flight is a simulated call.
type flight struct {
	call
	program int
	ends    time.Time
	wait    float64
}

// simulate returns the successes of each program and all refusals, in the last three quarters of the time.
func (l limit) simulate(hasRetryAfter bool) (successes []int, refusals int) {
	a := &api{limit: l, chance: rand.New(rand.NewPCG(1, 0)), tokens: l.Burst}
	successes = make([]int, max(l.Programs, 1))
	var finders []*finder
	for range successes {
		finders = append(finders, newFinder(l.Workers))
	}

	var flights []flight // by their ends
	began := time.Unix(0, 0)
	for now := began; now.Sub(began).Seconds() < l.Seconds; {
		next, delay := 0, never
		for i, f := range finders {
			if f.running < l.Workers && f.delay(now) < delay {
				next, delay = i, f.delay(now)
			}
		}

		if len(flights) == 0 || delay < flights[0].ends.Sub(now) {
			now = now.Add(delay)
			f := flight{call: finders[next].begin(now), program: next, ends: now.Add(20 * time.Millisecond), wait: a.wait(now.Sub(began).Seconds())}
			if f.wait == 0 {
				f.ends = now.Add(a.duration())
				a.running++
			}
			at, _ := slices.BinarySearchFunc(flights, f, func(a, b flight) int { return a.ends.Compare(b.ends) })
			flights = slices.Insert(flights, at, f)
			continue
		}

		f, counts := flights[0], 0
		flights, now = flights[1:], f.ends
		if now.Sub(began).Seconds() > l.Seconds/4 {
			counts = 1
		}

		finders[f.program].end()
		switch {
		case f.wait == 0:
			finders[f.program].noteSuccess(f.call, now)
			successes[f.program] += counts
			a.running--
		case hasRetryAfter:
			finders[f.program].noteRefusal(f.call, now, seconds(math.Ceil(f.wait)))
			refusals += counts
		default:
			finders[f.program].noteRefusal(f.call, now, 0)
			refusals += counts
		}
	}
	return successes, refusals
}

func TestRateIsFoundInTheSharedCases(t *testing.T) {
	var limits []limit
	text, _ := os.ReadFile("../../../client/testdata/rates.json")
	if err := json.Unmarshal(text, &limits); err != nil {
		t.Fatal(err)
	}

	for _, l := range limits {
		for _, hasRetryAfter := range l.RetryAfter {
			successes, refusals := l.simulate(hasRetryAfter)
			var all float64
			for _, n := range successes {
				all += float64(n)
			}

			rate, refused := all/(0.75*l.Seconds), float64(refusals)/(all+float64(refusals))
			if rate < l.MinRate || refused > l.MaxRefused || float64(slices.Min(successes)) < 0.75*l.Seconds/DefaultMaxOutage.Seconds() {
				t.Errorf("%s, Retry-After %v: got %.2f calls a second, %.2f refused and the successes %v, want at least %v, at most %v and one in each max_outage for each program",
					l.Name, hasRetryAfter, rate, refused, successes, l.MinRate, l.MaxRefused)
			}
		}
	}
}

// try makes a call whose outcome f reports.
func try(l *Limiter, name any, f func(*Permit)) {
	permit, _ := l.Acquire(context.Background(), []string{fmt.Sprint(name)}, func() {})
	f(permit)
	permit.Release()
}

func succeedSlowly(p *Permit) {
	<-time.After(time.Second)
	p.Succeed()
}

func TestLimiterExcusesRefusalsUntilMaxOutage(t *testing.T) {
	for _, othersSucceed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			l, began := NewLimiter(4, 5*time.Minute), time.Now()
			for isExcused := true; isExcused; {
				try(l, "refused", func(p *Permit) { isExcused = p.Refuse(0) })
				if othersSucceed {
					try(l, "good", succeedSlowly)
				}
			}

			if took := time.Since(began); took < 5*time.Minute || took > 6*time.Minute || (l.Outage() == 0) != othersSucceed {
				t.Errorf("others succeed %v: got an attempt after %v and the outage %v, want 5 minutes", othersSucceed, took, l.Outage())
			}
		})
	}
}

func TestLimiterLetsOnlyItsObjectWaitForARareRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, began := NewLimiter(4, time.Hour), time.Now()
		try(l, "a", func(p *Permit) { p.Refuse(time.Minute) })

		var waits []time.Duration
		for _, name := range []string{"b", "a"} {
			try(l, name, func(*Permit) { waits = append(waits, time.Since(began)) })
		}
		if want := []time.Duration{0, time.Minute}; !slices.Equal(waits, want) {
			t.Errorf("got the waits %v, want %v", waits, want)
		}
	})
}

func TestLimiterSlowsDownOnlyForErrorsThatPass(t *testing.T) {
	for succeeds, want := range map[string]float64{"a": 4, "b": 8} {
		l := NewLimiter(8, time.Hour)
		try(l, "a", func(p *Permit) { p.Fail("reset") })
		try(l, succeeds, (*Permit).Succeed)
		for number := range 4 {
			try(l, number, func(p *Permit) { p.Fail("reset") })
		}

		if l.finder.calls != want {
			t.Errorf("got %v calls after a success of %s, want %v", l.finder.calls, succeeds, want)
		}
	}
}
