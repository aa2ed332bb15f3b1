// Package recorder records the sources of this node: it keeps their segments on disk until
// a persistent instance has them, and keeps the instances that it owns from filling up. See
// internal/cameras/recording/DESIGN.md.
package recorder

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/clocks"
	"github.com/framedb/framedb/internal/lib/crashlog"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/raftstore/state"
)

// Config configures a Recorder.
type Config struct {
	Node wire.NodeName
	// Dir holds the segments that no instance has yet. It is created when it is needed.
	Dir string
	// MinFree is how many bytes waiting segments must leave free on that disk.
	MinFree int64
	// DiskLimit, if not nil, returns a MinFree that may change. It must not block.
	DiskLimit func() (minFree int64, whyFull string)
	View      func() *state.View
	// Alive returns the nodes whose agents are alive.
	Alive func() map[wire.NodeName]bool
	// Store returns the objects of a persistent instance.
	Store func(wire.FrameDBID) *objects.Store
	// Cluster returns the client of a cluster, for its log of results.
	Cluster func(wire.ClusterName) (*frames.Cluster, error)
	// Usage returns the database's own estimate of its bytes, and the instance's size.
	Usage  func(context.Context, *wire.PersistentInstance) (used, size float64, err error)
	Logger *slog.Logger
	// Registerer gets the metrics, and Crashes the panics; nil for none.
	Registerer prometheus.Registerer
	Crashes    *crashlog.Log
	// Clocks is set only by FrameDB's agent. Without it, this node's clock is trusted.
	Clocks *clocks.Watch
}

// length is that of a segment of frames. A shorter one could be read sooner, but makes more objects.
const length = 10 * time.Second

// Recorder is safe for concurrent use.
type Recorder struct {
	cfg     Config
	metrics metrics
	wake    chan struct{} // a segment has begun to wait
	copies  copies

	mu         sync.Mutex
	open       map[*folder]bool            // guarded by mu; still written to
	waiting    []*segment                  // guarded by mu; oldest first
	busy       map[wire.FrameDBID]bool     // guarded by mu; has an uploader
	notices    map[findingKey]notice       // guarded by mu
	losses     map[wire.SourceID]bool      // guarded by mu; the next segment that closes follows a loss
	unrecorded map[wire.SourceID]time.Time // guarded by mu; when a camera without a recording was last counted
}

// New returns a Recorder that has taken over the segments of an earlier agent. It starts nothing.
func New(cfg Config) *Recorder {
	r := &Recorder{
		cfg: cfg, metrics: newMetrics(cfg.Registerer), wake: make(chan struct{}, 1),
		open: map[*folder]bool{}, busy: map[wire.FrameDBID]bool{}, notices: map[findingKey]notice{},
		losses: map[wire.SourceID]bool{}, unrecorded: map[wire.SourceID]time.Time{},
	}
	r.adopt()
	return r
}

// Run uploads segments, records frames and results, and trims instances, until ctx
// ends. The view must be current. Segments count towards quota. After a panic, it may be called again.
func (r *Recorder) Run(ctx context.Context, groups Groups, quota Quota) {
	task.Run(ctx, func(ctx context.Context) { r.uploadAll(ctx, quota) }, func(ctx context.Context) { r.followGroups(ctx, groups) }, r.followResults, r.trimAll)
}

// crashPause is the delay before the work for one source or instance starts again after a panic.
const crashPause = 5 * time.Second

func (r *Recorder) crashed(p *task.Panic) {
	r.cfg.Logger.Error("a part of the recorder crashed; restarting", "in", crashPause, "panic", p)
	r.cfg.Crashes.Record(crashlog.Recorder, "", p)
}

// findingKey identifies a finding: its topic, and the name of a source or an instance.
type findingKey struct{ topic, name string }

// notice is a finding that holds until a time, or until it is withdrawn if that is zero.
type notice struct {
	wire.Finding
	until time.Time
}

// lossReportTTL is how long a loss is reported.
const lossReportTTL = 15 * time.Minute

// report adds or replaces a finding, and logs a new one. It lasts for d, or with 0 until it
// is withdrawn.
func (r *Recorder) report(key findingKey, d time.Duration, f wire.Finding) {
	f.Check, f.Node = findings.Recording, r.cfg.Node
	n := notice{Finding: f}
	if d > 0 {
		n.until = time.Now().Add(d)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, known := r.notices[key]; !known {
		r.cfg.Logger.Warn("recording has a problem", "what", f.What)
	}
	r.notices[key] = n
}

func (r *Recorder) withdraw(key findingKey) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.notices, key)
}

// Findings returns the current problems of recording on this node.
func (r *Recorder) Findings() (list []wire.Finding) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.notices, func(_ findingKey, n notice) bool { return !n.until.IsZero() && time.Now().After(n.until) })
	for _, n := range r.notices {
		list = append(list, n.Finding)
	}
	slices.SortFunc(list, func(a, b wire.Finding) int { return cmp.Compare(a.What, b.What) })
	return list
}
