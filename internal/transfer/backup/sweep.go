package backup

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// These periods delay the deletion of pieces. Sweep measures them with the S3 server's
// clock.
const (
	// Abandoned is the time without a heartbeat after which a run counts as dead. Until then,
	// later runs can reuse its pieces.
	Abandoned = 24 * time.Hour
	// Grace is the time between marking a piece and deleting it.
	Grace = time.Hour
)

// Swept is the result of a sweep.
type Swept struct {
	Marked, Dropped int   // numbers of pieces marked and deleted
	Bytes           int64 // total size of the dropped pieces
}

// Sweep frees the pieces that deleted backups and interrupted runs left behind. One call
// marks them, and a call at least Grace later deletes them. Call it periodically, from any
// number of agents. It uses about 150 bytes of memory per piece in S3.
//
// Errors: ErrCorrupt if a backup is unreadable. Its pieces are then unknown, so nothing is
// freed until that backup is deleted. That of a piece that S3 refuses to delete, after all others are gone.
func (r *Repository) Sweep(ctx context.Context, id wire.FrameDBID) (Swept, error) {
	return r.sweep(ctx, id, Abandoned, Grace)
}

func (r *Repository) sweep(ctx context.Context, id wire.FrameDBID, abandoned, grace time.Duration) (s Swept, err error) {
	defer func() { err = withTimeoutCode(err); r.metrics.countRun("sweep", err) }()
	loc, err := r.locationOf(id)
	if err != nil {
		return Swept{}, err
	}
	view, err := loc.readSweepState(ctx, id)
	if err != nil {
		return Swept{}, err
	}
	toMark, toDrop, done := view.plan(abandoned, grace)
	for batch := range slices.Chunk(toMark, maxMark) {
		if err := loc.putMark(ctx, batch); err != nil {
			return s, err
		}
		s.Marked += len(batch)
	}
	kept, err := loc.drop(ctx, toDrop)
	if err != nil {
		return s, err
	}
	for _, pc := range toDrop {
		if kept[pc] == nil {
			s.Dropped++
			s.Bytes += pc.Size
		}
	}
	if s.Marked+s.Dropped > 0 {
		r.log.Info("swept backups", "framedb", id, "marked", s.Marked, "dropped", s.Dropped, "bytes", s.Bytes)
	}
	// Remove marks after their pieces, so that an interrupted sweep can be resumed.
	done = view.withoutMarksOf(kept, done)
	err = each(ctx, DefaultParallel, func(send func(string) error) error { return sendAll(done, send) },
		func(ctx context.Context, key string) error { return loc.medium.Delete(ctx, loc.dir+key) })
	if err != nil {
		return s, err
	}

	for _, pc := range toDrop {
		if refusal := kept[pc]; refusal != nil {
			return s, fmt.Errorf("%d of %d unused pieces could not be deleted: %w", len(kept), len(toDrop), refusal)
		}
	}
	return s, nil
}

// drop deletes pieces. It returns those that S3 has refused to delete, as it does for a locked object.
func (l location) drop(ctx context.Context, pieces []piece) (kept map[piece]error, err error) {
	var mu sync.Mutex
	kept = map[piece]error{}

	dropOne := func(ctx context.Context, pc piece) error {
		err := l.medium.Delete(ctx, l.data()+pc.key())
		if err == nil {
			l.rot.countRequest(false)
			return nil
		}
		if isServerFault(err) && (!l.answers(ctx) || l.rot.countRequest(true) > maxFaults) {
			return err
		}

		mu.Lock()
		defer mu.Unlock()
		kept[pc] = err
		return nil
	}

	err = each(ctx, DefaultParallel, func(send func(piece) error) error { return sendAll(pieces, send) }, dropOne)
	return kept, err
}

// withoutMarksOf takes the marks that list one of the pieces out of a result of plan.
func (s sweepState) withoutMarksOf(pieces map[piece]error, done []string) []string {
	for _, m := range s.marks {
		if slices.ContainsFunc(m.pieces, func(pc piece) bool { return pieces[pc] != nil }) {
			done = slices.DeleteFunc(done, func(key string) bool { return s.dir+key == m.key })
		}
	}
	return done
}

func sendAll[T any](all []T, send func(T) error) error {
	for _, item := range all {
		if err := send(item); err != nil {
			return err
		}
	}
	return nil
}

// sweepState is the state that a sweep has read. The order of reading matters. A run writes
// its heartbeat before it uploads, and its head before it removes the heartbeat. Reading
// pieces, then runs, then heads therefore never mistakes a live run's piece for an
// abandoned one. The time is read first, so that heads are read after a mark has existed
// for Grace.
type sweepState struct {
	now    time.Time
	pieces []piece
	runs   map[runID]time.Time
	marks  []mark
	used   map[piece]bool
	dir    string
}

const damagedBackupRemedy = "If the target cannot be repaired, first restore what you need of that backup or make a new one, " +
	"and only then delete it"

func (l location) readSweepState(ctx context.Context, id wire.FrameDBID) (v sweepState, err error) {
	v = sweepState{used: map[piece]bool{}, dir: l.dir}
	if v.now, err = l.now(ctx); err != nil {
		return v, err
	}
	for o, err := range l.medium.list(ctx, l.data()) {
		if err != nil {
			return v, err
		}
		if pc, ok := parsePiece(o.key); ok {
			v.pieces = append(v.pieces, pc)
		}
	}
	if v.runs, err = l.runs(ctx); err != nil {
		return v, err
	}
	if v.marks, err = l.marks(ctx); err != nil {
		return v, err
	}
	heads, missing, err := l.headsAndMissing(ctx, id)
	if err != nil {
		return v, err
	}
	if err := l.confirmDeleted(ctx, missing...); err != nil {
		return v, err
	}
	for _, h := range heads {
		if h.isNewer {
			return v, wire.Errorf(wire.CodeCorrupt, "cannot free space: %s", h.Damaged)
		} else if h.Damaged != "" {
			return v, wire.Errorf(wire.CodeCorrupt, "cannot free space: %s. %s", h.Damaged, damagedBackupRemedy)
		}
		if err := v.markUsed(ctx, l, h); err != nil {
			return v, err
		}
	}
	return v, nil
}

func (s *sweepState) markUsed(ctx context.Context, loc location, h head) error {
	for _, pc := range h.Body {
		s.used[pc.id()] = true
	}
	err := loc.entries(ctx, h, func(e Entry) error {
		for _, pc := range e.Pieces {
			s.used[pc.id()] = true
		}
		return nil
	})
	switch _, gone := loc.readHead(ctx, h.FrameDB, h.Name); {
	case err == nil:
		return nil
	case wire.CodeOf(gone) == wire.CodeNotFound && wire.AsError(gone).Field == "":
		return loc.confirmDeleted(ctx, h.Name)
	case wire.CodeOf(err) == wire.CodeCorrupt:
		return fmt.Errorf("cannot free space: %w. %s", err, damagedBackupRemedy)
	}
	return fmt.Errorf("cannot free space: %w", err)
}

// confirmDeleted fails if S3 still lists a backup whose head it has not found. One such answer must
// not cost the backup its pieces, whose marks may long be due.
func (l location) confirmDeleted(ctx context.Context, names ...Name) error {
	if len(names) == 0 {
		return nil
	}

	for o, err := range l.medium.list(ctx, l.headKey("")) {
		if err != nil {
			return err
		}
		if slices.Contains(names, Name(o.key)) {
			return wire.Errorf(wire.CodeUnavailable,
				"cannot free space: S3 lists %s, but does not find it; if that lasts, repair S3", l.headKey(Name(o.key)))
		}
	}
	return ctx.Err()
}

// plan returns the pieces to mark, the pieces to delete, and the obsolete marks and
// heartbeats (relative to dir). It is pure.
func (s sweepState) plan(abandoned, grace time.Duration) (toMark, toDrop []piece, done []string) {
	existing := map[piece]bool{}
	for _, pc := range s.pieces {
		existing[pc] = true
	}
	marked := map[piece]bool{}
	for _, m := range s.marks {
		isDue := s.now.Sub(m.modified) >= grace
		served := isDue
		for _, pc := range m.pieces {
			switch {
			case isDue && existing[pc] && !s.used[pc] && !marked[pc]:
				toDrop = append(toDrop, pc)
			case existing[pc] && s.used[pc]:
				// A backup began to use the piece before it was marked. Keep the mark until that backup is
				// deleted: another sweep may already have read it.
				served = false
			}
			marked[pc] = true
		}
		if served {
			done = append(done, m.key[len(s.dir):])
		}
	}
	for _, pc := range s.pieces {
		seen, running := s.runs[pc.Run]
		if !s.used[pc] && !marked[pc] && !(running && s.now.Sub(seen) < abandoned) {
			toMark = append(toMark, pc)
		}
	}
	for run, seen := range s.runs {
		if s.now.Sub(seen) >= abandoned {
			done = append(done, "runs/"+run.String())
		}
	}
	return toMark, toDrop, done
}
