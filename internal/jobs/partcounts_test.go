package jobs

import (
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/schedule"
)

func TestSpeedFollowsTheLastMinute(t *testing.T) {
	var s speed
	now := time.Now()
	s.add(now, 0) // saved answers are being loaded
	now = now.Add(time.Hour)

	for _, phase := range []struct{ reports, each int64 }{{7, 50}, {1000, 2}} {
		for range phase.reports {
			now = now.Add(time.Second / 8)
			s.add(now, phase.each)
		}
		if got, want := s.perSecond(), float64(8*phase.each); got != want {
			t.Errorf("got %v a second, want %v", got, want)
		}
	}
}

func TestPartsOfUnreadObjectsAreEstimatedBySize(t *testing.T) {
	begun := counts{left: 2, unreadBytes: 400}
	begun.addParts(schedule.Parts{Done: 5, Failed: 1, Left: 4, Bytes: 100})

	got := (&definition{Rows: true}).sumParts([]counts{begun, {left: 1, unreadBytes: 200}, {unreadBytes: 900}})
	if want := (wire.JobParts{Unit: "rows", Done: 5, Failed: 1, Left: 54, Estimated: true}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
