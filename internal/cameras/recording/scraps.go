package recording

import (
	"slices"
	"sort"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// A scrap is a segment of frames whose video is recorded too. An HTTP camera has a group in case it
// sends JPEGs, and an agent that takes it over cannot tell which of the waiting frames were copied.

// scrapReach is how far from a period the video of a scrap in it may lie.
const scrapReach = 30 * time.Second

// widened returns p with scrapReach on each side that it has.
func widened(p wire.Period) wire.Period {
	if !p.From.IsZero() {
		p.From = p.From.Add(-scrapReach)
	}
	if !p.To.IsZero() {
		p.To = p.To.Add(scrapReach)
	}
	return p
}

// withoutScraps removes the scraps from sorted segments.
func withoutScraps(segments []Segment) []Segment {
	var copied []wire.Period // sorted, and apart from each other
	for _, s := range segments {
		// The last frames before a crash may be decoded, but not copied.
		from, to := s.From.Add(-minGap), s.To.Add(minGap)
		switch last := len(copied) - 1; {
		case s.Kind != wire.RecordedVideo:
		case last >= 0 && !from.After(copied[last].To):
			copied[last].To = maxTime(copied[last].To, to)
		default:
			copied = append(copied, wire.Period{From: from, To: to})
		}
	}

	isCopied := func(t time.Time) bool {
		i := sort.Search(len(copied), func(i int) bool { return copied[i].To.After(t) })
		return i < len(copied) && inPeriod(t, copied[i])
	}
	return slices.DeleteFunc(segments, func(s Segment) bool {
		return s.Kind == wire.RecordedFrames && isCopied(s.From) && isCopied(timeOfLast(&s))
	})
}
