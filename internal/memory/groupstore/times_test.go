package groupstore

import (
	"encoding/json"
	"math"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
)

func TestTimesOfSeveralConsumersAreAdded(t *testing.T) {
	report := func(period string, frames int, took time.Duration) string {
		var times Times
		for range frames {
			times.Add(&Delivery{Frame: wire.NewFrameKey("cam", 0, 0, 1), Dropped: 2}, took, 3*took)
		}
		text, _ := json.Marshal(times.sources)
		return period + " " + string(text)
	}
	got := summarize([]string{report("2000 4000", 98, 10*time.Millisecond), "garbage", report("1000 5000", 2, time.Second)})["cam"]
	for name, pair := range map[string][2]float64{
		"rate": {got.FPS, 25}, "drops": {float64(got.Dropped), 200},
		"median": {got.MedianMS, 10}, "P99": {got.P99MS, 1000}, "median age": {got.AgeMedianMS, 30}, "P99 of the age": {got.AgeP99MS, 3000},
	} {
		if math.Abs(pair[0]/pair[1]-1) > 0.05 {
			t.Errorf("the %s is %v, want %v", name, pair[0], pair[1])
		}
	}
}
