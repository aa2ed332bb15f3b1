package recording

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/recorded"
)

// Instance is a persistent instance that may hold recordings.
type Instance struct {
	ID    wire.FrameDBID
	Store *objects.Store
	// Patience is how long one page of a listing may take.
	Patience time.Duration
	// ProbeAbove, if positive, is the size above which segments may be unreadable although they are
	// listed, as in a bucket whose node is down. A search then tries to read the first such segment.
	ProbeAbove int64
	// JobResults says which results of jobs count as segments.
	JobResults JobResults
}

const (
	// longestSegment is how far before a period the search begins. A camera's segment ends
	// only at a keyframe.
	longestSegment = 10 * time.Minute
	// keySlack is how far Put may have moved a key behind its segment's start.
	keySlack = time.Second
	// maxParallel bounds the instances that are listed at the same time.
	maxParallel = 16
)

// each calls f for the objects below a prefix and after a key, in order, until it returns false.
func (in Instance) each(ctx context.Context, prefix, after string, f func(*objects.Info) bool) error {
	for opts := (objects.ListOptions{Prefix: prefix, After: after}); ; {
		pageCtx, cancel := context.WithTimeout(ctx, in.Patience)
		page, err := in.Store.List(pageCtx, opts)
		cancel()
		if err != nil {
			return err
		}
		for i := range page.Objects {
			if !f(&page.Objects[i]) {
				return nil
			}
		}
		if opts.Cursor = page.Next; page.Next == "" {
			return nil
		}
	}
}

// eachSegment calls f for the segments of a source that overlap p, and then for a job's results that do.
func (in Instance) eachSegment(ctx context.Context, source wire.SourceID, p wire.Period, f func(Segment)) error {
	if err := in.eachListed(ctx, "", source, p, segmentOf, f); err != nil {
		return err
	}
	return in.eachJobResult(ctx, source, p, f)
}

// segmentReader reads a listed object, and reports whether it counts.
type segmentReader func(wire.FrameDBID, *objects.Info) (Segment, bool)

// eachListed calls f for the objects that overlap p, and whose keys are a folder and the key of a source's segment.
func (in Instance) eachListed(ctx context.Context, folder string, source wire.SourceID, p wire.Period, read segmentReader, f func(Segment)) error {
	var unreadable error
	needsProbe := in.ProbeAbove > 0
	after, last := KeysOf(source, p)
	after, last, p = folder+after, folder+last, withEnd(p)

	err := in.each(ctx, folder+recorded.PrefixOf(source), after, func(o *objects.Info) bool {
		s, ok := read(in.ID, o)
		if !ok || !overlaps(&s, p) {
			return string(o.Key) < last
		}

		if needsProbe && o.Size > in.ProbeAbove {
			needsProbe = false
			if unreadable = in.probe(ctx, o.Key); unreadable != nil {
				return false
			}
		}
		f(s)
		return string(o.Key) < last
	})
	return cmp.Or(err, unreadable)
}

// probe returns an error if the bytes of an object cannot be reached. Damage is left to its reader.
func (in Instance) probe(ctx context.Context, key objects.Key) error {
	ctx, cancel := context.WithTimeout(ctx, in.Patience)
	defer cancel()

	object, err := in.Store.Get(ctx, key, objects.GetOptions{})
	if err == nil {
		defer object.Close()
		_, err = io.CopyN(io.Discard, object, 1)
	}
	if errors.Is(err, wire.ErrNotFound) || errors.Is(err, wire.ErrCorrupt) {
		return nil
	}
	return err
}

// withoutThoseOf removes the segments of instances that have failed after they listed some.
func withoutThoseOf(failed []wire.FrameDBID, segments []Segment) []Segment {
	return slices.DeleteFunc(segments, func(s Segment) bool { return slices.Contains(failed, s.Instance) })
}

// search calls f for each segment of a source that overlaps p, one call at a time. It returns
// the instances that failed, and their errors.
func search(ctx context.Context, instances []Instance, source wire.SourceID, p wire.Period, f func(Segment)) (failed []wire.FrameDBID, cause error) {
	var mu sync.Mutex
	var listings errgroup.Group
	listings.SetLimit(maxParallel)
	for _, in := range instances {
		listings.Go(func() error {
			err := in.eachSegment(ctx, source, p, func(s Segment) {
				mu.Lock()
				defer mu.Unlock()
				f(s)
			})
			if err != nil {
				mu.Lock()
				defer mu.Unlock()
				failed, cause = append(failed, in.ID), errors.Join(cause, fmt.Errorf("instance %s: %w", in.ID, err))
			}
			return nil
		})
	}
	listings.Wait()
	slices.Sort(failed)
	return failed, cause
}

func overlaps(s *Segment, p wire.Period) bool { return s.To.After(p.From) && s.From.Before(p.To) }

// Reaches reports whether the instances have a segment of a source that ends at t or later. It looks
// at the given kinds, or at all.
func Reaches(ctx context.Context, instances []Instance, source wire.SourceID, t time.Time, kinds ...wire.RecordingKind) (found bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	search(ctx, instances, source, wire.Period{From: t.Add(-time.Nanosecond), To: t.Add(longestSegment)}, func(s Segment) {
		found = found || len(kinds) == 0 || slices.Contains(kinds, s.Kind)
		if found {
			cancel() // an instance that is down need not be awaited
		}
	})
	return found
}

// Find returns what the instances hold of a source in a period, with its segments. Those are
// the segments of its pictures, or of its results if it has no others.
//
// Errors: ErrNotFound, which names the nearest recording; ErrUnavailable if nothing was found
// and an instance has not answered; ctx's error.
func Find(ctx context.Context, instances []Instance, source wire.SourceID, p wire.Period, now time.Time) (wire.Recording, error) {
	r := wire.Recording{Source: source}
	var cause error
	r.Unreachable, cause = search(ctx, instances, source, widened(p), func(s Segment) { r.Segments = append(r.Segments, s) })
	r.Segments = withoutThoseOf(r.Unreachable, r.Segments)
	sortByStart(r.Segments)
	r.Segments = slices.DeleteFunc(withoutScraps(r.Segments), func(s Segment) bool { return !overlaps(&s, withEnd(p)) })
	if slices.ContainsFunc(r.Segments, func(s Segment) bool { return !isResults(s) }) {
		r.Segments = slices.DeleteFunc(r.Segments, isResults)
	}
	forgetFilledLosses(r.Segments)

	switch {
	case ctx.Err() != nil:
		return wire.Recording{}, ctx.Err()
	case len(r.Segments) == 0 && cause != nil:
		return wire.Recording{}, unanswered(source, cause)
	case len(r.Segments) == 0:
		return wire.Recording{}, notFound(ctx, instances, source, p)
	}
	summarize(&r, p, now)
	return r, nil
}

func unanswered(source wire.SourceID, cause error) error {
	return wire.Errorf(wire.CodeUnavailable, "no recording of %s was found, but not all instances have answered (see framedb status): %v", source, cause)
}

// CheckPictures returns an ErrNotFound if what Find has returned is results.
func CheckPictures(r *wire.Recording) error {
	if r.Ranges[0].Kind != wire.RecordedResults {
		return nil
	}

	_, origin, _ := strings.Cut(string(r.Source), ".")
	return wire.Errorf(wire.CodeNotFound, "the recording of %s has results, but no pictures: ask for those of its origin, %s", r.Source, origin)
}

// notFound describes an empty period by the recording that is nearest to it.
func notFound(ctx context.Context, instances []Instance, source wire.SourceID, p wire.Period) error {
	var before, after time.Time
	search(ctx, instances, source, wire.Period{}, func(s Segment) {
		if !s.To.After(p.From) {
			before = maxTime(before, s.To)
		} else if after.IsZero() || s.From.Before(after) {
			after = s.From
		}
	})
	verb, nearest := "ends", before
	switch {
	case before.IsZero() && after.IsZero():
		return wire.Errorf(wire.CodeNotFound, "source %s has no recording: start one with framedb recording start %[1]s --to INSTANCE; "+
			"its first segment appears after 10 s, or else framedb status says why", source)
	case before.IsZero() || !after.IsZero() && after.Sub(p.To) < p.From.Sub(before):
		verb, nearest = "begins", after
	}
	return wire.Errorf(wire.CodeNotFound, "source %s has no recording in that period: the nearest one %s at %s", source, verb, nearest.UTC().Format(time.RFC3339))
}
