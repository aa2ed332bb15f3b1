package recording

import (
	"cmp"
	"errors"
	"io"
	"math"
	"os"
	"slices"
	"time"
)

// RespaceVideo replaces the timestamps in a file of ffmpeg's segment output, whose camera has stamped at
// a wrong rate. The first frame keeps its time, which is zero plus its PTS. The others follow evenly
// and in their order, up to the last one at end. It reports false if end does not fit, and changes nothing then.
func RespaceVideo(path string, zero, end time.Time) (bool, error) {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return false, err
	}
	defer file.Close()

	slots, err := stampedSlots(file)
	if err != nil || len(slots) < 2 {
		return false, err
	}

	shown := slices.SortedStableFunc(slices.Values(slots), func(a, b slot) int { return cmp.Compare(a.pts, b.pts) })
	first := shown[0].pts
	span := ticksAfter(ticksOf(end.Sub(zero)), first)
	step := span / int64(len(slots)-1)
	if step <= madeUpTicks || span >= ticksOf(longestSegment) {
		return false, nil
	}

	places := map[int64]int{} // in the order of showing, by offset
	for place, s := range shown {
		places[s.offset] = place
	}
	lead := 0 // of decoding, so that no frame is shown before that
	for i, s := range slots {
		lead = max(lead, i-places[s.offset])
	}

	for i, s := range slots {
		s.packet.restamp(first+int64(places[s.offset])*step, first+int64(i-lead)*step)
		if _, err := file.WriteAt(s.packet[:], s.offset); err != nil {
			return false, err
		}
	}
	return true, nil
}

// stampedSlots returns the frames of a file as StampVideo gives them.
func stampedSlots(file io.ReaderAt) ([]slot, error) {
	stamped, err := StampVideo(file)
	if err != nil {
		return nil, err
	}

	var frames timetable
	err = eachPacket(io.NewSectionReader(stamped, 0, math.MaxInt64), func(p *packet, offset int64) bool {
		frames.add(p, offset)
		return true
	})
	if errors.Is(err, errCutOff) {
		err = nil
	}
	return frames.slots, err
}
