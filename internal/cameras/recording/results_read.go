package recording

import (
	"cmp"
	"context"
	"hash/maphash"
	"maps"
	"slices"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/recorded"
)

// resultsWindow is how much of a period is listed at a time while its results are read.
const resultsWindow = 6 * time.Hour

// Results are the recorded results of a stage's source in a period. Its ranges are the times in which
// the stage finished frames. Its memory grows with the number of gaps, but not with the period.
type Results struct {
	wire.Recording

	period    wire.Period // with an end
	stretches []Segment   // sorted; each stands for segments without a gap between them
	instances []Instance  // those that have a stretch
}

// FindResults lists the results of a source in a period. If it has results only at other times, the
// whole period is a gap.
//
// Errors: ErrNotFound; ErrUnavailable if nothing was found and an instance has not answered; ctx's error.
func FindResults(ctx context.Context, instances []Instance, source wire.SourceID, p wire.Period, now time.Time) (*Results, error) {
	r := &Results{Recording: wire.Recording{Source: source}, period: withEnd(p)}

	// A stage's results and a job's are listed one after the other.
	type listing struct {
		instance           wire.FrameDBID
		isOfJob, isPartial bool
	}
	newest := map[listing]int{} // the index of each one's last stretch
	var cause error
	r.Unreachable, cause = search(ctx, instances, source, p, func(s Segment) {
		if !isResults(s) {
			return
		}

		from := listing{s.Instance, isOfJob(&s), isPartial(&s)}
		if i, found := newest[from]; !found || !extend(&r.stretches[i], &s) {
			newest[from] = len(r.stretches)
			r.stretches = append(r.stretches, s)
		}
	})
	r.stretches = withoutThoseOf(r.Unreachable, r.stretches)

	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case len(r.stretches) > 0:
	case cause != nil:
		return nil, unanswered(source, cause)
	case !hasResults(ctx, instances, source):
		return nil, wire.Errorf(wire.CodeNotFound, "source %s has no recorded results: name a stage's source, such as detector.gate (see framedb source list), "+
			"or start with framedb recording start --stage STAGE --to INSTANCE; the first results appear after 10 s", source)
	}

	for _, in := range instances {
		if slices.ContainsFunc(r.stretches, func(s Segment) bool { return s.Instance == in.ID }) {
			r.instances = append(r.instances, in)
		}
	}
	r.summarize(p, now)
	return r, nil
}

func (r *Results) summarize(p wire.Period, now time.Time) {
	if len(r.stretches) == 0 {
		r.Gaps = []wire.Period{{From: p.From, To: cmp.Or(p.To, maxTime(p.From, now))}}
		return
	}

	sortByStart(r.stretches)
	forgetFilledLosses(r.stretches)
	r.Segments = r.stretches
	summarize(&r.Recording, p, now)
	r.Segments = nil
}

// forgetFilledLosses unmarks the sorted segments of a stage that begin where a job has results, and the
// pieces of a job's partial results that begin where the stage has some.
func forgetFilledLosses(segments []Segment) {
	var byJob, byStage time.Time // how far each has results
	for i := range segments {
		s := &segments[i]
		own, other := &byStage, byJob
		if isOfJob(s) {
			own, other = &byJob, byStage
		}

		if !s.From.After(other.Add(maxLead)) {
			s.AfterLoss = false
		}
		*own = maxTime(*own, s.To)
	}
}

// extend adds a segment to a stretch, unless a gap may lie between them.
func extend(stretch, s *Segment) bool {
	if s.AfterLoss || s.From.Sub(stretch.To) > StagePause {
		return false
	}

	stretch.From, stretch.To = minTime(stretch.From, s.From), maxTime(stretch.To, s.To)
	stretch.Frames += s.Frames
	stretch.Bytes += s.Bytes
	return true
}

func hasResults(ctx context.Context, instances []Instance, source wire.SourceID) bool {
	return slices.ContainsFunc(instances, func(in Instance) (found bool) {
		in.each(ctx, recorded.PrefixOf(source), "", func(o *objects.Info) bool { // the caller has just listed the instance
			s, ok := segmentOf(in.ID, o)
			found = ok && isResults(s)
			return !found
		})
		return found || in.hasJobResult(ctx, source)
	})
}

// Each calls f with the line of each result that has a label, or of all if label is empty. The line has
// no line break, and is valid during the call. A result that was recorded twice comes once.
//
// Errors: ErrNotFound (a segment is gone), ErrCorrupt, those of the instances and of f.
func (r *Results) Each(ctx context.Context, label string, f func(at time.Time, line []byte) error) error {
	seen, seed := map[uint64]time.Time{}, maphash.MakeSeed()

	return r.eachMatches(ctx, label, func(m *matches) error {
		maps.DeleteFunc(seen, func(_ uint64, at time.Time) bool { return at.Before(m.segment.From) })

		for _, line := range m.lines {
			sum := maphash.Bytes(seed, line.text)
			if _, repeated := seen[sum]; repeated {
				continue
			}

			seen[sum] = line.at
			if err := f(line.at, line.text); err != nil {
				return err
			}
		}
		return nil
	})
}

func (r *Results) store(id wire.FrameDBID) *objects.Store {
	at := slices.IndexFunc(r.instances, func(in Instance) bool { return in.ID == id })
	return r.instances[at].Store
}

// eachSegment calls f for the segments that have results, in the order of their starts, and with the periods in
// which others take their place.
func (r *Results) eachSegment(ctx context.Context, f func(*Segment, []wire.Period) error) error {
	var window wire.Period
	for _, stretch := range r.stretches {
		for window.To.Before(minTime(stretch.To, r.period.To)) {
			window.From = maxTime(window.To, stretch.From)
			window.To = minTime(window.From.Add(resultsWindow), r.period.To)

			if err := r.eachStartingIn(ctx, window, f); err != nil {
				return err
			}
		}
	}

	return nil
}

func (r *Results) eachStartingIn(ctx context.Context, window wire.Period, f func(*Segment, []wire.Period) error) error {
	var segments, ofJob []Segment
	reach := wire.Period{From: window.From, To: window.To.Add(longestSegment)} // of the segments that start in it
	_, err := search(ctx, r.instances, r.Source, reach, func(s Segment) {
		if isResults(s) && s.Bytes > 0 && inPeriod(s.From, window) {
			segments = append(segments, s)
		}
		if isOfJob(&s) {
			ofJob = append(ofJob, s)
		}
	})
	if err != nil {
		return err
	}

	sortByStart(segments)
	slices.SortFunc(ofJob, func(a, b Segment) int { // in the same order in each window
		return cmp.Or(a.From.Compare(b.From), cmp.Compare(a.Key, b.Key), cmp.Compare(a.Instance, b.Instance))
	})
	for i := range segments {
		if err := f(&segments[i], append(replaced(&segments[i], ofJob), outside(&segments[i])...)); err != nil {
			return err
		}
	}
	return nil
}
