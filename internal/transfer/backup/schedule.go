package backup

import (
	"strings"
	"time"

	"github.com/robfig/cron/v3"

	"github.com/framedb/framedb/internal/lib/units"
)

// Schedule is a series of instants in UTC, in whole seconds. They depend only on the
// schedule's text, so all agents agree on them. The zero value has none.
type Schedule struct {
	text     string
	cron     cron.Schedule // nil for a period
	interval time.Duration
}

// MinPeriod is the shortest period of a schedule.
const MinPeriod = time.Minute

// horizon limits the search for an instant. The rarest day, February 29, can be eight
// years away.
const horizon = 9 * 366 * 24 * time.Hour

// ParseSchedule parses five cron fields (minute, hour, day of month, month, day of week)
// in UTC; @hourly, @daily, @weekly, @monthly or @yearly; or a period such as "@every
// 1h30m". A period is whole seconds, at least MinPeriod, and counts from 1970.
//
// Errors: ErrInvalidArgument with Field "schedule".
func ParseSchedule(text string) (Schedule, error) {
	text = strings.TrimSpace(text)
	if period, ok := strings.CutPrefix(text, "@every "); ok {
		d, err := units.ParseDuration(strings.TrimSpace(period))
		if err != nil || d < MinPeriod || d%time.Second != 0 || d > horizon {
			return Schedule{}, invalid("schedule", "%.100q is not a valid period: give whole seconds, at least %v", period, MinPeriod)
		}
		return Schedule{text: text, interval: d}, nil
	}
	if strings.Contains(text, "TZ=") {
		return Schedule{}, invalid("schedule", "give times in UTC, without a time zone")
	}
	parsed, err := cron.ParseStandard(text)
	if err != nil {
		return Schedule{}, invalid("schedule", "%.100q: %v; give five cron fields, @daily, or \"@every 1h\"", text, err)
	}
	s := Schedule{text: text, cron: parsed}
	if s.Next(time.Unix(0, 0)).IsZero() {
		return Schedule{}, invalid("schedule", "%.100q matches no date", text)
	}
	return s, nil
}

func (s Schedule) String() string { return s.text }

// MarshalText returns the same text as String.
func (s Schedule) MarshalText() ([]byte, error) { return []byte(s.text), nil }

// UnmarshalText calls ParseSchedule. Empty text yields the zero value.
func (s *Schedule) UnmarshalText(text []byte) (err error) {
	*s = Schedule{}
	if len(text) > 0 {
		*s, err = ParseSchedule(string(text))
	}
	return err
}

// Next returns the first instant after t, or the zero time if there is none.
func (s Schedule) Next(t time.Time) time.Time {
	t = t.UTC()
	switch {
	case s.interval > 0:
		period := int64(s.interval / time.Second)
		n := t.Unix() / period
		if t.Unix()%period < 0 {
			n--
		}
		return time.Unix((n+1)*period, 0).UTC()
	case s.cron != nil:
		return s.cron.Next(t)
	}
	return time.Time{}
}

// Last returns the latest instant at or before t, or the zero time if there is none within
// nine years.
func (s Schedule) Last(t time.Time) time.Time {
	for lookback := MinPeriod; lookback <= 2*horizon; lookback *= 2 {
		at := s.Next(t.Add(-lookback))
		if at.IsZero() || at.After(t) {
			continue
		}
		for next := at; !next.IsZero() && !next.After(t); next = s.Next(next) {
			at = next
		}
		return at
	}
	return time.Time{}
}

// Due returns the latest instant up to now, and reports whether it is after done, the last
// instant that was handled. Nothing is due if done is zero, so pass the creation time of a
// new schedule.
func (s Schedule) Due(done, now time.Time) (instant time.Time, due bool) {
	if done.IsZero() {
		return time.Time{}, false
	}
	last := s.Last(now)
	return last, !last.IsZero() && last.After(done)
}
