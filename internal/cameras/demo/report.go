package demo

import (
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Report is the result of a run.
type Report struct {
	Frames       int     `json:"frames"` // written and acknowledged
	FramesPerSec float64 `json:"frames_per_second"`
	Groups       []Group `json:"groups"`
	// BytesChecked counts the received bytes that were compared with the written ones.
	BytesChecked int64 `json:"bytes_checked"`
	// LeftOver counts the keys of this run that remained at the end.
	LeftOver int   `json:"keys_left_over"`
	FrameDB  Delay `json:"framedb"`
	// Redis is the delay of the same frames through plain Redis. RedisFaults counts the frames
	// that were lost or changed on that path.
	Redis       Delay `json:"redis"`
	RedisFaults int   `json:"redis_faults"`
	// VideoFrames counts the frames of the video, all of which each group got unchanged.
	VideoFrames int `json:"video_frames"`

	wanted int
}

func (r *run) report(left int) Report {
	report := Report{Frames: len(r.framedb.written), LeftOver: left, wanted: r.Frames}
	first, last := r.framedb.written[0], r.framedb.written[uint64(report.Frames-1)]
	if took := last.At.Sub(first.At).Seconds(); took > 0 {
		report.FramesPerSec = float64(report.Frames-1) / took
	}
	var framedb, redis []time.Duration
	for _, name := range groups {
		g, delays, checked := r.framedb.compare(name)
		report.Groups, framedb = append(report.Groups, g), append(framedb, delays...)
		report.BytesChecked += checked
		plain, delays, _ := r.redis.compare(name)
		report.RedisFaults, redis = report.RedisFaults+plain.Lost+plain.Changed, append(redis, delays...)
	}
	report.FrameDB, report.Redis = delayOf(framedb), delayOf(redis)
	return report
}

// Err returns nil if every frame was written, reached each group unchanged, and was
// deleted.
func (r *Report) Err() error {
	if r.Frames != r.wanted {
		return wire.Errorf(wire.CodeInternal, "%d of %d frames were written", r.Frames, r.wanted)
	}
	for _, g := range r.Groups {
		if g.Lost > 0 || g.Changed > 0 {
			return wire.Errorf(wire.CodeInternal, "group %s: %d frames were lost, %d changed", g.Name, g.Lost, g.Changed)
		}
	}
	if r.LeftOver > 0 {
		return wire.Errorf(wire.CodeInternal, "%d keys were left over", r.LeftOver)
	}
	return nil
}

// Print writes the summary for people.
func (r *Report) Print(out io.Writer) {
	w := tabwriter.NewWriter(out, 0, 8, 2, ' ', 0)
	line := func(label, format string, args ...any) { fmt.Fprintf(w, label+"\t"+format+"\n", args...) }
	line("frames written", "%d, %.1f a second", r.Frames, r.FramesPerSec)
	for _, g := range r.Groups {
		line("group "+string(g.Name), "%d received, %d redelivered, %d lost, %d changed", g.Received, g.Redelivered, g.Lost, g.Changed)
	}
	line("bytes checked", "%d", r.BytesChecked)
	line("keys left over", "%d", r.LeftOver)
	line("write to consumer", "%s (plain Redis: %s)", r.FrameDB, r.Redis)
	if r.VideoFrames > 0 {
		line("video as a run", "%d frames, each checked in every group", r.VideoFrames)
	}
	w.Flush()
	if r.RedisFaults > 0 {
		fmt.Fprintf(out, "plain Redis lost or changed %d frames\n", r.RedisFaults)
	}
}

func (d Delay) String() string { return "p50 " + micros(d.P50) + ", p99 " + micros(d.P99) }

func micros(d time.Duration) string { return d.Round(10 * time.Microsecond).String() }
