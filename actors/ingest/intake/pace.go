package intake

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/persistent/recorded"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// recorderLead is how many frames may wait for a working recorder before a drain pauses.
	// More would only fill the cluster.
	recorderLead = 64
	// A drain waits for a recorder that acknowledges nothing for shortPatience, and for
	// longPatience if the next batch would drop frames. That covers the death of the recorder's
	// agent: a new owner takes over its cluster after nearly a minute.
	shortPatience = time.Second
	longPatience  = 90 * time.Second
	pacePoll      = 10 * time.Millisecond
)

// recorderPace holds back the drains into one cluster.
type recorderPace struct {
	view func() *state.View

	mu       sync.Mutex
	progress map[wire.SourceID]progress // guarded by mu; of the sources whose recorder is behind
}

// progress is what a drain has last seen of a recorder.
type progress struct {
	acknowledged int64
	seen         time.Time
	// stalled is how long the recorder has acknowledged nothing although its cluster answered.
	stalled time.Duration
}

// IsRecorded reports whether a recorder gets the frames of a source through its group.
func (d *clusterDestination) IsRecorded(source wire.SourceID) bool {
	row, found := d.pace.view().Ingestion(source)
	return found && recorded.ByGroup(&row.IngestionSpec)
}

// AwaitRecorder returns nil when the recorder of a source has room for n more frames, or has
// stalled for too long. A stall delays the source's other consumers once, and the frames that its
// group then drops are reported by the recorder.
//
// It does not block for a whole stall, because the source may move meanwhile. After shortPatience it
// returns ErrOverloaded, and the caller asks again. Other errors mean that the cluster does not answer.
func (d *clusterDestination) AwaitRecorder(ctx context.Context, source wire.SourceID, n int) error {
	for more := true; more; more = retry.Sleep(ctx, pacePoll) {
		g, err := clusterpool.Groups(d.cluster).GroupState(ctx, recorded.Group(source))
		if errors.Is(err, wire.ErrUnavailable) || errors.Is(err, wire.ErrOutcomeUnknown) {
			return err
		}

		// A cluster that only refuses this call must still get its frames.
		i := slices.IndexFunc(g.Sources, func(s groupstore.GroupSource) bool { return s.Source == source })
		if i < 0 || !d.pace.shouldWait(&g.Sources[i], int64(g.KeepLast-n), time.Now()) {
			break
		}

		if d.pace.hasStalled(source) {
			return wire.Errorf(wire.CodeOverloaded,
				"its recorder has stalled, and the group %s is full; if that lasts for %.0f s, the recording loses frames",
				recorded.Group(source), longPatience.Seconds())
		}
	}

	return ctx.Err()
}

// shouldWait decides by the recorder's state. If it has more than room frames, the next batch drops some.
func (p *recorderPace) shouldWait(s *groupstore.GroupSource, room int64, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	isFull := s.Waiting+s.Pending > max(0, room) // a recorder that fails returns its pending frames
	if !isFull && s.Waiting <= recorderLead {
		delete(p.progress, s.Source)
		return false
	}

	latest, known := p.progress[s.Source]
	if !known || latest.acknowledged != s.Acknowledged {
		latest = progress{acknowledged: s.Acknowledged, seen: now}
	}
	latest.stalled += min(now.Sub(latest.seen), shortPatience) // a longer gap may be an outage of the cluster
	latest.seen = now
	p.progress[s.Source] = latest

	if isFull {
		return latest.stalled < longPatience
	}
	return latest.stalled < shortPatience
}

// hasStalled reports whether the recorder of a source has acknowledged nothing for shortPatience.
func (p *recorderPace) hasStalled(source wire.SourceID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	return p.progress[source].stalled >= shortPatience
}

func (ds *destinations) newPace() *recorderPace {
	return &recorderPace{view: ds.view, progress: map[wire.SourceID]progress{}}
}
