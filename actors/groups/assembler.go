package groups

import (
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// assembler derives frames from keyspace notifications. Writers should set all keys of a
// frame atomically, so a frame is ready when its count and one of its sizes have been seen,
// in either order.
type assembler struct {
	sources func() Sources
	sizes   map[wire.SourceID][]string // seen for each source, most recent last
	latest  map[wire.SourceID]progress
	young   map[wire.SourceID]*young
	writers selfAnnounced
	// announcing holds the sources whose writers have announced their last frame. A new frame of
	// such a source waits in expected until its writer's announcement follows, or for at most
	// gather/2. That saves a call to Redis for each frame.
	announcing map[wire.SourceID]bool
	expected   wire.FrameKey

	// counted is the frame of the previous notification, if that was a count without data.
	// Usually the data is next. If not, the frame is tried anyway, because its data may be older
	// than the subscription.
	counted wire.FrameKey
	// dataless holds the frames that were tried without data, and are tried again when it
	// arrives. When the newer set is full, the older one is forgotten.
	dataless [2]map[wire.FrameKey]bool
}

// maxDataless bounds each set of assembler.dataless.
const maxDataless = 50_000

// progress is the frame of a source's most recent data key.
type progress struct {
	frame wire.FrameKey
	ready bool // its count was seen too
}

// young is a source whose sizes are not all known yet.
type young struct {
	until  time.Time
	frames []wire.FrameKey
}

func newAssembler(sources func() Sources) *assembler {
	return &assembler{
		sources: sources, sizes: map[wire.SourceID][]string{}, latest: map[wire.SourceID]progress{}, young: map[wire.SourceID]*young{},
		announcing: map[wire.SourceID]bool{},
		dataless:   [2]map[wire.FrameKey]bool{{}, {}},
	}
}

// add records a key, and appends the frames that can now be announced to ready.
func (h *assembler) add(ready []wire.FrameKey, key string, now time.Time) []wire.FrameKey {
	h.writers.filter(key, func(key string) { ready = h.addKey(ready, key, now) })
	return ready
}

func (h *assembler) addKey(ready []wire.FrameKey, key string, now time.Time) []wire.FrameKey {
	frame, size, isData := wire.ParseDataKey(key)
	count, isCount := wire.ParseCountKey(key)
	if isCount {
		frame, isData = count, false
	}
	if !isData || frame != h.counted {
		ready = h.tryCounted(ready)
	}
	source := frame.Source()
	if !isData && !isCount || !h.sources().has(source) {
		return ready
	}
	if h.young[source] == nil && h.sizes[source] == nil {
		h.young[source] = &young{until: now.Add(gather)}
	}
	if isData {
		h.noteSize(source, size)
	}
	switch latest := h.latest[source]; {
	case isCount && latest != (progress{frame: frame}):
		h.counted = frame
	case isCount || frame == h.counted || h.dataless[0][frame] || h.dataless[1][frame]:
		h.counted, h.latest[source] = wire.FrameKey{}, progress{frame, true}
		delete(h.dataless[0], frame)
		delete(h.dataless[1], frame)
		return h.release(ready, frame)
	case latest.frame != frame:
		h.latest[source] = progress{frame: frame}
	}
	return ready
}

// tryCounted releases a frame whose count was not followed by its data.
func (h *assembler) tryCounted(ready []wire.FrameKey) []wire.FrameKey {
	frame := h.counted
	if frame == (wire.FrameKey{}) {
		return ready
	}
	h.counted = wire.FrameKey{}
	h.awaitData(frame)
	return h.release(ready, frame)
}

// awaitData makes the frame ready when one of its sizes is set.
func (h *assembler) awaitData(frame wire.FrameKey) {
	if len(h.dataless[0]) >= maxDataless {
		h.dataless = [2]map[wire.FrameKey]bool{{}, h.dataless[0]}
	}
	h.dataless[0][frame] = true
}

// release appends the frame to ready, or holds it back while its source is young.
func (h *assembler) release(ready []wire.FrameKey, frame wire.FrameKey) []wire.FrameKey {
	ready = h.releaseExpected(ready)
	if y := h.young[frame.Source()]; y != nil {
		y.frames = append(y.frames, frame)
		return ready
	}
	if h.announcing[frame.Source()] {
		h.expected = frame
		return ready
	}
	return append(ready, frame)
}

// announced records that a frame's writer has announced it.
func (h *assembler) announced(ready []wire.FrameKey, frame wire.FrameKey) []wire.FrameKey {
	if frame == h.expected {
		h.expected = wire.FrameKey{}
	}
	ready = h.releaseExpected(ready)
	if h.sources().has(frame.Source()) {
		h.announcing[frame.Source()] = true
	}
	return ready
}

// releaseExpected gives up waiting for a writer's announcement.
func (h *assembler) releaseExpected(ready []wire.FrameKey) []wire.FrameKey {
	frame := h.expected
	if frame == (wire.FrameKey{}) {
		return ready
	}
	h.expected = wire.FrameKey{}
	delete(h.announcing, frame.Source())
	return append(ready, frame)
}

// isHolding reports whether frames wait for a call of grown.
func (h *assembler) isHolding() bool {
	return len(h.young) > 0 || h.counted != (wire.FrameKey{}) || h.expected != (wire.FrameKey{})
}

// addAll records keys and returns the frames that can now be announced.
func (h *assembler) addAll(keys []string) []frames.Announcement {
	var ready []wire.FrameKey
	for _, key := range keys {
		ready = h.add(ready, key, time.Now())
	}
	return h.announcements(ready)
}

// noteSize records a size as the most recent one of the source.
func (h *assembler) noteSize(source wire.SourceID, size string) {
	sizes := h.sizes[source]
	if at := slices.Index(sizes, size); at >= 0 {
		sizes = slices.Delete(sizes, at, at+1)
	}
	h.sizes[source] = append(sizes, size)
}

// grown returns the frames that were held back: one that its writer has not announced, a
// count that nothing has followed, and those of young sources whose gather period has ended.
func (h *assembler) grown(now time.Time) (ready []wire.FrameKey) {
	ready = h.releaseExpected(h.tryCounted(nil))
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

// selfAnnounced drops the notifications of frames that frames.Cluster.StoreOnce has announced
// itself, which saves a call to Redis for each. Its transaction sets AnnouncingKey, the keys
// of those frames, markKey if the announcement succeeds, and then a token key.
type selfAnnounced struct {
	open bool
	keys []string // held back until the outcome is known
}

// markKey is set whenever a frame is announced; see group.lua.
const markKey = "framedb:mark"

// filter calls pass with each key that the Keeper has to act on, in order.
func (s *selfAnnounced) filter(key string, pass func(key string)) {
	switch {
	case key == frames.AnnouncingKey:
		s.open = true
	case !s.open:
		pass(key)
	case key == markKey:
		s.open, s.keys = false, s.keys[:0]
	case strings.HasPrefix(key, frames.FrameTokenPrefix): // nothing was announced
		for _, held := range s.keys {
			pass(held)
		}
		s.open, s.keys = false, s.keys[:0]
	default:
		s.keys = append(s.keys, key)
	}
}
