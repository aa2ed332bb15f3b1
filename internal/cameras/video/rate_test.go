package video

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"
)

// rateCases are cameras that send 300 frames, of which each third is 3 ms early.
var rateCases = []struct{ sent, limit, want int }{{5, 5, 300}, {25, 25, 300}, {5, 10, 300}, {30, 25, 250}, {25, 5, 60}, {10, 5, 150}}

func wantRate(t *testing.T, sent, limit, got, want int) {
	t.Helper()
	if got < want || got > want+1 {
		t.Errorf("%d fps, limited to %d: got %d frames, want %d", sent, limit, got, want)
	}
}

func TestRateOfVideoIsKeptDespiteJitter(t *testing.T) {
	t.Parallel()
	for _, c := range rateCases {
		how := plan{Options: Options{FPS: float64(c.limit)}, live: true}
		graph := fmt.Sprintf("nullsrc=s=2x2,trim=end_frame=300,settb=1/90000,setpts='N*90000/%d-270*eq(mod(N,3),1)',%s", c.sent, how.selection())

		var lines bytes.Buffer
		if err := Run(t.Context(), "", nil, &lines, "-filter_complex", graph, "-fps_mode", "passthrough", "-enc_time_base", "1:90000", "-f", "framecrc", "-"); err != nil {
			t.Fatal(err)
		}
		wantRate(t, c.sent, c.limit, strings.Count(lines.String(), "\n0,"), c.want)
	}
}

func TestRateOfJPEGsIsKeptDespiteJitter(t *testing.T) {
	t.Parallel()
	for _, c := range rateCases {
		rate, got := rateLimit{fps: float64(c.limit)}, 0
		for n := range 300 {
			at := time.Duration(n)*time.Second/time.Duration(c.sent) + time.Microsecond
			if n%3 == 1 {
				at -= 3 * time.Millisecond
			}
			if rate.admits(at) {
				got++
			}
		}
		wantRate(t, c.sent, c.limit, got, c.want)
	}
}
