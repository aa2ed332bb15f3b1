package client

import (
	"bufio"
	"context"
	"io"
	"iter"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// resumeOverlap is how long before its last item a broken answer is asked for again. Items are not
// strictly in the order of their times, because segments overlap.
const resumeOverlap = 20 * time.Second

// resumable is an answer with the frames or the results of a recording. An agent disconnects a slow
// reader, such as a program that runs a model on each item. The answer then continues with a new request.
type resumable struct {
	clip   *Clip
	reopen func(from time.Time) (*Clip, error)
	cancel context.CancelFunc
	// incomplete follows the last item, unless it is nil.
	incomplete error
}

// openResumable sends the request that requestFor makes for a period.
func (r *Recording) openResumable(ctx context.Context, period wire.Period, noWait bool, requestFor func(wire.Period) request) (*resumable, error) {
	ctx, cancel := context.WithCancel(ctx)
	first, err := r.open(ctx, requestFor(period), RecordingOptions{NoWait: noWait})
	if err != nil {
		cancel()
		return nil, err
	}

	reopen := func(from time.Time) (*Clip, error) {
		rest := first.Covers.Period
		if from.After(rest.From) {
			rest.From = from
		}
		return r.open(ctx, requestFor(rest), RecordingOptions{NoWait: true})
	}
	return &resumable{clip: first, reopen: reopen, cancel: cancel, incomplete: first.Covers.CheckWhole(period)}, nil
}

// close ends the current request, and prevents another one.
func (s *resumable) close() error {
	s.cancel()
	return nil
}

// resume replaces the answer with one that includes the time last.
func (s *resumable) resume(last time.Time) error {
	former := s.clip
	former.Close()

	clip, err := s.reopen(last.Add(-resumeOverlap))
	if err != nil {
		return err
	}

	s.clip = clip
	isNew := func(id wire.FrameDBID) bool { return !slices.Contains(former.Covers.Unreachable, id) }
	if clip.Covers.From.After(last) || slices.ContainsFunc(clip.Covers.Unreachable, isNew) {
		return wire.Errorf(wire.CodeUnavailable, "the recording is incomplete, because its part after %s has expired or become unreachable", last.Format(time.RFC3339))
	}
	return nil
}

// readAll yields each item once, and ends after an error. It gives up when a request brings nothing new.
func readAll[T any](s *resumable, decode func(*bufio.Reader) (T, time.Time, error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var place readPosition
		body := bufio.NewReader(s.clip)

		for {
			item, at, err := decode(body)
			switch {
			case err == io.EOF && s.incomplete == nil:
				return
			case err == io.EOF:
				err = s.incomplete
			case err == nil:
				if place.advance(at) && !yield(item, nil) {
					return
				}
				continue
			case place.rewind():
				err = s.resume(place.last)
				body.Reset(s.clip)
			}

			if err != nil {
				yield(item, err)
				return
			}
		}
	}
}

// readPosition finds the last item that was yielded in an answer that repeats it.
type readPosition struct {
	last, newest time.Time
	atLast       int  // items in a row with the time last
	toSkip       int  // of those, how many the current answer has not repeated yet
	advanced     bool // in the current answer
}

// advance reports whether the next item is new.
func (p *readPosition) advance(at time.Time) bool {
	if p.toSkip > 0 && !at.After(p.newest) {
		if at.Equal(p.last) {
			p.toSkip--
		}
		return false
	}

	if !at.Equal(p.last) {
		p.last, p.atLast = at, 0
	}
	if at.After(p.newest) {
		p.newest = at
	}
	p.atLast++
	p.toSkip, p.advanced = 0, true
	return true
}

// rewind prepares for another answer. It reports whether the current one had a new item.
func (p *readPosition) rewind() bool {
	advanced := p.advanced
	p.toSkip, p.advanced = p.atLast, false
	return advanced
}
