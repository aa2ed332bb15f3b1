package recorder

import (
	"context"
	"fmt"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/naming"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// The oldest segments are deleted above trimAbove percent of what fits into an instance.
	trimAbove = 90
	// An instance is listed only above listAbove percent by its own estimate, which lags.
	listAbove = 50
	// The finding blames other objects if they take nameOthersAbove percent of the limit.
	nameOthersAbove = 25
	// After a round, trimming rests for restFactor times as long, and at least for one segment.
	restFactor = 20
	// listTimeout limits one query.
	listTimeout = 10 * time.Second
	// trimKept is how long a deletion is reported.
	trimKept = time.Hour
)

// trimAll keeps the instances that this node owns below their size.
func (r *Recorder) trimAll(ctx context.Context) {
	for rest := length; retry.Sleep(ctx, rest); {
		start := time.Now()
		for _, p := range r.cfg.View().PersistentInstances() {
			// FrameDB does not know the size of an external database. A bucket's does not depend on its database.
			hasSize := p.External == nil
			if p.Bodies != nil {
				hasSize = p.Bodies.Size != ""
			}
			if hasSize && p.Status.Owner == r.cfg.Node && findings.Answers(p) {
				if err := r.trim(ctx, p); err != nil && ctx.Err() == nil {
					r.cfg.Logger.Debug("recordings could not be trimmed", "framedb_id", p.ID, "err", err)
				}
			}
		}
		rest = min(max(length, restFactor*time.Since(start)), 5*time.Minute)
	}
}

func (r *Recorder) trim(ctx context.Context, p *wire.PersistentInstance) error {
	key := findingKey{"trim", string(p.ID)}
	listCtx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	used, size, err := r.cfg.Usage(listCtx, p)
	if err != nil {
		return err
	} else if used < size*listAbove/100 || size <= 0 { // deleting makes no room where nothing fits
		r.withdraw(key)
		return nil
	}

	limit := min(size*trimAbove/100, 1<<62)
	if p.Layout().IsBucket() && used <= limit {
		return nil // a bucket's count is exact
	}

	in := recording.Instance{ID: p.ID, Store: r.cfg.Store(p.ID), Patience: listTimeout}
	done, err := recording.Trim(ctx, in, int64(limit))
	r.metrics.trimmed.Add(float64(done.Segments))
	if err == nil && done.Segments > 0 {
		r.report(key, trimKept, trimFinding(p, done, limit))
	}
	return err
}

// trimFinding names what fills an instance.
func trimFinding(p *wire.PersistentInstance, done recording.Trimmed, limit float64) wire.Finding {
	f := wire.Finding{Grade: wire.GradeWarning, Notice: true, Storage: p.ID,
		What: fmt.Sprintf("only %.1f hours of recordings fit into %s: its oldest segments are deleted early, above %.1f GiB of objects",
			done.Kept.Hours(), naming.Instance(p), limit/(1<<30)),
		Remedy: "Raise --size, or lower --record-keep.", Command: findings.DoubleSize(p)}

	if share := 100 * float64(done.Others) / limit; share >= nameOthersAbove {
		f.What += fmt.Sprintf("; objects other than recordings take %.0f %% of that", share)
		f.Remedy = fmt.Sprintf("Delete or move the other objects (framedb object list %s), or raise --size.", p.ID)
	}
	return f
}

// Trims reports whether an instance is kept below its size by deleting segments.
func (r *Recorder) Trims(id wire.FrameDBID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	n, found := r.notices[findingKey{"trim", string(id)}]
	return found && time.Now().Before(n.until)
}
