package recording

import (
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// ParsePeriod reads the limits of a period as people type them. An empty one means no limit.
// Each is one of:
//
//	2026-12-25T10:00:00Z   RFC 3339
//	2026-12-25 10:00       a date, with or without a time, in the zone of now
//	10:00, 10:00:07.5      the latest such time in the zone of now
//	-5m, now               relative to now
//
// A time of day as the end may also lie ahead, so that 10:00 to 10:05 works at 10:03.
//
// Errors: ErrInvalidArgument with Field "from" or "to".
func ParsePeriod(from, to string, now time.Time) (p wire.Period, err error) {
	if p.From, err = parseTime(from, now); err != nil {
		return wire.Period{}, wire.InField("from", err)
	}
	if p.To, err = parseTime(to, now); err != nil {
		return wire.Period{}, wire.InField("to", err)
	}
	if from == "" || to == "" || p.To.After(p.From) {
		return p, nil
	}
	if next, isClock := latest(to, p.From.In(now.Location()).Add(12*time.Hour)); isClock && next.After(p.From) {
		return wire.Period{From: p.From, To: next}, nil
	}
	return wire.Period{}, wire.InField("to", wire.Errorf(wire.CodeInvalidArgument, "%s is not after the start, %s: give a later time",
		p.To.Format(time.RFC3339), p.From.Format(time.RFC3339)))
}

func parseTime(text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	if text == "now" {
		return now, nil
	}
	if ago, err := time.ParseDuration(text); err == nil && text[0] == '-' {
		return now.Add(ago), nil
	}
	if t, isClock := latest(text, now); isClock {
		return t, nil
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
		t, err := time.ParseInLocation(layout, strings.Replace(text, " ", "T", 1), now.Location())
		if err == nil && t.Year() > 1 && t.UTC().Year() <= 9999 { // other years have no key, or mean "no limit"
			return t, nil
		}
	}
	return time.Time{}, wire.Errorf(wire.CodeInvalidArgument, "%.50q is not a time: give 2026-12-25T10:00:00Z, a time of day such as 10:00, or an age such as -5m", text)
}

// latest returns the last time up to now at which the clock showed text.
func latest(text string, now time.Time) (time.Time, bool) {
	clock, err := time.Parse("15:04", text)
	if err != nil {
		if clock, err = time.Parse(time.TimeOnly, text); err != nil {
			return time.Time{}, false
		}
	}
	year, month, day := now.Date()
	for ; ; day-- {
		if t := time.Date(year, month, day, clock.Hour(), clock.Minute(), clock.Second(), clock.Nanosecond(), now.Location()); !t.After(now) {
			return t, true
		}
	}
}
