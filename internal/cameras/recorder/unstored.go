package recorder

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/persistent/recorded"
	"github.com/framedb/framedb/raftstore/state"
)

// A segment whose instance was removed is stranded. It stays on the disk until its source is recorded
// again, it expires, the spool needs its space, or the user discards it.

// delayedAfter is how long a segment may wait before it counts as delayed.
const delayedAfter = 5 * time.Second

func (s *segment) recording() wire.RecordingOf {
	return recorded.Of(s.folder.Source, s.kind == wire.RecordedResults)
}

// routes resolves the destinations of many segments under one view.
type routes struct {
	view   *state.View
	exists map[wire.FrameDBID]bool
	// trustsClock is false while no segment may be deleted for its age.
	trustsClock bool
}

// routes must be called with r.mu held.
func (r *Recorder) routes() routes {
	return routes{r.cfg.View(), map[wire.FrameDBID]bool{}, r.cfg.Clocks.TrustsOwn()}
}

// isHeld reports whether a segment seems expired by a clock that is in doubt. It stays on the disk until that is settled.
func (rs routes) isHeld(s *segment) bool {
	if rs.trustsClock {
		return false
	}

	settings, _ := settingsOf(rs.view, s)
	return s.lifeLeft(settings) < time.Millisecond
}

// of returns the name of a segment's instance or set, and whether that exists.
func (rs routes) of(s *segment) (name wire.FrameDBID, exists bool) {
	settings, _ := settingsOf(rs.view, s)
	name = settings.Instance

	exists, known := rs.exists[name]
	if !known {
		exists = len(recorded.Targets(rs.view.PersistentInstances(), name)) > 0
		rs.exists[name] = exists
	}
	return name, exists
}

// Unstored returns the segments on this node's disk, by source. Those that are still written are among them.
func (r *Recorder) Unstored() []wire.WaitingSegments {
	r.mu.Lock()
	open := slices.Collect(maps.Keys(r.open))
	r.mu.Unlock()

	// These come first, so that one that is closed meanwhile is not missed.
	var segments []*segment
	for _, f := range open {
		segments = append(segments, f.unfinished()...)
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	return r.summarizeLocked(append(segments, r.waiting...))
}

// unfinished describes the files of a folder that are not closed yet.
func (f *folder) unfinished() (segments []*segment) {
	for _, file := range f.unclosed() {
		s := &segment{folder: f, written: time.Now()}
		if strings.HasSuffix(file.Name(), recorded.Extension(wire.RecordedResults)) {
			s.kind = wire.RecordedResults
		}
		if info, err := file.Info(); err == nil {
			s.bytes = info.Size()
		}
		segments = append(segments, s)
	}
	return segments
}

func (r *Recorder) summarizeLocked(segments []*segment) (all []wire.WaitingSegments) {
	routes := r.routes()
	index := map[wire.WaitingSegments]int{}
	for _, s := range segments {
		name, exists := routes.of(s)
		key := wire.WaitingSegments{Node: r.cfg.Node, Source: s.folder.Source, Results: s.kind == wire.RecordedResults, Instance: name, Stranded: !exists}
		if _, found := index[key]; !found {
			index[key] = len(all)
			all = append(all, key)
		}

		sum := &all[index[key]]
		sum.Segments++
		sum.Bytes += s.bytes
		sum.Delayed = sum.Delayed || !exists || time.Since(s.written) > delayedAfter
	}

	slices.SortStableFunc(all, func(a, b wire.WaitingSegments) int { return cmp.Compare(a.Source, b.Source) })
	return all
}

// Discard gives up the unstored segments of a recording that has been stopped, and returns them. It
// marks their folders, so that it also covers a segment that is still being written or uploaded.
func (r *Recorder) Discard(of wire.RecordingOf) []wire.WaitingSegments {
	found := slices.DeleteFunc(r.Unstored(), func(w wire.WaitingSegments) bool { return recorded.Of(w.Source, w.Results) != of })

	r.mu.Lock()
	folders := slices.Collect(maps.Keys(r.open))
	for _, s := range r.waiting {
		folders = append(folders, s.folder)
	}
	for _, f := range folders {
		if recorded.Of(f.Source, of.Stage != "") == of {
			f.discarded = of
		}
	}
	r.mu.Unlock()

	r.dropUnwanted()
	return found
}

// dropUnwanted deletes the segments that were discarded, and the stranded ones that have expired.
func (r *Recorder) dropUnwanted() {
	r.mu.Lock()
	defer r.mu.Unlock()

	routes := r.routes()
	var dropped []*segment
	r.waiting = slices.DeleteFunc(r.waiting, func(s *segment) bool {
		reason, unwanted := routes.whyUnwanted(s)
		if s.taken || !unwanted {
			return false
		}

		r.metrics.lost.WithLabelValues(string(reason)).Inc()
		dropped = append(dropped, s)
		return true
	})

	for _, s := range dropped {
		os.Remove(s.path)
		r.tidyLocked(s.folder)
	}
}

// whyUnwanted must be called with Recorder.mu held.
func (rs routes) whyUnwanted(s *segment) (reason loss, unwanted bool) {
	settings, isRecorded := settingsOf(rs.view, s)
	if !isRecorded && s.folder.discarded == s.recording() {
		return lostInstance, true
	}

	_, exists := rs.of(s)
	return lostExpired, !exists && s.lifeLeft(settings) <= 0 && rs.trustsClock
}

// reportStranded renews the findings of stranded segments, and withdraws those that have ended.
func (r *Recorder) reportStranded() {
	const topic = "stranded"

	r.mu.Lock()
	current := map[findingKey]wire.WaitingSegments{}
	for _, w := range r.summarizeLocked(r.waiting) {
		if w.Stranded {
			current[findingKey{topic, fmt.Sprint(w.Source, w.Results, w.Instance)}] = w
		}
	}
	maps.DeleteFunc(r.notices, func(key findingKey, _ notice) bool {
		_, holds := current[key]
		return key.topic == topic && !holds
	})
	r.mu.Unlock()

	for key, w := range current {
		argument := recorded.Argument(recorded.Of(w.Source, w.Results))
		r.report(key, 0, wire.Finding{Grade: wire.GradeWarning, Source: w.Source,
			What: fmt.Sprintf("node %s keeps %s (%.1f MiB) of the recording of %s on its disk, because %s was removed",
				w.Node, findings.Count(w.Segments, "segment"), float64(w.Bytes)/(1<<20), w.Source, w.Instance),
			Remedy:  fmt.Sprintf("Record into another instance, which then gets them. To delete them instead, run framedb recording stop %s --discard-unstored.", argument),
			Command: fmt.Sprintf("framedb recording start %s --to NEW", argument)})
	}
}
