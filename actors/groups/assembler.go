package groups

import (
	"slices"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// assembler derives frames from keyspace notifications. A frame is complete when its count
// key exists, because a writer sets all its keys atomically.
type assembler struct {
	sources func() Sources
	sizes   map[wire.SourceID][]string // seen for each source, most recent last
	counted wire.FrameKey              // the frame of the most recent count key
	young   map[wire.SourceID]*young
}

// young is a source whose sizes are not all known yet.
type young struct {
	until  time.Time
	frames []wire.FrameKey
}

func newAssembler(sources func() Sources) *assembler {
	return &assembler{sources: sources, sizes: map[wire.SourceID][]string{}, young: map[wire.SourceID]*young{}}
}

// add records a key and returns the frame that can now be announced, if any.
func (h *assembler) add(key string, now time.Time) (frame wire.FrameKey, ready bool) {
	frame, size, isData := wire.ParseDataKey(key)
	count, isCount := wire.ParseCountKey(key)
	if isCount {
		frame = count
	}
	source := frame.Source()
	if !isData && !isCount || !h.sources().has(source) {
		return frame, false
	}
	y := h.young[source]
	if y == nil && h.sizes[source] == nil {
		y = &young{until: now.Add(gather)}
		h.young[source] = y
	}
	if !isCount && h.noteSize(source, size) && y == nil && frame == h.counted {
		return frame, true // it may have been skipped because it had none of the known sizes
	}
	if isCount {
		h.counted = frame
	}
	if isCount && y != nil {
		y.frames = append(y.frames, frame)
	}
	return frame, isCount && y == nil
}

// addAll records keys and returns the frames that can now be announced.
func (h *assembler) addAll(keys []string) []frames.Announcement {
	var ready []wire.FrameKey
	for _, key := range keys {
		if frame, ok := h.add(key, time.Now()); ok {
			ready = append(ready, frame)
		}
	}
	return h.announcements(ready)
}

// noteSize records a size and reports whether it is new for the source.
func (h *assembler) noteSize(source wire.SourceID, size string) bool {
	sizes := h.sizes[source]
	at := slices.Index(sizes, size)
	if at >= 0 {
		sizes = slices.Delete(sizes, at, at+1)
	}
	h.sizes[source] = append(sizes, size)
	return at < 0
}

// grown returns the frames that were held back for young sources whose gather period has
// ended.
func (h *assembler) grown(now time.Time) (ready []wire.FrameKey) {
	for source, y := range h.young {
		if now.After(y.until) {
			ready = append(ready, y.frames...)
			delete(h.young, source)
		}
	}
	return ready
}

func (h *assembler) announcements(ready []wire.FrameKey) []frames.Announcement {
	all := make([]frames.Announcement, len(ready))
	for i, frame := range ready {
		all[i] = frames.Announcement{Frame: frame, Sizes: h.sizes[frame.Source()], Guessed: true}
	}
	for _, frame := range ready { // forget old sizes, because each cropped picture may add a new one
		sizes := h.sizes[frame.Source()]
		h.sizes[frame.Source()] = sizes[max(0, len(sizes)-wire.MaxIngestSizes):]
	}
	return all
}
