package ingest

import (
	"context"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framewrite"
)

// Sharer is a Destination that hands frames to local consumers in shared memory.
type Sharer interface {
	// Buffer returns n bytes of that memory for one size of a source's frame, or nil. Store need
	// not copy a value that fills them. They stay valid until release is called.
	Buffer(source wire.SourceID, size string, n int) (b []byte, release func())
	// Offer puts a frame into that memory before it is stored, and may replace its Pairs. commit
	// must follow with the frame's mark, or 0 if it has none. full reports that the frame's
	// source is local and its share of the memory is used up.
	Offer(f *frames.LaneFrame) (commit func(mark int64), full bool)
}

// runBacklogger is a Sharer that knows about runs. Without it, every write that may pause does.
type runBacklogger interface {
	// RunBacklog is [frames.Cluster.RunBacklog].
	RunBacklog(ctx context.Context, source wire.SourceID) (backlog int64, running bool, err error)
}

// fullPause is the RetryAfter of frames that wait for shared memory.
const fullPause = 50 * time.Millisecond

// singlyAfterFull is how long a run of a local source is written frame by frame after it has found
// the shared memory full. A batch pauses as a whole, and may be larger than that memory.
const singlyAfterFull = time.Second

// storeShared stores a batch, and offers its frames to the consumers of this node.
//
// With mayPause, a batch that finds the memory full may fail instead of going to
// Redis; see pauseRun.
func (p *partition) storeShared(ctx context.Context, t *Target, batch frames.Lane, opts frames.PutOptions, mayPause bool) ([]frames.Stored, error) {
	var sharer framewrite.Sharer
	if to, shares := t.Destination.(Sharer); shares && t.Groups && opts.Replicas <= 0 { // replicas need the pixels of a local source too
		sharer = func(ctx context.Context, f *frames.LaneFrame) (_ framewrite.Commit, err error) {
			commit, full := to.Offer(f)
			if !full {
				p.idlePauses = 0
			} else if mayPause && (t.Local || f == &batch.Frames[0]) {
				p.fullAt = time.Now()
				err = p.pauseRun(ctx, to)
			}
			return func(_ bool, mark int64) { commit(mark) }, err
		}
	}
	return framewrite.Share(ctx, sharer, batch.Frames, func(onStored func([]frames.Stored)) ([]frames.Stored, error) {
		batch.OnStored = onStored
		return t.Destination.Store(ctx, batch, opts)
	})
}

// pauseRun returns an error if the source has a run that should wait for shared memory. Waiting
// helps while its groups have frames to finish, and once more, because those are freed with a
// delay. After that, other frames fill the memory, and the run uses Redis until there is room.
func (p *partition) pauseRun(ctx context.Context, to Sharer) error {
	pause := wire.InField("shared_memory", overloaded(fullPause, "the frames of local sources fill the shared memory; retry later"))
	runs, knowsRuns := to.(runBacklogger)
	if !knowsRuns {
		return pause
	}
	if p.idlePauses > 1 {
		return nil
	}
	backlog, running, err := runs.RunBacklog(ctx, p.key.source)
	if err != nil || !running {
		return err
	}
	if backlog > 0 {
		p.idlePauses = 0
	} else if p.idlePauses++; p.idlePauses > 1 {
		return nil
	}
	return pause
}

// Reserve admits n bytes for one size of a frame, without waiting, and returns them like
// Grant.Buffer. They lie in shared memory if the frame is needed there.
//
// Errors: those of Admit.
func (s *Service) Reserve(source wire.SourceID, size string, n int) (*Grant, []byte, error) {
	if err := s.checkRunning(); err != nil {
		return nil, nil, err
	}
	g := s.memory.try(int64(n))
	if g == nil {
		return nil, nil, s.refuseForMemory()
	}
	return g, s.bufferFor(g, source, size, n), nil
}

// minShared is the length from which a saved copy outweighs the search for shared memory.
const minShared = 64 << 10

// bufferFor is like g.Buffer, but prefers the shared memory of one of the source's targets.
func (s *Service) bufferFor(g *Grant, source wire.SourceID, size string, n int) []byte {
	if n < minShared || size == "" {
		return g.Buffer(n)
	}
	route, _ := s.cfg.Router.Route(source) // Ingest reports the error
	for _, t := range route.Targets {
		if to, ok := t.Destination.(Sharer); ok && t.Groups {
			if b, release := to.Buffer(source, size, n); b != nil {
				g.buffers = append(g.buffers, buffer{data: b, release: release})
				return b
			}
		}
	}
	return g.Buffer(n)
}
