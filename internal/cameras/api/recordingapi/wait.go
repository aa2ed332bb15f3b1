package recordingapi

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/activity"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// A request waits for an end that is at most maxAhead in the future, until maxLate after it.
	maxAhead = 10 * time.Minute
	maxLate  = time.Minute
	// maxLateResults is shorter, because a stage that is down is an answer too.
	maxLateResults = 20 * time.Second
	// maxWaiting limits the requests that wait. Each lists the instances after each waitPause, or
	// after each earlyPause while its end lies ahead.
	maxWaiting = 256
	waitPause  = 500 * time.Millisecond
	earlyPause = 2 * time.Second
)

// findAfterWait is like find. If the request asks for that, it first waits until the end of its
// period has been recorded.
func (s *Service) findAfterWait(ctx context.Context, c *gin.Context, r request) (wire.Recording, error) {
	if err := s.await(ctx, c, r); err != nil {
		return wire.Recording{}, err
	}

	newest := s.newestTime(ctx, r)
	found, err := s.find(ctx, r)
	if err == nil {
		s.notePending(ctx, r, newest, &found)
	}
	return found, err
}

// await returns when no more of a request's period is to be expected, if the request asks for that.
func (s *Service) await(ctx context.Context, c *gin.Context, r request) error {
	if !r.wait || r.period.To.IsZero() || s.isComplete(ctx, r) {
		return nil
	}

	deadline, err := s.deadlineOf(ctx, r)
	if err != nil || time.Now().After(deadline) {
		return err
	}

	// A recording that was just switched off may still get its last segment.
	if !s.isRecorded(r) && s.hasNothing(ctx, r) {
		return nil
	}

	reserved, err := s.waiting.Take(1)
	if err != nil {
		return err
	}
	defer reserved.Release()

	answerAfter(c, deadline)
	waiting, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	for {
		pause := min(max(waitPause, time.Until(r.period.To)), earlyPause)
		if !retry.Sleep(waiting, pause) || s.isComplete(waiting, r) {
			break
		}
	}

	if ctx.Err() != nil {
		return wire.Errorf(wire.CodeUnavailable, "node %s has stopped waiting for the recording: ask again", s.cfg.Node)
	}
	return nil
}

// answerAfter lets the time for writing the response begin at t.
func answerAfter(c *gin.Context, t time.Time) {
	http.NewResponseController(web.Unwrap(c.Writer)).SetWriteDeadline(t.Add(web.WriteTimeout))
}

// deadlineOf returns until when a request waits. The times of a file's frames may lie far from the
// clock, so a period near the newest frame counts from when that frame was written.
func (s *Service) deadlineOf(ctx context.Context, r request) (time.Time, error) {
	late := maxLate
	if r.results {
		late = maxLateResults
	}

	end := r.period.To
	newest, _ := s.newestFrame(ctx, r.source)
	isFile := newest.At.Sub(newest.Stored).Abs() > maxLate
	isNear := newest.At.After(r.period.From) && newest.At.Sub(end).Abs() <= maxAhead

	switch {
	case isFile && isNear && s.isRecorded(r):
		return newest.Stored.Add(late), nil
	case time.Until(end) <= maxAhead:
		return end.Add(late), nil
	case s.reaches(ctx, r, end.Add(-maxAhead)):
		return time.Time{}, nil
	}
	return time.Time{}, wire.InField("to", wire.Errorf(wire.CodeInvalidArgument, "%s is more than ten minutes ahead: give an earlier end, or ask later", end.UTC().Format(time.RFC3339)))
}

// isComplete reports whether the recording has the period's end, or the last frame of a run that has ended.
func (s *Service) isComplete(ctx context.Context, r request) bool {
	end := r.period.To

	// A run that has ended before the period says nothing about one that is still to begin.
	last, ended := s.newestFrame(ctx, r.source)
	if ended && last.At.Before(end) && (!last.At.Before(r.period.From) || time.Now().After(end)) {
		end = last.At.Add(time.Microsecond)
	}

	return s.reaches(ctx, r, end)
}

// newestFrame returns the newest frame of a source, and whether the end of a run has followed it. For a
// stage whose results are recorded, it is the newest one that the stage was given.
func (s *Service) newestFrame(ctx context.Context, source wire.SourceID) (newest activity.Frame, ended bool) {
	v := s.cfg.Store.View()
	for _, m := range v.GroupedMappings(source) {
		written := source
		if _, hasResults := v.RecordedStageOf(source); hasResults && m.Stage != nil && !s.recordsPictures(source) {
			written = m.Stage.Parent
		}

		sample := s.cfg.Activity.Of(ctx, v, m.Cluster)
		if f := sample.Sources[written]; f.Stored.After(newest.Stored) {
			newest, ended = f, sample.Runs.Ended(written, f.Stored)
		}
	}

	return newest, ended
}

func (s *Service) recordsPictures(source wire.SourceID) bool {
	row, found := s.cfg.Store.View().Ingestion(source)
	return found && row.Record != nil
}

func (s *Service) isRecorded(r request) bool {
	_, hasResults := s.cfg.Store.View().RecordedStageOf(r.source)
	return hasResults || (!r.results && s.recordsPictures(r.source))
}

func (s *Service) hasNothing(ctx context.Context, r request) bool {
	var err error
	if r.results {
		_, err = recording.FindResults(ctx, s.instances(), r.source, wire.Period{From: r.period.To}, time.Now())
	} else {
		_, err = s.find(ctx, request{source: r.source})
	}

	return errors.Is(err, wire.ErrNotFound)
}

func (s *Service) reaches(ctx context.Context, r request, t time.Time) bool {
	reserved, err := s.searches.Wait(ctx, 1)
	if err != nil {
		return false
	}
	defer reserved.Release()

	// A source may have both kinds, and either may be stored first.
	var kinds []wire.RecordingKind
	if r.results {
		kinds = append(kinds, wire.RecordedResults)
	} else if s.recordsPictures(r.source) {
		kinds = append(kinds, wire.RecordedVideo, wire.RecordedFrames)
	}
	return recording.Reaches(ctx, s.instances(), r.source, t, kinds...)
}
