package capture

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// gapJournal is a destination that notes each gap, and fails the first reports.
type gapJournal struct {
	ingest.Destination
	failures int
	gaps     []groupstore.Gap
}

func (j *gapJournal) ReportGap(_ context.Context, _ wire.SourceID, gap groupstore.Gap) error {
	j.gaps = append(j.gaps, gap)
	if len(j.gaps) <= j.failures {
		return wire.ErrUnavailable
	}
	return nil
}

func (j *gapJournal) Skip(context.Context, wire.SourceID, int, []string) ([]string, bool, error) {
	return nil, true, nil
}

func TestCameraReportsItsGapsToTheGroups(t *testing.T) {
	t.Parallel()
	restart, two := groupstore.Gap{Restarted: true}, groupstore.Gap{Dropped: 2}

	for failures, want := range [][]groupstore.Gap{
		{restart, two, restart, restart},
		{restart, {Dropped: 2, Restarted: true}, restart, restart},
	} {
		journal := &gapJournal{failures: failures}
		c := newRun(t, ingest.Route{Targets: []ingest.Target{{Groups: true, Destination: journal}}})

		good, damaged := video.Frame{Time: time.Now(), Skipped: true}, video.Frame{Time: time.Now(), Damaged: true}
		for _, f := range []video.Frame{good, good, damaged, damaged, good, good} {
			c.deliver(f, "64x36")
		}
		c.failed(&video.Failure{Cause: wire.CauseUnreachable})
		c.deliver(good, "64x36")
		c.deliver(video.Frame{Time: time.Now(), Skipped: true, First: true}, "64x36")
		close(c.backlog)
		c.store(t.Context())

		if !slices.Equal(journal.gaps, want) {
			t.Errorf("after %d failures: got %+v, want %+v", failures, journal.gaps, want)
		}
	}
}
