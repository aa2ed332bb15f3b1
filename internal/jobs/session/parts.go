package session

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// maxLateBytes bounds the saved answers that have waited for their bucket for longer than storePatience.
const maxLateBytes = 64 << 20

// maxCount keeps the sums of counts from overflowing.
const maxCount = 1 << 40

// Parts keeps the answers for the rows or frames of objects.
type Parts interface {
	// Find says where the earlier answers for a bucket's tasks are.
	Find(ctx context.Context, bucket wire.FrameDBID, tasks []*schedule.Task) (map[schedule.Ref]FoundParts, error)
	// Save adds answers to those of a task. It calls check as Results.Store does.
	Save(ctx context.Context, t *schedule.Task, answers []byte, check func() error) error
	// StorePartial is like Results.Store, for a result in which parts are missing. It replaces any such result.
	StorePartial(ctx context.Context, t *schedule.Task, p *jobwire.Partial, contentType string, result io.Reader, size int64, check func() error) error
	// Discard deletes what a task no longer needs beside its result. What it leaves only takes room.
	Discard(ctx context.Context, t *schedule.Task)
	// DiscardPrevious deletes a task's outdated result, which is a third copy beside its saved answers and a partial result.
	DiscardPrevious(ctx context.Context, t *schedule.Task)
}

// FoundParts is what a task has from earlier workers.
type FoundParts struct {
	jobwire.Parts
	HasPartial bool
}

// partialResult is a result in which parts are missing, and what becomes of its object once it is stored.
type partialResult struct {
	*jobwire.Partial
	outcome notes.Note
}

// partialOf returns nil for a whole result. Without a message, nothing has failed, and the object stays left.
func partialOf(m *jobwire.Message) *partialResult {
	if m.Partial == nil {
		return nil
	}
	if m.Message == "" {
		return &partialResult{Partial: m.Partial, outcome: notes.Note{Kind: notes.Return}}
	}

	failure := *m
	failure.Op = jobwire.OpFail
	return &partialResult{Partial: m.Partial, outcome: noteOfAnswer(&failure)}
}

// findParts returns the items whose earlier answers are known, and those. Any other would pay for them again.
func (se *session) findParts(items []*lease) ([]*lease, map[*lease]*jobwire.Parts) {
	if se.job.Parts == nil {
		return items, nil
	}

	byBucket := map[wire.FrameDBID][]*lease{}
	for _, l := range items {
		byBucket[l.task.Bucket] = append(byBucket[l.task.Bucket], l)
	}

	parts := map[*lease]*jobwire.Parts{}
	for id, leases := range byBucket {
		found, err := se.job.Parts.Find(se.storing, id, tasksOf(leases, func(*lease) bool { return true }))

		for _, l := range leases {
			if err != nil {
				se.settle(l, notes.Note{Kind: notes.Drop, Reason: "earlier answers cannot be listed or kept: " + wire.AsError(err).Message})
				continue
			}

			own := found[l.task.Ref]
			own.Counted = true
			parts[l] = &own.Parts
			l.keepsSaved.Store(own.Kept)
			l.hasParts.Store(own.HasPartial || (own.Saved != "" && !own.Kept))
		}
	}
	return slices.DeleteFunc(items, func(l *lease) bool { return parts[l] == nil }), parts
}

func (se *session) takeCount(m *jobwire.Message) error {
	n := m.Count
	if n == nil || min(n.Done, n.Failed, n.Left, n.Computed) < 0 || max(n.Done, n.Failed, n.Left, n.Computed) > maxCount {
		return wire.InField("count", wire.Errorf(wire.CodeInvalidArgument, "it is missing or out of range: give numbers from 0 to 2^40"))
	}

	se.mu.Lock()
	defer se.mu.Unlock()

	l := se.leases[m.ID]
	if l == nil {
		return nil
	}

	l.count = schedule.Parts{Done: n.Done, Failed: n.Failed, Left: n.Left, Bytes: l.task.Size}
	if n.Estimated {
		l.count.Estimates = 1
	}
	se.reportLocked(notes.Note{Kind: notes.Count, Ref: l.task.Ref, Parts: l.count, Computed: n.Computed})
	return nil
}

// takeSave handles saved answers, or a piece of them. They are stored before the worker's next message is read,
// so that they are there when the object goes to another worker.
func (se *session) takeSave(m *jobwire.Message) error {
	if len(se.unsaved)+len(m.Data) > jobwire.MaxSave {
		return wire.InField("bytes", wire.Errorf(wire.CodeTooLarge, "a save has more than %d bytes: send several", jobwire.MaxSave))
	}

	if err := checkAnswer(m); err != nil {
		return err
	}

	se.unsaved = append(se.unsaved, m.Data...)
	if m.More {
		return nil
	}

	answers := se.unsaved
	se.unsaved = nil
	if l := se.acceptSave(m.ID); l != nil {
		defer se.stores.Done()
		se.unwatched(func() {
			if se.confirmSave(l, m.Answer) {
				se.save(l, answers)
			} else {
				l.unsaved.Add(1)
			}
		})
	}
	return nil
}

// saveOnCrash saves the data of a dead worker's last start, with which that marks the parts in progress. So the
// next worker learns which row or frame may have killed it.
func (se *session) saveOnCrash() {
	m := se.lastStart
	if m == nil || len(m.Data) == 0 || len(m.IDs) == 0 || se.job.Parts == nil {
		return
	}

	if l := se.acceptSave(m.IDs[0]); l != nil {
		defer se.stores.Done()
		defer time.AfterFunc(CrashGrace, se.stopStoring).Stop()
		se.saveWhile(l, m.Data, func() bool { return true })
	}
}

// acceptSave registers a store. It returns nil if the answers are not wanted.
func (se *session) acceptSave(id uint64) *lease {
	se.mu.Lock()
	defer se.mu.Unlock()

	l := se.leases[id]
	if l == nil || l.isAnswered || se.isEnding {
		return nil
	}

	se.stores.Add(1)
	return l
}

// save holds up the worker's messages for at most storePatience.
func (se *session) save(l *lease, answers []byte) {
	if !l.keepsSaved.Load() {
		l.hasParts.Store(true)
	}
	l.unsaved.Add(1)
	began := time.Now()

	isOpen := se.saveWhile(l, answers, func() bool { return time.Since(began) < storePatience })
	if isOpen {
		se.saveLater(l, answers)
	}
}

// saveLater goes on in a goroutine of its own while the worker holds the object, because no worker sends answers
// twice. It drops those that exceed maxLateBytes, which the worker still has for the object's result.
func (se *session) saveLater(l *lease, answers []byte) {
	size := int64(len(answers))
	if se.job.Results.CheckFits(l.task.Bucket, size) != nil {
		return // no room would ever be enough
	}
	if se.lateBytes.Add(size) > maxLateBytes {
		se.lateBytes.Add(-size)
		return
	}

	se.stores.Add(1)
	l.lateSaves.Add(1)
	se.spawn(func() {
		defer se.stores.Done()
		defer l.lateSaves.Done()
		defer se.lateBytes.Add(-size)

		se.saveWhile(l, answers, func() bool { return se.holds(l) })
	})
}

// saveWhile tries again after each error that may pass, as long as mayRetry agrees. It reports whether
// the answers still wait for their bucket then.
func (se *session) saveWhile(l *lease, answers []byte, mayRetry func() bool) (isOpen bool) {
	pause := retry.NewBackoff(200*time.Millisecond, 2*time.Second)

	for {
		err := se.trySave(l, answers)
		if err == nil {
			l.unsaved.Add(-1)
			se.noteSaved(l)
		}
		if err == nil || !notes.IsPassing(err) || errors.Is(err, wire.ErrPrecondition) {
			return false
		}

		if !mayRetry() {
			return true
		}

		se.setPaused(pauseReason(l, err))
		if !pause.Sleep(se.storing) {
			return false
		}
	}
}

// trySave also keeps the frames of a linked file that has got another stamp meanwhile, perhaps only by a touch.
// They name no input then, so a worker takes them only where their fingerprints match.
func (se *session) trySave(l *lease, answers []byte) error {
	se.mu.Lock()
	task := l.task
	task.Parts = l.count
	se.mu.Unlock()

	err := se.job.Parts.Save(se.storing, &task, answers, func() error { return se.checkSave(l) })

	hasChanged := errors.Is(err, wire.ErrPrecondition) && wire.AsError(err).Field == fieldInput
	if !hasChanged || !l.task.InDirectory {
		return err
	}

	unnamed := l.task
	unnamed.Sum = objects.Sum{}
	return se.job.Parts.Save(se.storing, &unnamed, answers, func() error { return se.checkHolds(l) })
}

// checkSave lets the answers for rows pass although their file has changed, because each names the fields that it is for.
func (se *session) checkSave(l *lease) error {
	if se.hello.Rows {
		return se.checkHolds(l)
	}
	return se.checkCommit(l)
}

func (se *session) noteSaved(l *lease) {
	se.mu.Lock()
	defer se.mu.Unlock()

	if se.leases[l.id] == l {
		se.isProven, l.hasProgressed = true, true
		se.reportLocked(notes.Note{Kind: notes.Saved, Ref: l.task.Ref})
	}
	if se.waiting == 0 {
		se.setPausedLocked("")
	}
}

// replacePrevious discards the outdated result beside a partial one, unless it may have the only copy of an answer.
func (se *session) replacePrevious(l *lease) {
	if l.partial.Replaces && l.keepsSaved.Load() && l.unsaved.Load() == 0 {
		se.job.Parts.DiscardPrevious(se.storing, &l.task)
	}
}

// notePartial follows a partial result that has been stored.
func (se *session) notePartial(l *lease) {
	l.lateSaves.Wait() // the next worker resumes from those, and they need the lease
	se.replacePrevious(l)

	if l.partial.outcome.Kind == notes.Fail {
		se.job.Count(AttemptFailed)
	}

	se.mu.Lock()
	defer se.mu.Unlock()
	se.settleLocked(l, l.partial.outcome)
	if se.waiting == 0 {
		se.setPausedLocked("")
	}
}
