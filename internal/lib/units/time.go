package units

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// ParseTime reads a time. The empty text is the zero time, and any other is one of:
//
//	2026-12-25T10:00:00Z    RFC 3339
//	2026-12-25 10:00        a date, with or without a time, in the zone of now
//	today, yesterday 10:00  the same, with a word for the date
//	10:00, 10:00:07.5       the latest such time in the zone of now
//	-5m, -1d, now           relative to now
//
// It refuses a local time that occurs twice or never because the clocks change. Errors quote the text.
func ParseTime(text string, now time.Time) (time.Time, error) {
	instants, err := Instants(text, now)
	if err != nil {
		return time.Time{}, err
	}
	return TheOnly(text, instants)
}

// TheOnly returns the one instant that text means.
func TheOnly(text string, instants []time.Time) (time.Time, error) {
	if len(instants) > 1 {
		return time.Time{}, fmt.Errorf("%.50q is ambiguous, because the clocks were set back: give %s for the first, or %s for the second",
			text, instants[0].Format(time.RFC3339Nano), instants[1].Format(time.RFC3339Nano))
	}
	return instants[0], nil
}

// Instants returns the one or two instants that text can mean; see [ParseTime].
func Instants(text string, now time.Time) ([]time.Time, error) {
	if text == "" {
		return []time.Time{{}}, nil
	}
	if text == "now" {
		return []time.Time{now}, nil
	}
	if ago, err := ParseDuration(text); err == nil && text[0] == '-' {
		return []time.Time{now.Add(ago)}, nil
	}
	if all := TimeOfDay(text, now); len(all) > 0 {
		return all, nil
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
		value := strings.Replace(withDate(text, now), " ", "T", 1)
		t, err := time.ParseInLocation(layout, value, now.Location())
		if err != nil || t.Year() <= 1 || t.UTC().Year() > 9999 { // other years have no key, or mean "no limit"
			continue
		}
		if layout == time.RFC3339 || layout == time.DateOnly {
			return []time.Time{t}, nil
		}
		shown, _ := time.Parse(layout, value)
		if all := instantsOf(shown, now.Location()); len(all) > 0 {
			return all, nil
		}
		return nil, fmt.Errorf("%.50q does not exist, because the clocks were set forward: give a time before or after that hour", text)
	}
	return nil, fmt.Errorf("%.50q is not a time: give 2026-12-25T10:00:00Z, a time of day such as 10:00, yesterday, or an age such as -5m or -7d", text)
}

// TimeOfDay returns the instants up to now at which the clock showed text, on the last day that has any.
func TimeOfDay(text string, now time.Time) []time.Time {
	clock, err := time.Parse("15:04", text)
	if err != nil {
		if clock, err = time.Parse(time.TimeOnly, text); err != nil {
			return nil
		}
	}
	year, month, day := now.Date()
	for ; ; day-- {
		shown := time.Date(year, month, day, clock.Hour(), clock.Minute(), clock.Second(), clock.Nanosecond(), time.UTC)
		if past := slices.DeleteFunc(instantsOf(shown, now.Location()), func(t time.Time) bool { return t.After(now) }); len(past) > 0 {
			return past
		}
	}
}

// instantsOf returns, in order, the instants at which a clock in a zone shows what a clock in
// UTC shows at shown.
func instantsOf(shown time.Time, zone *time.Location) (all []time.Time) {
	for _, day := range []int{-1, 0, 1} {
		_, offset := shown.AddDate(0, 0, day).In(zone).Zone()
		t := shown.Add(-time.Duration(offset) * time.Second).In(zone)
		if _, actual := t.Zone(); actual == offset && !slices.ContainsFunc(all, t.Equal) {
			all = append(all, t)
		}
	}
	return all
}

// withDate replaces a leading today or yesterday by its date.
func withDate(text string, now time.Time) string {
	year, month, day := now.Date()
	for ago, word := range []string{"today", "yesterday"} {
		if rest, found := strings.CutPrefix(text, word); found {
			return time.Date(year, month, day-ago, 0, 0, 0, 0, time.UTC).Format(time.DateOnly) + rest
		}
	}
	return text
}
