package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/memory/metadata"
	"github.com/framedb/framedb/internal/persistent/recorded"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// maxCrossing is the rate of raw pixels from other nodes that gets a notice, in bytes a second.
	maxCrossing = 50e6
	// meterStep is the time after which a SourceMeter forgets its older half.
	meterStep = 10 * time.Second
)

// SourceMeter measures recent bytes by source. The zero value is ready for concurrent use.
type SourceMeter struct {
	mu                sync.Mutex
	began             time.Time               // guarded by mu: the start of the current step
	current, previous map[wire.SourceID]int64 // guarded by mu
}

func (m *SourceMeter) Add(source wire.SourceID, bytes int64, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()

	m.advanceLocked(now)
	m.current[source] += bytes
}

// rates returns the bytes a second in the previous and the current step.
func (m *SourceMeter) rates(now time.Time) map[wire.SourceID]float64 {
	m.mu.Lock()
	defer m.mu.Unlock()

	m.advanceLocked(now)
	seconds := (meterStep + now.Sub(m.began)).Seconds()
	rates := map[wire.SourceID]float64{}
	for _, step := range []map[wire.SourceID]int64{m.previous, m.current} {
		for source, bytes := range step {
			rates[source] += float64(bytes) / seconds
		}
	}
	return rates
}

func (m *SourceMeter) advanceLocked(now time.Time) {
	switch age := now.Sub(m.began); {
	case age >= 2*meterStep:
		m.began, m.previous = now, nil
	case age >= meterStep:
		m.began, m.previous = m.began.Add(meterStep), m.current
	default:
		return
	}
	m.current = map[wire.SourceID]int64{}
}

// RawPixels watches what the raw frames of cameras cost a node.
type RawPixels struct {
	Node       wire.NodeName
	LocalLimit int64 // see wire.IngestStatus
	// The pixels of local sources that came from other nodes, and that found no room here.
	Fetched, Spilled SourceMeter
}

// rawPixelFindings reports where the raw pixels of cameras cost this node more than they save.
func (r *RawPixels) rawPixelFindings(v *state.View, inputs []wire.IngestInput, now time.Time) (list []wire.Finding) {
	if source, rate := largestRawCamera(v, r.Fetched.rates(now)); rate > maxCrossing {
		list = append(list, r.rawPixelNotice(source, "Run their consumers on the cameras' nodes",
			fmt.Sprintf("node %s reads %.0f MB/s of raw pixels from other nodes, most of them from camera %s", r.Node, rate/1e6, source)))
	}
	if source, rate := largestRawCamera(v, r.Spilled.rates(now)); rate > 0 {
		list = append(list, r.rawPixelNotice(source, "Raise shared_memory_bytes or lower the groups' keep_last",
			fmt.Sprintf("raw frames of camera %s spill into Redis, because the shared memory of node %s is full", source, r.Node)))
	}

	groups := v.Groups()
	stages := slices.DeleteFunc(slices.Clone(groups), func(g *state.Group) bool { return !g.Forward })
	for _, g := range groups {
		if g.KeepLast <= 1 || strings.HasPrefix(string(g.Name), recorded.GroupPrefix) {
			continue
		}

		backlog := map[wire.SourceID]float64{}
		for _, in := range inputs {
			if in.Camera != nil && isRawCamera(v, in.Source) && readsCamera(v, g, stages, in.Source) {
				backlog[in.Source] = float64(g.KeepLast) * float64(in.Camera.RawBytes)
			}
		}

		source, bytes := largestRawCamera(v, backlog)
		if room, limited := r.roomFor(v, backlog); limited && bytes > float64(room) {
			f := r.rawPixelNotice(source, "Lower its keep_last", fmt.Sprintf(
				"the keep_last %d of group %s cannot fit: the raw frames of its cameras on node %s would take %.0f MiB, and there are %d MiB", g.KeepLast, g.Name, r.Node, bytes/(1<<20), room>>20))
			f.Group = g.Name
			list = append(list, f)
		}
	}
	return list
}

func (r *RawPixels) rawPixelNotice(source wire.SourceID, remedy, what string) wire.Finding {
	return wire.Finding{Grade: wire.GradeWarning, Notice: true, Check: findings.Ingest, Node: r.Node, Source: source, What: what,
		Remedy: remedy + ", or give the camera smaller --sizes or JPEGs.", Command: fmt.Sprintf("framedb camera update %s --pixels jpeg", source)}
}

func isRawCamera(v *state.View, source wire.SourceID) bool {
	row, found := v.Ingestion(source)
	return found && row.Pixels == wire.PixelsBGR24
}

// largestRawCamera returns the raw camera with the largest amount, and the sum over all raw cameras.
func largestRawCamera(v *state.View, amounts map[wire.SourceID]float64) (largest wire.SourceID, sum float64) {
	for _, source := range slices.Sorted(maps.Keys(amounts)) {
		if !isRawCamera(v, source) {
			continue
		}

		sum += amounts[source]
		if amounts[source] > amounts[largest] {
			largest = source
		}
	}
	return largest, sum
}

// readsCamera reports whether a group gets a camera's frames, directly or from a stage.
func readsCamera(v *state.View, g *state.Group, stages []*state.Group, camera wire.SourceID) bool {
	reads := func(source wire.SourceID) bool {
		return len(v.MappingsOf(source)) > 0 && slices.ContainsFunc(g.Patterns, func(p state.Pattern) bool { return v.Selects(p.Sources, source) })
	}
	return reads(camera) || slices.ContainsFunc(stages, func(stage *state.Group) bool { return reads(wire.SourceID(stage.Name) + "." + camera) })
}

// roomFor returns the memory that the frames of some sources can take: that of their clusters, and
// this node's shared memory if one is local.
func (r *RawPixels) roomFor(v *state.View, sources map[wire.SourceID]float64) (room int64, limited bool) {
	clusters := map[wire.ClusterName]bool{}
	for source := range sources {
		for _, m := range v.MappingsOf(source) {
			clusters[m.Cluster] = true
			if metadata.IsLocal(m.Metadata) {
				room = r.LocalLimit
			}
		}
	}

	for name := range clusters {
		c, found := v.Cluster(name)
		if !found || c.MaxMemory == 0 {
			return 0, false
		}
		room += c.MaxMemory
	}
	return room, true
}
