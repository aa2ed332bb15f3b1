package session

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

var (
	errLeaseLost = wire.Errorf(wire.CodePrecondition, "the worker no longer holds the object")
	errAbandoned = errors.New("the worker has not sent all of the result")
)

// resultStream is a result that arrives in several messages.
type resultStream struct {
	id   uint64
	size int64 // so far
	// lease and pipe are nil if the result is discarded.
	lease *lease
	pipe  *io.PipeWriter
}

// takeResult handles a whole result, or a part of one.
func (se *session) takeResult(m *jobwire.Message) error {
	if err := se.noteAnswer(m); err != nil {
		return err
	}

	switch {
	case se.stream != nil && se.stream.id != m.ID:
		return wire.InField("id", wire.Errorf(wire.CodeInvalidArgument, "the result of item %d is not complete: send one result after the other", se.stream.id))
	case m.SavedBytes != 0 && (m.SavedBytes < 0 || m.SavedBytes > len(m.Data) || m.More || se.stream != nil || !se.hello.Rows):
		return wire.InField("saved_bytes", wire.Errorf(wire.CodeInvalidArgument, "give a part of the data, in a result for rows that has one message"))
	case se.stream == nil && !m.More:
		se.takeWhole(m)
		return nil
	case se.stream == nil:
		se.beginStream(m)
	}

	se.stream.size += int64(len(m.Data))
	l, pipe, size := se.stream.lease, se.stream.pipe, se.stream.size
	if pipe != nil {
		se.unwatched(func() { pipe.Write(m.Data) }) // an error means that the store has ended, and reports that
	}
	if !m.More {
		se.stream = nil
		if pipe != nil {
			se.noteComplete(l, size)
			pipe.Close()
		}
	}
	return nil
}

// accept marks an item as answered, and registers its store. It returns nil if the result is not wanted.
func (se *session) accept(m *jobwire.Message) *lease {
	se.mu.Lock()
	defer se.mu.Unlock()

	l := se.answeredLocked(m.ID)
	if l == nil || l.isAnswered || se.isEnding {
		return nil
	}

	l.isAnswered, l.partial = true, partialOf(m)
	l.authors = m.Functions
	se.stores.Add(1)
	return l
}

// noteComplete reports that the last part of a result has arrived. Until then the object is in work,
// because the program that writes the result may still fail or die.
func (se *session) noteComplete(l *lease, size int64) {
	se.mu.Lock()
	defer se.mu.Unlock()

	se.isProven, l.isComplete = true, true
	l.basis.noteEnd(time.Now())
	if se.leases[l.id] == l {
		se.reportLocked(notes.Note{Kind: notes.Answer, Ref: l.task.Ref})
	}

	se.pace.noteResult(l.task.Size + size)
	se.noteDistantResultLocked(l)
	se.reviewPaceLocked()
}

func (se *session) takeWhole(m *jobwire.Message) {
	l := se.accept(m)
	if l == nil {
		return
	}

	size := int64(len(m.Data))
	se.noteComplete(l, size)

	isReserved := se.resultBytes.TryAcquire(size)
	if !isReserved {
		se.unwatched(func() { isReserved = se.resultBytes.Acquire(se.storing, size) == nil })
	}

	result := wholeResult{lease: l, contentType: m.ContentType, data: m.Data[m.SavedBytes:], saved: m.Data[:m.SavedBytes]}
	switch {
	case !isReserved:
		se.stores.Done()
	case size <= maxGrouped && l.partial == nil:
		se.gather(result)
	default:
		se.storeAlone(result)
	}
}

// storeAlone stores a result in a goroutine of its own.
func (se *session) storeAlone(r wholeResult) {
	size := int64(len(r.data))
	result := &heldResult{contentType: r.contentType, size: size, bytes: bytes.NewReader(r.data), inMemory: true}
	result.release = func() { se.resultBytes.Release(int64(r.size())) }

	l := r.lease
	se.spawn(func() {
		defer se.stores.Done()
		defer func() { result.release() }()

		if len(r.saved) > 0 {
			se.save(l, r.saved)
		}
		se.finishStore(l, se.storePatiently(l, result))
	})
}

func (se *session) beginStream(m *jobwire.Message) {
	se.stream = &resultStream{id: m.ID}
	l := se.accept(m)
	if l == nil {
		return
	}

	r, w := io.Pipe()
	se.stream.lease, se.stream.pipe = l, w
	se.spawn(func() {
		defer se.stores.Done()
		defer r.Close()
		defer context.AfterFunc(se.storing, func() { r.CloseWithError(errAbandoned) })()

		se.finishStore(l, se.storeStream(l, m.ContentType, r))
	})
}

// abandonStream makes sure that a part of a result is never stored.
func (se *session) abandonStream() {
	if se.stream != nil && se.stream.pipe != nil {
		se.stream.pipe.CloseWithError(errAbandoned)
	}
	se.stream = nil
}

// store stores a result, if the worker still holds the object and the former result is still there.
func (se *session) store(l *lease, contentType string, result io.Reader, size int64) error {
	task, err := se.taskOfResult(l)
	if err != nil {
		return err
	}

	check := func() error { return se.checkCommit(l) }
	if l.partial != nil {
		return se.job.Parts.StorePartial(se.storing, task, l.partial.Partial, contentType, result, size, check)
	}
	return se.job.Results.Store(se.storing, task, contentType, result, size, check)
}

// checkCommit returns why nothing may be stored for an object any more.
func (se *session) checkCommit(l *lease) error {
	if err := se.confirmInput(l); err != nil {
		return err
	}
	return se.checkHolds(l)
}

// checkHolds is checkCommit without the input.
func (se *session) checkHolds(l *lease) error {
	if err := se.checkVersion(l.task.Bucket); err != nil {
		return err
	}
	if !se.holds(l) {
		return errLeaseLost
	}
	return nil
}

// finishStore reports what has become of a result.
func (se *session) finishStore(l *lease, err error) {
	switch {
	case err == nil && l.partial != nil:
		se.notePartial(l)
	case err == nil:
		se.noteStored(l)
	case errors.Is(err, errAbandoned), se.storing.Err() != nil:
		// The worker says why, or the end of the session returns the object.
	case errors.Is(err, wire.ErrPrecondition):
		se.settle(l, se.withRewrite(l, notes.Note{Kind: notes.Drop, HasChanged: wire.AsError(err).Field == fieldInput}))
	case errors.Is(err, wire.ErrTooLarge), errors.Is(err, wire.ErrInvalidArgument):
		se.failResult(l, "its result cannot be stored: "+wire.AsError(err).Message)
	case isFaultOfInput(err):
		cause := schedule.Cause{Message: "its file cannot be examined after the call: " + wire.AsError(err).Message, IsFinal: true}
		se.job.Count(AttemptFailed)
		se.settle(l, notes.Note{Kind: notes.Fail, Cause: cause, IsForbidden: errors.Is(err, wire.ErrForbidden)})
	default:
		se.settle(l, notes.Note{Kind: notes.Drop, Reason: pauseReason(l, err)})
	}
}

// failResult fails an object whose call has succeeded, so that another would be wasted.
func (se *session) failResult(l *lease, message string) {
	se.job.Count(AttemptFailed)
	se.settle(l, notes.Note{Kind: notes.Fail, Cause: schedule.Cause{Message: message, IsFinal: true}})
}

func (se *session) noteStored(l *lease) {
	se.job.Count(AttemptDone)
	if l.hasParts.Load() {
		se.job.Parts.Discard(se.storing, &l.task)
	}

	se.mu.Lock()
	defer se.mu.Unlock()
	se.stored++
	se.confirmAnswerLocked(l)
	se.settleLocked(l, notes.Note{Kind: notes.Stored})
	if se.waiting == 0 {
		se.setPausedLocked("")
	}
}

func pauseReason(l *lease, err error) string {
	if e := wire.AsError(err); e.Field == fieldInput {
		return "results wait until their linked files can be seen again: " + e.Message
	}
	return fmt.Sprintf("results cannot be stored in bucket %s: %s", l.task.Bucket, wire.AsError(err).Message)
}

// watchSilence pauses the job for a result that takes too long to store, unless a better reason is known.
func (se *session) watchSilence(l *lease) (stop func()) {
	return se.job.Results.WatchSilence(l.task.Bucket, func(reason string) {
		se.mu.Lock()
		defer se.mu.Unlock()

		if se.paused == "" && se.leases[l.id] == l {
			se.setPausedLocked(reason)
		}
	})
}

func (se *session) setPaused(reason string) {
	se.mu.Lock()
	defer se.mu.Unlock()

	se.setPausedLocked(reason)
}

func (se *session) setPausedLocked(reason string) {
	if reason != se.paused {
		se.paused = reason
		se.reportLocked(notes.Note{Kind: notes.Pause, Reason: reason})
	}
}
