package session

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/jobs/queue"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

// maxTraceback is how many bytes of a failure's traceback are kept.
const maxTraceback = 16 << 10

// read handles the worker's messages until the connection ends.
func (se *session) read() {
	defer se.abandonStream()

	in := bufio.NewReaderSize(&gulper{session: se}, gulpBytes)
	for !se.hasEnded() {
		m, err := jobwire.Read(in)
		if err == nil {
			err = se.handle(m)
		}

		if _, hasCode := errors.AsType[*wire.Error](err); hasCode {
			se.fail(err)
		} else if err != nil {
			se.saveOnCrash()
			se.end(ending{hasCrashed: true})
			return
		}
	}

	se.abandonStream()
	io.Copy(io.Discard, se.In)
}

// A quick worker's messages are read in gulps of up to gulpBytes, with gulpPause between them.
const gulpBytes, gulpPause = 128 << 10, 5 * time.Millisecond

// gulper reads a worker's connection. To wake up for each call of a quick worker would cost more than its result.
type gulper struct {
	*session
	// isDrained is true if the latest read has found little.
	isDrained bool
}

func (g *gulper) Read(p []byte) (int, error) {
	if g.isDrained && g.mayPause() {
		time.Sleep(gulpPause)
	}

	n, err := g.In.Read(p)
	g.isDrained = n < min(len(p), gulpBytes/4)
	return n, err
}

// mayPause is false if a pause would take a noticeable part of a call's timeout.
func (se *session) mayPause() bool {
	se.mu.Lock()
	defer se.mu.Unlock()

	return se.isQuickLocked() && (se.hello.TimeoutMS == 0 || se.hello.TimeoutMS >= 100*gulpPause.Milliseconds())
}

// handle ignores an answer for an item that the worker has lost.
func (se *session) handle(m *jobwire.Message) error {
	if (m.Op == jobwire.OpSave || m.Partial != nil) && se.job.Parts == nil {
		return wire.InField("op", wire.Errorf(wire.CodeInvalidArgument, "save and partial are only for an item with the field parts"))
	}
	se.noteSourceRead(m)

	switch m.Op {
	case jobwire.OpSave:
		return se.takeSave(m)
	case jobwire.OpCount:
		return se.takeCount(m)
	case jobwire.OpStart:
		se.noteSeen(m.Seen)
		se.start(m)
	case jobwire.OpResult:
		return se.takeResult(m)
	case jobwire.OpFail, jobwire.OpReturn:
		if se.stream != nil && se.stream.id == m.ID {
			se.abandonStream()
		}
		se.giveUp(m)
	case jobwire.OpBye:
		se.abandonStream()
		se.end(ending{last: &jobwire.Message{Op: jobwire.OpEnd}})
	default:
		return wire.InField("op", wire.Errorf(wire.CodeInvalidArgument, "%.40q is unknown: send start, result, save, fail, return or bye", m.Op))
	}
	return nil
}

func (se *session) start(m *jobwire.Message) {
	se.mu.Lock()
	defer se.mu.Unlock()

	// A worker that prepares items ahead is never idle, so its pace is reviewed here.
	if se.hasRunningLocked() && se.pace.recent.results > 0 {
		se.pace.noteBusy(false, time.Now())
		se.reportPaceLocked()
	}

	if !m.More {
		for _, l := range se.watch.running {
			l.isRunning = false
		}
	}
	se.watch.running = slices.DeleteFunc(se.watch.running, func(l *lease) bool { return !l.isRunning })
	se.watch.hanging, se.lastStart = nil, m

	var refs []schedule.Ref
	for _, id := range m.IDs {
		if l := se.leases[id]; l != nil && !l.isAnswered && !l.isRunning {
			l.isRunning = true
			l.basis.started, l.basis.batch = time.Now(), len(m.IDs)
			se.watch.running = append(se.watch.running, l)
			refs = append(refs, l.task.Ref)
		}
	}

	queue.Signal(se.advanced)
	se.reportLocked(notes.Note{Kind: notes.Start, Refs: refs, More: m.More})
	se.restartWatchLocked()
	se.reviewPaceLocked()
}

// hasRunningLocked reports whether an item of the latest start has no answer yet.
func (se *session) hasRunningLocked() bool {
	for _, l := range slices.Backward(se.watch.running) { // answers come in their order
		if l.isRunning {
			return true
		}
	}
	return false
}

// reviewPaceLocked follows a start or an answer.
func (se *session) reviewPaceLocked() {
	isBusy := se.hasRunningLocked()
	se.pace.noteBusy(isBusy && !se.awaitsFetchLocked(), time.Now())

	// The first result of a batch has taken the time of all.
	if !isBusy {
		se.reportPaceLocked()
	}
}

func (se *session) reportPaceLocked() {
	if se.pace.review() {
		se.reportLocked(notes.Note{Kind: notes.Pace, Ahead: se.pace.ahead})
	}
}

// answeredLocked returns the lease that the worker answers, or nil if it has lost it.
func (se *session) answeredLocked(id uint64) *lease {
	if slices.Contains(se.watch.hanging, id) {
		se.watch.hanging = nil
		se.reportLocked(notes.Note{Kind: notes.Resume})
	}

	l := se.leases[id]
	if l != nil {
		l.isRunning = false
	}
	return l
}

// giveUp handles an item for which the worker has no result.
func (se *session) giveUp(m *jobwire.Message) {
	se.mu.Lock()
	l := se.answeredLocked(m.ID)
	se.reviewPaceLocked()
	se.mu.Unlock()
	if l == nil {
		return
	}

	n := noteOfAnswer(m)
	if file := se.linkedFileOf(l); file != nil && n.Kind != notes.Return {
		se.unwatched(func() { n = se.withRewrite(l, se.judgeLinked(file, n)) })
	}

	if n.Kind == notes.Fail {
		se.job.Count(AttemptFailed)
		n.Cause.OutageMS = min(max(m.OutageMS, 0), maxTimeout.Milliseconds())
	}
	se.settle(l, n)
}

func noteOfAnswer(m *jobwire.Message) notes.Note {
	switch {
	case m.Op == jobwire.OpFail:
		message := cmp.Or(notes.Clip(m.Message, notes.MaxMessage), "the worker has given no reason")
		cause := schedule.Cause{Message: message, Traceback: notes.Clip(m.Traceback, maxTraceback), IsFinal: m.Final || m.BadInput}
		cause.IsLasting = m.Final && m.Lasting
		cause.IsBadInput = m.BadInput
		return notes.Note{Kind: notes.Fail, Cause: cause}
	case m.Changed, m.Message != "":
		return notes.Note{Kind: notes.Drop, Reason: notes.Clip(m.Message, notes.MaxMessage)}
	}
	return notes.Note{Kind: notes.Return}
}
