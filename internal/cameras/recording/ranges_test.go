package recording

import (
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
)

func TestPendingLeadsUpToTheNewestFrame(t *testing.T) {
	ranges := []wire.RecordedRange{{Period: period(0, 10)}, {Period: period(100, 110)}}
	for name, c := range map[string]struct {
		asked  wire.Period
		newest time.Time
		want   wire.Period
	}{
		"no frame is known":           {},
		"the frame is stored":         {newest: at(109.9)},
		"an open end":                 {newest: at(112), want: period(110, 112)},
		"the very next frame":         {newest: at(110), want: period(110, 110)},
		"a file with earlier times":   {newest: at(12), want: period(10, 12)},
		"a file before all ranges":    {newest: at(-5), want: period(-5, -5)},
		"the period ends before it":   {asked: period(0, 111), newest: at(112), want: period(110, 111)},
		"the period's end is stored":  {asked: period(0, 110), newest: at(112)},
		"the period begins after it":  {asked: period(50, 120), newest: at(12)},
		"its result has milliseconds": {newest: at(109.999).Add(time.Microsecond)},
	} {
		if got := Pending(ranges, c.asked, c.newest); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
