package video

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// NoNumber is the Number of a frame before which an unknown number of frames lie.
const NoNumber = -1

const (
	// maxCountedBytes is how much of a file is read before a period, only to count its frames.
	maxCountedBytes = 1 << 30
	// roundingTicks is how far two conversions of one timestamp may differ.
	roundingTicks = 2
	// maxEmptyVOP is the longest packet of MPEG-4 that has no picture.
	maxEmptyVOP = 8
)

// numberOf returns a frame's number in its file, or NoNumber.
func (r *fileReader) numberOf(f Frame) int64 {
	followsLoss := r.followsLoss(f)
	decodesAll := r.seek == 0 && !r.plan.Keyframes && !r.file.gainsBySkipping(r.plan.Options)
	if decodesAll && !followsLoss && f.mark.count > 0 {
		return f.mark.count - 1
	}

	if r.file.hasConstantRate {
		intervals := float64(f.PTS-r.file.firstPTS) / float64(r.file.interval)
		if n := math.Round(intervals); n >= 0 && math.Abs(intervals-n) < 0.01 {
			return int64(n)
		}
	}
	if followsLoss || f.mark.afterJoint { // the headers at a joint are packets too
		return NoNumber
	}

	stamps := r.timestamps()
	n, _ := slices.BinarySearch(stamps, f.mark.ticks-roundingTicks)
	if n == len(stamps) || stamps[n] > f.mark.ticks+roundingTicks {
		return NoNumber
	}
	return int64(n)
}

// followsLoss reports whether frames before f are known to be missing.
func (r *fileReader) followsLoss(f Frame) bool {
	if f.mark.damaged || !f.mark.afterGap {
		return f.mark.damaged
	}

	found, _ := r.structure() // the file's end reports the error
	if found.hole != nil {
		return f.PTS >= found.hole.from
	}
	return found.end == chainBroken || found.end == chainSkipped
}

// readTimestamps returns the sorted timestamps of the file's frames, as far as each packet is sure
// to be one frame.
func (r *fileReader) readTimestamps() []int64 {
	f := r.file
	if f.mayHaveFields || (r.seek > 0 && float64(f.size)*r.seek.Seconds()/f.Duration.Seconds() > maxCountedBytes) {
		return nil
	}

	q := packetQuery{program: r.plan.FFmpeg, before: r.pauseArgs()}
	if f.period.To > 0 {
		q.after = []string{"-t", fmt.Sprintf("%dms", (f.period.To + time.Second).Milliseconds())}
	}

	var shown, decoded []int64
	sureBefore := int64(math.MaxInt64)
	skipped, err := f.eachPacket(r.ctx, q, func(p packet) {
		if f.codec == "mpeg4" && p.size <= maxEmptyVOP {
			sureBefore = min(sureBefore, p.dts)
		}
		if !p.discarded {
			shown, decoded = append(shown, p.pts), append(decoded, p.dts)
		}
	})
	if err != nil || skipped || len(shown) == 0 {
		return nil
	}

	// Without a PTS, a frame gets the DTS of the packet that pushes it out of the decoder.
	if slices.Contains(shown, noTimestamp) {
		if f.isReordered && (r.plan.Keyframes || r.plan.skipUnreferenced) {
			return nil
		}
		for i, dts := range decoded {
			shown[i] = dts - decoded[0] + durationToTicks(f.firstPTS)
		}
	}

	// What is shown before the first keyframe cannot be decoded.
	first := durationToTicks(f.firstPTS) - roundingTicks
	if !f.beginsWithKeyframe || f.format != "mov" { // else an edit list may hide that keyframe
		first = shown[0]
	}
	shown = slices.DeleteFunc(shown, func(ticks int64) bool { return ticks < first || ticks >= sureBefore })
	slices.Sort(shown)

	// A packet that all but shares its time with another may be a hidden frame, as VP8 has them.
	closest := durationToTicks(min(time.Millisecond, f.interval/4))
	for i := 1; i < len(shown); i++ {
		if shown[i]-shown[i-1] <= closest {
			return shown[:i-1]
		}
	}
	return shown
}
