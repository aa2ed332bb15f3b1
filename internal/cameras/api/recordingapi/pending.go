package recordingapi

import (
	"context"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/activity"
	"github.com/framedb/framedb/internal/cameras/recording"
)

// newestTime returns the time of the last frame that a running recording is to get, or zero if that is
// unknown. Call it before the search, so that an answer never lacks an earlier frame without saying so.
func (s *Service) newestTime(ctx context.Context, r request) time.Time {
	if !s.isRecorded(r) {
		return time.Time{}
	}

	ctx, cancel := context.WithTimeout(ctx, downTimeout)
	defer cancel()

	v := s.cfg.Store.View()
	var newest activity.Frame
	for _, m := range v.GroupedMappings(r.source) {
		written := r.source
		if m.Stage != nil && (r.results || !s.recordsPictures(r.source)) {
			written = m.Stage.Parent
		}

		if f := s.cfg.Activity.Newest(ctx, v, m.Cluster, written); f.Stored.After(newest.Stored) {
			newest = f
		}
	}
	return newest.At
}

// notePending sets the part of a period whose frames are still on their way.
func (s *Service) notePending(ctx context.Context, r request, newest time.Time, found *wire.Recording) {
	pending := recording.Pending(found.Ranges, r.period, newest)

	// A pause at the period's end is final if the recording goes on after it.
	if !pending.To.IsZero() && pending.To.Equal(r.period.To) && s.reaches(ctx, r, r.period.To) {
		return
	}
	found.Pending = pending
}
