package recording

import (
	"bytes"
	"errors"
	"io"
	"math"
	"slices"
)

const (
	// maxReordering is how many places lie between the decoding of a frame and its showing, at most.
	maxReordering = 17
	// ffmpeg separates timestamps that it has made up by at most madeUpTicks.
	madeUpTicks = 2
	// keyframeHead is how many bytes of a keyframe may precede its first slice.
	keyframeHead = 16 << 10
)

// StampVideo returns a file of ffmpeg's segment output with timestamps for the frames that came without
// any. ffmpeg has marked these by a PTS one tick after the DTS. Each takes the place that the other
// frames leave free. The file itself is not changed, and only timestamps differ from it.
//
// Errors: those of file.
func StampVideo(file io.ReaderAt) (io.ReaderAt, error) {
	var frames timetable
	err := eachPacket(io.NewSectionReader(file, 0, math.MaxInt64), func(p *packet, offset int64) bool {
		frames.add(p, offset)
		return true
	})
	if err != nil && !errors.Is(err, errCutOff) {
		return nil, err
	}
	if !slices.ContainsFunc(frames.slots, func(s slot) bool { return s.isUnstamped }) {
		return file, nil
	}

	frames.fill()
	return stampedFile{file, frames.slots}, nil
}

// slot is the first packet of a frame, with timestamps that do not wrap.
type slot struct {
	stampedFrame
	packet      packet
	isUnstamped bool
}

// timetable holds the frames of a file, in the order of decoding.
type timetable struct {
	slots []slot
	codec string
	head  []byte // of the first frame
}

func (t *timetable) add(p *packet, offset int64) {
	if name, isMap := p.codec(); isMap {
		t.codec = name
	} else if pts, dts := p.stamps(); pts != nil {
		due := readStamp(dts)
		if len(t.slots) > 0 {
			due = t.slots[0].dts + ticksAfter(due, t.slots[0].dts)
		}
		wait := ticksAfter(readStamp(pts), due)
		t.slots = append(t.slots, slot{stampedFrame{offset, due + wait, due}, *p, wait == 1})
	}

	if len(t.slots) == 1 && p.pid() == t.slots[0].packet.pid() && len(t.head) < keyframeHead {
		t.head = append(t.head, p.payload()...)
	}
}

// fill stamps the frames, and rewrites their packets.
func (t *timetable) fill() {
	var shown, decoded []int64
	for _, s := range t.slots {
		decoded = append(decoded, s.dts)
		if !s.isUnstamped {
			shown = append(shown, s.pts)
		}
	}
	if len(shown) == 0 {
		return
	}

	// Few frames may have a true DTS, or few a PTS.
	step := min(usualStep(shown), usualStep(decoded))
	if step == math.MaxInt64 {
		step = tickRate / 25
	}

	earliest := slices.Min(shown)
	if first := &t.slots[0]; first.isUnstamped {
		first.pts, first.isUnstamped = max(earliest-step, first.dts), false
		if mayHaveLeadingFrames(t.codec, t.head) {
			first.pts = freePlace(shown, earliest, step, first.pts)
		}
		shown, earliest = append(shown, first.pts), min(earliest, first.pts)
		t.spreadStart(step)
	}

	for i := range t.slots {
		s := &t.slots[i]
		if s.isUnstamped {
			s.pts = freePlace(shown, max(s.dts, earliest), step, s.pts)
			shown = append(shown, s.pts)
		}
		s.packet.restamp(s.pts, s.dts)
	}
}

// spreadStart moves the first frames' DTS, which ffmpeg has put early and close together, up to the next true one.
func (t *timetable) spreadStart(step int64) {
	end := 1
	for end < len(t.slots) && t.slots[end].dts-t.slots[end-1].dts <= madeUpTicks {
		end++
	}

	latest := slices.MaxFunc(t.slots, func(a, b slot) int { return int(a.pts - b.pts) }).pts
	if end < len(t.slots) {
		latest = t.slots[end].dts - step
	}
	for i := end - 1; i >= 0; i-- {
		s := &t.slots[i]
		if !s.isUnstamped {
			latest = min(latest, s.pts)
		}
		s.dts = max(s.dts, latest)
		latest = s.dts - step
	}
}

// usualStep returns the median distance between neighboring timestamps, or the largest number if there is none.
func usualStep(stamps []int64) int64 {
	var steps []int64
	stamps = slices.Sorted(slices.Values(stamps))
	for i := 1; i < len(stamps); i++ {
		if step := stamps[i] - stamps[i-1]; step > madeUpTicks {
			steps = append(steps, step)
		}
	}
	if len(steps) == 0 {
		return math.MaxInt64
	}

	slices.Sort(steps)
	return steps[(len(steps)-1)/2]
}

// freePlace returns the first place from a timestamp on at which no frame is shown, or else fallback.
func freePlace(shown []int64, from, step, fallback int64) int64 {
	for range maxReordering {
		taken := slices.IndexFunc(shown, func(pts int64) bool { return 2*max(pts-from, from-pts) <= step })
		if taken < 0 {
			return from
		}
		from = shown[taken] + step
	}
	return fallback
}

// mayHaveLeadingFrames reports whether frames that follow a keyframe may be shown before it, as in an open GOP.
func mayHaveLeadingFrames(codec string, keyframe []byte) bool {
	const (
		h264Slice, h264IDR = 1, 5
		hevcCRA, hevcVPS   = 21, 32 // the types before the VPS are slices
	)

	units := bytes.Split(keyframe, []byte{0, 0, 1})
	for _, unit := range units[min(2, len(units)):] { // the header of the PES packet begins in the same way
		switch {
		case len(unit) == 0:
		case codec == "h264" && (unit[0]&0x1f == h264Slice || unit[0]&0x1f == h264IDR):
			return unit[0]&0x1f == h264Slice
		case codec == "hevc" && unit[0]>>1 < hevcVPS:
			return unit[0]>>1 == hevcCRA
		}
	}
	return false
}

// stampedFile is a file in which the first packets of frames are replaced.
type stampedFile struct {
	file  io.ReaderAt
	slots []slot
}

func (f stampedFile) ReadAt(b []byte, offset int64) (int, error) {
	n, err := f.file.ReadAt(b, offset)
	for i := range f.slots {
		if at := f.slots[i].offset - offset; at > -packetSize && at < int64(n) {
			copy(b[max(at, 0):n], f.slots[i].packet[max(-at, 0):])
		}
	}
	return n, err
}
