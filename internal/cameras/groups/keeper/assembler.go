package keeper

import (
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// assembler derives frames from keyspace notifications. Writers should set all keys of a
// frame atomically, so a frame is ready when its count and one of its sizes have been seen,
// in either order.
type assembler struct {
	sources    func() Sources
	sizes      map[wire.SourceID][]string // seen for each source, most recent last
	latest     map[wire.SourceID]progress
	newSources map[wire.SourceID]*newSource
	writers    selfAnnounced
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

// newSource is a source whose sizes are not all known yet.
type newSource struct {
	until  time.Time
	frames []wire.FrameKey
}

func newAssembler(sources func() Sources) *assembler {
	return &assembler{
		sources: sources, sizes: map[wire.SourceID][]string{}, latest: map[wire.SourceID]progress{}, newSources: map[wire.SourceID]*newSource{},
		announcing: map[wire.SourceID]bool{},
		dataless:   [2]map[wire.FrameKey]bool{{}, {}},
	}
}

// add records a key, and appends the frames that can now be announced to ready.
func (a *assembler) add(ready []wire.FrameKey, key string, now time.Time) []wire.FrameKey {
	a.writers.filter(key, func(key string) { ready = a.addKey(ready, key, now) })
	return ready
}

func (a *assembler) addKey(ready []wire.FrameKey, key string, now time.Time) []wire.FrameKey {
	frame, size, isData := wire.ParseDataKey(key)
	count, isCount := wire.ParseCountKey(key)
	if isCount {
		frame, isData = count, false
	}
	if !isData || frame != a.counted {
		ready = a.tryCounted(ready)
	}
	source := frame.Source()
	if !isData && !isCount || !a.sources().Has(source) {
		return ready
	}
	if a.newSources[source] == nil && a.sizes[source] == nil {
		a.newSources[source] = &newSource{until: now.Add(firstFrameWindow)}
	}
	if isData {
		a.noteSize(source, size)
	}
	switch latest := a.latest[source]; {
	case isCount && latest != (progress{frame: frame}):
		a.counted = frame
	case isCount || frame == a.counted || a.dataless[0][frame] || a.dataless[1][frame]:
		a.counted, a.latest[source] = wire.FrameKey{}, progress{frame, true}
		delete(a.dataless[0], frame)
		delete(a.dataless[1], frame)
		return a.release(ready, frame)
	case latest.frame != frame:
		a.latest[source] = progress{frame: frame}
	}
	return ready
}

// tryCounted releases a frame whose count was not followed by its data.
func (a *assembler) tryCounted(ready []wire.FrameKey) []wire.FrameKey {
	frame := a.counted
	if frame == (wire.FrameKey{}) {
		return ready
	}
	a.counted = wire.FrameKey{}
	a.awaitData(frame)
	return a.release(ready, frame)
}

// awaitData makes the frame ready when one of its sizes is set.
func (a *assembler) awaitData(frame wire.FrameKey) {
	if len(a.dataless[0]) >= maxDataless {
		a.dataless = [2]map[wire.FrameKey]bool{{}, a.dataless[0]}
	}
	a.dataless[0][frame] = true
}

// release appends the frame to ready, or holds it back while its source is young.
func (a *assembler) release(ready []wire.FrameKey, frame wire.FrameKey) []wire.FrameKey {
	ready = a.releaseExpected(ready)
	if y := a.newSources[frame.Source()]; y != nil {
		y.frames = append(y.frames, frame)
		return ready
	}
	if a.announcing[frame.Source()] {
		a.expected = frame
		return ready
	}
	return append(ready, frame)
}

// announced records that a frame's writer has announced it.
func (a *assembler) announced(ready []wire.FrameKey, frame wire.FrameKey) []wire.FrameKey {
	if frame == a.expected {
		a.expected = wire.FrameKey{}
	}
	ready = a.releaseExpected(ready)
	if a.sources().Has(frame.Source()) {
		a.announcing[frame.Source()] = true
	}
	a.forgetDataless(frame)
	return ready
}

// forgetDataless stops waiting for the data of an announced frame. That of a local source never comes.
func (a *assembler) forgetDataless(frame wire.FrameKey) {
	delete(a.dataless[0], frame)
	source := frame.Source()
	if y := a.newSources[source]; y != nil && a.sizes[source] == nil && len(y.frames) == 1 && y.frames[0] == frame {
		delete(a.newSources, source)
	}
}

// releaseExpected gives up waiting for a writer's announcement.
func (a *assembler) releaseExpected(ready []wire.FrameKey) []wire.FrameKey {
	frame := a.expected
	if frame == (wire.FrameKey{}) {
		return ready
	}
	a.expected = wire.FrameKey{}
	delete(a.announcing, frame.Source())
	return append(ready, frame)
}

// hasLoneCount reports whether the last notification was a count without data.
func (a *assembler) hasLoneCount() bool { return a.counted != (wire.FrameKey{}) }

// isHolding reports whether frames wait for a call of grown.
func (a *assembler) isHolding() bool {
	return len(a.newSources) > 0 || a.hasLoneCount() || a.expected != (wire.FrameKey{})
}

// addAll records keys and returns the frames that can now be announced.
func (a *assembler) addAll(keys []string) []groupstore.Announcement {
	var ready []wire.FrameKey
	for _, key := range keys {
		ready = a.add(ready, key, time.Now())
	}
	return a.announcements(ready)
}

// noteSize records a size as the most recent one of the source.
func (a *assembler) noteSize(source wire.SourceID, size string) {
	sizes := a.sizes[source]
	if at := slices.Index(sizes, size); at >= 0 {
		sizes = slices.Delete(sizes, at, at+1)
	}
	a.sizes[source] = append(sizes, size)
}

// overdue returns the frames that were held back: one that its writer has not announced, a
// count that nothing has followed, and those of young sources whose gather period has ended.
func (a *assembler) overdue(now time.Time) (ready []wire.FrameKey) {
	ready = a.releaseExpected(a.tryCounted(nil))
	for source, y := range a.newSources {
		if now.After(y.until) {
			ready = append(ready, y.frames...)
			delete(a.newSources, source)
		}
	}
	return ready
}

func (a *assembler) announcements(ready []wire.FrameKey) []groupstore.Announcement {
	all := make([]groupstore.Announcement, len(ready))
	for i, frame := range ready {
		all[i] = groupstore.Announcement{Frame: frame, Sizes: a.sizes[frame.Source()], Guessed: true}
	}
	for _, frame := range ready { // forget old sizes, because each cropped picture may add a new one
		sizes := a.sizes[frame.Source()]
		a.sizes[frame.Source()] = sizes[max(0, len(sizes)-wire.MaxIngestSizes):]
	}
	return all
}

// selfAnnounced drops the notifications of frames that a write with Options.Once has announced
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
	case key == framewrite.AnnouncingKey:
		s.open = true
	case !s.open:
		pass(key)
	case key == markKey:
		s.open, s.keys = false, s.keys[:0]
	case strings.HasPrefix(key, framewrite.FrameTokenPrefix): // nothing was announced
		for _, held := range s.keys {
			pass(held)
		}
		s.open, s.keys = false, s.keys[:0]
	default:
		s.keys = append(s.keys, key)
	}
}
