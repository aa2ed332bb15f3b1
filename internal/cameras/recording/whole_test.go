package recording

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// The strays include the first frame of a segment, and the last of another.
func testStrays(a *archive) {
	n := 0
	for _, data := range cutSegments(a, videotest.Spec{Frames: 150, Args: []string{"-bf", "0"}}, 100) {
		var damaged []byte
		eachPacket(bytes.NewReader(data), func(p *packet, _ int64) bool {
			if pts, dts := p.stamps(); pts != nil {
				if away := map[int]time.Duration{20: 5 * time.Hour, 30: -time.Hour, 50: -11 * time.Hour, 70: 3 * time.Second, 99: time.Hour}[n]; away != 0 {
					shown, decoded := readStamp(pts), readStamp(dts)
					writeStamp(pts, shown+ticksOf(away))
					writeStamp(dts, decoded+ticksOf(away))
				}
				n++
			}
			damaged = append(damaged, p[:]...)
			return true
		})
		a.put(must(ScanVideo(bytes.NewReader(damaged), at(-100), at(7)))(a), damaged)
	}
	if found := must(a.find(wire.Period{}))(a); len(found.Ranges) != 1 || found.Ranges[0].Period != period(0, 6) {
		a.Errorf("found %+v", found)
	}
	numbers, length := a.mp4(period(0, 10))
	if wantNumbers(a.T, "the MP4", numbers, series(0, 150, 1)); length > 6*time.Second {
		a.Errorf("the MP4 lasts %v", length)
	}
	_, numbers = a.replay(period(-1, 10), video.Options{})
	wantNumbers(a.T, "the replay", numbers, series(0, 150, 1))
}

// The clock is set back by 3 s during a connection, and again before the next connection.
func testClockSetBack(a *archive) {
	record := func(connection string, spec videotest.Spec, zeros ...float64) {
		for i, data := range cutSegments(a, spec, 0) {
			s := must(ScanVideo(bytes.NewReader(data), at(zeros[i]), at(60)))(a)
			s.Node, s.Connection, s.Sequence = "n", connection, i
			a.put(s, data)
		}
	}
	record("first", videotest.Spec{Frames: 200}, 0, 0, -3, -3)
	record("second", videotest.Spec{Frames: 50, First: 200}, 2.5)
	numbers, _ := a.mp4(period(0, 10))
	wantNumbers(a.T, "the MP4", numbers, series(0, 250, 1))
	all, numbers := a.replay(period(0, 10), video.Options{})
	if wantNumbers(a.T, "the replay", numbers, series(0, 250, 1)); !all[100].Time.Equal(at(1)) {
		a.Errorf("the first frame after the step has the time %v", all[100].Time)
	}
}

func testStartAndTag(a *archive) {
	a.camera(videotest.Spec{Frames: 100, Args: strings.Fields("-c:v libx265 -preset ultrafast -x265-params keyint=50:min-keyint=50:open-gop=0:log-level=error:pools=none")}, 0, 10)
	var mp4 bytes.Buffer
	var start time.Time
	a.Starts = func(at time.Time) { start = at }
	p := period(3.5, 10)
	if err := a.MP4(a.Context(), &mp4, must(a.find(p))(a).Segments, p); err != nil {
		a.Fatal(err)
	}
	_, header, _ := bytes.Cut(mp4.Bytes(), []byte("mvhd\x00\x00\x00\x00"))
	created := time.Date(1904, 1, 1, 0, 0, int(binary.BigEndian.Uint32(header)), 0, time.UTC)
	if !start.Equal(at(2)) || !created.Equal(at(2)) {
		a.Errorf("the clip starts at %v and was created at %v, want the keyframe of %v", start, created, at(2))
	}
	if !bytes.Contains(mp4.Bytes(), []byte("hvc1")) {
		a.Error("the clip lacks the tag hvc1")
	}
	numbers, _ := a.mp4(p)
	wantNumbers(a.T, "the MP4", numbers, series(50, 100, 1))
}

func testShortLoss(a *archive) {
	a.blank(0, 10, "a")
	a.put(Segment{Period: period(10.2, 20), Kind: wire.RecordedFrames, Bytes: 1, Frames: 49, AfterLoss: true}, []byte("b"))
	found := must(a.find(wire.Period{}))(a)
	if len(found.Gaps) != 1 || !inPeriod(at(10), found.Gaps[0]) || !found.Gaps[0].From.After(at(9.8)) || !found.Ranges[0].To.Equal(found.Gaps[0].From) {
		a.Errorf("found %+v", found)
	}
}

func TestGapsFollowThePaceOfTheSource(t *testing.T) {
	single := func(seconds ...float64) (all []Segment) {
		for _, s := range seconds {
			all = append(all, Segment{Period: wire.Period{From: at(s), To: at(s).Add(time.Millisecond)}, Frames: 1})
		}
		return all
	}
	dense := func(from float64) []Segment { return []Segment{{Period: period(from, from+10), Frames: 250}} }
	lost := single(0, 10, 30, 40)
	lost[2].AfterLoss = true
	for name, c := range map[string]struct {
		segments []Segment
		p        wire.Period
		want     []float64 // the ends of the gaps
	}{
		"one frame in 10 s":        {single(0, 10, 20.25, 30, 41), period(-7, 48), nil},
		"one frame an hour":        {single(0, 3600, 7200), wire.Period{}, nil},
		"a pause":                  {single(0, 10, 20, 100, 110), wire.Period{}, []float64{100}},
		"two pauses":               {single(0, 10, 600, 1200, 1210), wire.Period{}, []float64{600, 1200}},
		"two frames":               {single(0, 10), wire.Period{}, nil},
		"two frames far apart":     {single(0, 3600), wire.Period{}, []float64{3600}},
		"a frame between two runs": {slices.Concat(dense(0), single(500), dense(1000)), wire.Period{}, []float64{500, 1000}},
		"one lost frame":           {lost, wire.Period{}, []float64{30}},
	} {
		r := wire.Recording{Segments: c.segments}
		summarize(&r, c.p, at(1e6))
		var got []float64
		for _, gap := range r.Gaps {
			got = append(got, gap.To.Sub(at(0)).Seconds())
		}
		if !slices.Equal(got, c.want) || len(r.Ranges) != len(c.want)+1 {
			t.Errorf("%s: the gaps end at %v, want %v; the ranges are %v", name, got, c.want, r.Ranges)
		}
	}
}

// A pause that ends after a loss says nothing about the source's pace, even if it is short.
func TestLossIsNotTakenForThePaceOfTheSource(t *testing.T) {
	before := Segment{Period: period(0, 0.001), Frames: 1}
	after := Segment{Period: period(30, 30.001), Frames: 1, AfterLoss: true}
	r := wire.Recording{Segments: []Segment{before, after}}

	summarize(&r, period(0, 50), at(1e6))

	if len(r.Ranges) != 2 || !r.Ranges[1].To.Equal(after.To) {
		t.Errorf("got the ranges %v, want two, the second of which ends at %v", r.Ranges, after.To)
	}
	if len(r.Gaps) != 2 || !r.Gaps[1].From.Equal(after.To) {
		t.Errorf("got the gaps %v, want the loss and a gap from %v", r.Gaps, after.To)
	}
}
