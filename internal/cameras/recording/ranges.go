package recording

import (
	"cmp"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// summarize derives the ranges, the gaps and the bytes from the sorted segments.
func summarize(r *wire.Recording, p wire.Period, now time.Time) {
	r.Gaps = []wire.Period{}
	// covered is the end of what is covered so far, and lastFrame the time of its last frame.
	covered, lastFrame, slack := p.From, p.From, minGap
	segments := withPace(r.Segments, now)
	for i := range segments {
		s := &segments[i]
		gap := wire.Period{From: covered, To: s.From}
		isGap := !covered.IsZero() && s.From.Sub(covered) > max(slack, tolerance(s))
		if s.AfterLoss && s.From.After(p.From) {
			if gap.From, isGap = minTime(lastFrame, s.From), true; gap.From.IsZero() {
				gap.From = s.From // nobody knows when the loss began
			}
		}
		n := len(r.Ranges)
		if isGap {
			if r.Gaps = append(r.Gaps, gap); n > 0 && !lastFrame.After(s.From) {
				r.Ranges[n-1].To = minTime(r.Ranges[n-1].To, gap.From)
			}
		}
		if n == 0 || isGap || r.Ranges[n-1].Kind != s.Kind || r.Ranges[n-1].Instance != s.Instance {
			r.Ranges = append(r.Ranges, wire.RecordedRange{Period: wire.Period{From: maxTime(s.From, p.From)}, Kind: s.Kind, Instance: s.Instance})
		}
		last := &r.Ranges[len(r.Ranges)-1]
		last.To = minTime(maxTime(last.To, s.To), withEnd(p).To)
		last.Segments++
		last.Bytes += s.Bytes
		r.Bytes += s.Bytes
		covered, slack = maxTime(covered, s.To), tolerance(s)
		lastFrame = maxTime(lastFrame, timeOfLast(s).Add(time.Microsecond))
	}
	if to := minTime(p.To, now); !p.To.IsZero() && to.Sub(covered) > slack {
		r.Gaps = append(r.Gaps, wire.Period{From: covered, To: to})
	}
}

// timeOfLast returns the time of a segment's last frame.
func timeOfLast(s *Segment) time.Time { return s.To.Add(-interval(s)) }

// longestGuess is the longest pause between two single frames that is taken for the source's
// pace if nothing else shows that pace.
const longestGuess = time.Minute

// withPace returns sorted segments in which a single frame lasts as long as the source usually
// pauses. A segment with one frame does not know that itself.
func withPace(segments []Segment, now time.Time) []Segment {
	// pause returns the time from the last frame of segment i to the first of the next.
	pause := func(i int) time.Duration { return segments[i+1].From.Sub(timeOfLast(&segments[i])) }
	// usual returns that pause if it resembles the intervals on both its sides, and else 0.
	usual := func(i int) time.Duration {
		if i < 0 || i+1 >= len(segments) || segments[i+1].AfterLoss {
			return 0
		}
		var around []time.Duration
		if segments[i].Frames > 1 {
			around = append(around, interval(&segments[i]))
		} else if i > 0 {
			around = append(around, pause(i-1))
		}
		if segments[i+1].Frames > 1 {
			around = append(around, interval(&segments[i+1]))
		} else if i+2 < len(segments) {
			around = append(around, pause(i+1))
		}
		if len(around) == 0 && pause(i) > longestGuess || len(around) > 0 && pause(i) > 2*slices.Min(around) {
			return 0
		}
		return pause(i)
	}
	paced := slices.Clone(segments)
	for i := range paced {
		if s := &paced[i]; s.Frames == 1 {
			s.To = maxTime(s.To, minTime(s.From.Add(cmp.Or(usual(i), usual(i-1))), now))
		}
	}
	return paced
}

// Pending returns the part of a period that leads up to the source's newest frame and is in no range.
// It is zero if there is none, or if newest is.
func Pending(ranges []wire.RecordedRange, p wire.Period, newest time.Time) wire.Period {
	if newest.IsZero() || newest.Before(p.From) {
		return wire.Period{}
	}

	// Results have their times in milliseconds.
	end := minTime(newest.Truncate(time.Millisecond).Add(time.Nanosecond), withEnd(p).To)
	from := p.From
	for _, r := range ranges {
		if !r.From.After(newest) {
			from = maxTime(from, r.To)
		}
	}

	if !from.Before(end) {
		return wire.Period{}
	}
	return wire.Period{From: cmp.Or(from, newest).UTC(), To: minTime(newest, withEnd(p).To).UTC()}
}
