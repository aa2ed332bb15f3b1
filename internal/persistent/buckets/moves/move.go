package moves

import (
	"context"
	"errors"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// movePause is the pause after a failure, and between two looks at the other node.
	movePause = time.Second
	// After a failed pause, a bucket serves for about firstRest. Each further failure extends that, up to longestRest.
	firstRest   = 10 * time.Second
	longestRest = 5 * time.Minute
	// The bucket pauses after a pass that was shorter than shortPass, or after maxPasses.
	shortPass = 2 * time.Second
	maxPasses = 5
)

// stageKey names one stage of one move.
type stageKey struct {
	id    wire.FrameDBID
	index uint64
}

// Run does this node's part in the moves of buckets with one copy, until ctx ends. Each stage has a
// goroutine, which ends before the next stage's begins.
func (s *Service) Run(ctx context.Context) {
	running := map[stageKey]func(){}
	rests := rests{}
	defer func() {
		for _, stop := range running {
			stop()
		}
	}()

	for mayHaveLeftovers := true; ctx.Err() == nil; {
		view := s.cfg.View()
		wanted := s.stagesIn(view)
		for key, stop := range running {
			if wanted[key] == nil {
				stop()
				delete(running, key)
				mayHaveLeftovers = true
			}
		}

		if mayHaveLeftovers {
			mayHaveLeftovers = s.dropAbandonedCopies(ctx) != nil
		}
		rests.forgetEnded(view)
		for key, p := range wanted {
			if running[key] == nil {
				running[key] = s.startStage(ctx, p, rests.before(p))
			}
		}

		if mayHaveLeftovers {
			retry.Sleep(ctx, movePause)
		} else {
			_ = view.Changed(ctx)
		}
	}
}

// rests has the backoff of each move whose pause has failed, because each attempt interrupts the bucket.
type rests map[wire.FrameDBID]retry.Backoff

// before returns how long a new stage waits. That is 0 unless the stage follows a failed pause.
func (r rests) before(p *wire.PersistentInstance) time.Duration {
	if p.Move.Stage != wire.MoveCopying || p.Move.Reason == "" {
		return 0
	}

	backoff, found := r[p.ID]
	if !found {
		backoff = retry.NewBackoff(firstRest, longestRest)
		backoff.Multiplier = 2
		r[p.ID] = backoff
	}
	return backoff.NextBackOff()
}

func (r rests) forgetEnded(view *state.View) {
	for id := range r {
		if p, found := view.Persistent(id); !found || p.Move == nil {
			delete(r, id)
		}
	}
}

func (s *Service) stagesIn(view *state.View) map[stageKey]*wire.PersistentInstance {
	stages := map[stageKey]*wire.PersistentInstance{}
	for _, p := range view.PersistentInstances() {
		if folders.IsMovingOn(p, s.cfg.Node) {
			stages[stageKey{p.ID, p.Move.StageIndex}] = p
		}
	}
	return stages
}

func (s *Service) startStage(ctx context.Context, p *wire.PersistentInstance, rest time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})

	go func() {
		defer close(done)
		s.moveProgress.Store(p.ID, &moveProgress{at: time.Now()})
		defer s.moveProgress.Delete(p.ID)

		stage := &moveStage{Service: s, row: p, folder: s.cfg.Folders.FolderOf(p.ID, p.Bodies.Identity)}
		if rest > 0 {
			stage.pauseFailure = p.Move.Reason
			retry.Sleep(ctx, rest)
		}
		stage.run(ctx)
	}()
	return func() {
		cancel()
		<-done
	}
}

// moveStage is this node's work in one stage of a move.
type moveStage struct {
	*Service
	row    *wire.PersistentInstance
	folder folders.Folder
	// pauseFailure says why the previous pause has failed. It stays in the status until a pause succeeds.
	pauseFailure string
}

// run repeats the work until ctx ends, which the next stage does. A single failure may only mean that the
// other agent has yet to learn of the move.
func (m *moveStage) run(ctx context.Context) {
	for failures := 0; ctx.Err() == nil; retry.Sleep(ctx, movePause) {
		err := m.step(ctx)
		if err == nil || ctx.Err() != nil {
			failures = 0
			continue
		}

		failures++
		if reason := wire.AsError(err).Message; failures > 1 && reason != m.row.Move.Reason {
			_ = m.advance(ctx, m.row.Move.Stage, reason) // the next failure tries again
		}
	}
}

// step acts only on a current view. One that has just been replayed may show a stage that is long over.
func (m *moveStage) step(ctx context.Context) error {
	if err := m.cfg.Raft.CatchUp(ctx); err != nil {
		return err
	}
	view := m.cfg.View()
	now := m.stagesIn(view)[stageKey{m.row.ID, m.row.Move.StageIndex}]
	if now == nil {
		return nil
	}
	m.row = now

	move := now.Move
	_, hasSource := view.Node(move.From)
	switch isTarget := move.To == m.cfg.Node; {
	case isTarget && move.Stage == wire.MoveCopying:
		return m.copyFiles(ctx)
	case isTarget && move.Stage == wire.MovePaused:
		return m.takeOver(ctx)
	case isTarget && move.Stage == wire.MoveChecking:
		return m.check(ctx)
	case isTarget && move.Stage == wire.MoveCleaning && !hasSource:
		return m.end(ctx)
	case !isTarget && move.IsPaused() && !m.cfg.Alive()[move.To]:
		return m.advance(ctx, wire.MoveCopying, "node "+string(move.To)+" does not answer")
	case !isTarget && move.Stage == wire.MovePaused && m.hasStalled():
		return m.advance(ctx, wire.MoveCopying, "node "+string(move.To)+" made no progress in the pause: check its disk")
	case !isTarget && move.Stage == wire.MoveCleaning && m.cfg.Alive()[move.To]: // otherwise the old folder may be the last one
		return m.deleteOldFolder(ctx)
	}
	return nil
}

func (m *moveStage) advance(ctx context.Context, stage wire.MoveStage, reason string) error {
	_, err := m.cfg.Raft.Propose(ctx, "", state.NextMove(m.row, stage, reason))
	return err
}

func (m *moveStage) end(ctx context.Context) error {
	_, err := m.cfg.Raft.Propose(ctx, "", state.MoveBucket{ID: m.row.ID, CreateIndex: m.row.CreateIndex, StageIndex: m.row.Move.StageIndex})
	return err
}

func (m *moveStage) mirror() *folders.Mirror {
	from := m.row.Move.From
	return &folders.Mirror{Dir: m.folder.Dir, From: from, Get: m.cfg.Peers.Dir(m.row, from).ReadBelow}
}

// copyFiles repeats its pass, so that the pause has little left to copy.
func (m *moveStage) copyFiles(ctx context.Context) error {
	if err := m.folder.BeginCopy(); err != nil {
		return err
	}

	for range maxPasses {
		start := time.Now()
		if err := m.mirror().CopyBodies(ctx); err != nil {
			return err
		}
		if time.Since(start) < shortPass {
			break
		}
	}

	if p, _ := m.cfg.View().Persistent(m.row.ID); p == nil || p.Status.Phase != wire.PhaseReady {
		return wire.Errorf(wire.CodeUnavailable, "it waits until the bucket is ready")
	}
	return m.advance(ctx, wire.MovePausing, m.pauseFailure)
}

// takeOver lets the bucket serve again after any failure. If the outcome of the switch is unknown, Raft
// applies only one of the two commands.
func (m *moveStage) takeOver(ctx context.Context) error {
	// With its marker, the copy is whole. A switch that was proposed before a restart may still apply.
	isWhole, err := m.folder.HasMarker()
	if err == nil && !isWhole {
		err = m.mirror().CopyAll(ctx)
	}
	if err == nil {
		err = m.cfg.Folders.BeginAdoption(m.folder, m.row)
	}
	if err == nil {
		err = m.advance(ctx, wire.MoveChecking, "")
	}

	if err != nil && ctx.Err() == nil {
		return m.advance(ctx, wire.MoveCopying, wire.AsError(err).Message)
	}
	return nil
}

// check leaves the old folder if the new one has damage, because the old one may have those objects.
func (m *moveStage) check(ctx context.Context) error {
	if m.row.Status.Phase != wire.PhaseReady {
		return nil
	}

	report, err := m.cfg.Checks.Check(ctx, m.row, func(wire.BackupProgress) {})
	if err == nil {
		err = report.Err()
	}

	switch {
	case err == nil:
		return m.advance(ctx, wire.MoveCleaning, "")
	case errors.Is(err, wire.ErrCorrupt):
		m.cfg.Logger.Warn("the old folder of a moved bucket stays", "framedb_id", m.row.ID, "node", m.row.Move.From, "err", err)
		return m.end(ctx)
	}
	return err
}

func (m *moveStage) deleteOldFolder(ctx context.Context) error {
	if err := m.cfg.Folders.DiscardUnlessLocked(m.folder.Dir); err != nil {
		return err
	}
	return m.end(ctx)
}

// dropAbandonedCopies deletes the unfinished copies of moves that were given up. It keeps a whole one, because
// that may have served the bucket before Raft lost its log.
func (s *Service) dropAbandonedCopies(ctx context.Context) error {
	for folder := range s.cfg.Folders.Copies() {
		if err := s.cfg.Raft.CatchUp(ctx); err != nil {
			return err
		}

		var err error
		p, _ := s.cfg.View().Persistent(folder.ID())
		isKnown := p != nil && p.Bodies != nil && p.Bodies.Identity == folder.Identity

		switch isWhole, _ := folder.HasMarker(); {
		case isKnown && folders.HasFilesOn(p, s.cfg.Node):
			err = folder.EndCopy()
		case isKnown && folders.IsMovingOn(p, s.cfg.Node):
		case !isWhole:
			err = folder.Destroy()
		}
		if err != nil {
			return err
		}
	}
	return nil
}
