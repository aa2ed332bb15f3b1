package video

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// frameRateCase is a case of client/testdata/frame_rates.json.
type frameRateCase struct {
	Name           string
	Rate, FPS      float64
	TicksPerSecond float64 `json:"ticks_per_second"`
	Frames         int
	Steps          []int
}

func (c frameRateCase) want() (numbers []int) {
	for n := 0; n < c.Frames; n += c.Steps[(len(numbers)-1)%len(c.Steps)] {
		numbers = append(numbers, n)
	}
	return numbers
}

func (c frameRateCase) selectedByFFmpeg(t *testing.T, isLive bool) (numbers []int) {
	how := plan{Options: Options{FPS: c.FPS}, live: isLive}
	stamps := fmt.Sprintf("round(N*%v/%v)*90000/%[1]v", c.TicksPerSecond, c.Rate)
	graph := fmt.Sprintf("nullsrc=s=2x2,trim=end_frame=%d,settb=1/90000,setpts='%s',%s", c.Frames, stamps, how.selection())

	var lines bytes.Buffer
	err := Run(t.Context(), "", nil, &lines, "-filter_complex", graph, "-fps_mode", "passthrough", "-enc_time_base", "1:90000", "-f", "framecrc", "-")
	if err != nil {
		t.Fatal(err)
	}

	for line := range strings.Lines(lines.String()) {
		if fields := strings.Split(line, ","); fields[0] == "0" {
			stamp, _ := strconv.ParseFloat(strings.TrimSpace(fields[2]), 64)
			numbers = append(numbers, int(math.Round(stamp/90000*c.Rate)))
		}
	}
	return numbers
}

func (c frameRateCase) selectedOfJPEGs() (numbers []int) {
	limit := rateLimit{fps: c.FPS}
	for n := range c.Frames {
		ticks := math.Round(float64(n) * c.TicksPerSecond / c.Rate)
		if limit.admits(time.Duration(ticks / c.TicksPerSecond * float64(time.Second))) {
			numbers = append(numbers, n)
		}
	}
	return numbers
}

func TestRateSelectsTheFramesOfTheSharedCases(t *testing.T) {
	t.Parallel()
	var file struct{ Cases []frameRateCase }
	text, err := os.ReadFile("../../../client/testdata/frame_rates.json")
	if err == nil {
		err = json.Unmarshal(text, &file)
	}
	if err != nil || len(file.Cases) == 0 {
		t.Fatalf("got %d cases (%v), want some", len(file.Cases), err)
	}

	for _, c := range file.Cases {
		all := map[string][]int{"a file": c.selectedByFFmpeg(t, false), "a camera": c.selectedByFFmpeg(t, true), "JPEGs": c.selectedOfJPEGs()}
		for kind, got := range all {
			if !slices.Equal(got, c.want()) {
				t.Errorf("%s, as %s: got the frames %v, want %v", c.Name, kind, got, c.want())
			}
		}
	}
}
