package session

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// stayAttached connects the worker with the job's coordinator, and with each of its successors.
func (se *session) stayAttached() {
	defer close(se.detached)

	// This precedes the join, so that the worker warns before its first call.
	if changed := se.job.CompareFunction(se.storing); changed != nil {
		se.out.Push(outgoing{message: changed})
	}

	pause := retry.NewBackoff(100*time.Millisecond, time.Second)

	for attempts := 1; ; attempts++ {
		err := se.followCoordinator()
		if se.hasEnded() {
			return
		}
		if !notes.IsPassing(err) || se.hello.Restore { // a reader waits for no bucket
			se.fail(err)
			return
		}

		// The first attempt after a change of the coordinator is not worth a word.
		if attempts > 1 {
			se.pauseWorker(wire.AsError(err).Message)
		}
		if !pause.Sleep(se.ctx) {
			return
		}
	}
}

func (se *session) hasEnded() bool {
	se.mu.Lock()
	defer se.mu.Unlock()

	return se.isEnding || se.ctx.Err() != nil
}

func (se *session) pauseWorker(reason string) {
	se.mu.Lock()
	defer se.mu.Unlock()

	progress := se.progress
	progress.Paused, progress.Counting = reason, progress.Counting || !se.isJoined
	se.tellLocked(progress)
}

func (se *session) tellLocked(progress wire.JobProgress) {
	se.progress = progress

	// A worker that does not read must not make the queue grow.
	if !se.isProgressQueued {
		se.isProgressQueued = true
		se.out.Push(outgoing{isProgress: true})
	}
}

// followCoordinator serves one connection, and returns why that has ended.
func (se *session) followCoordinator() error {
	dialing, cancel := context.WithTimeout(se.ctx, dialTimeout)
	defer cancel()
	conn, hasMoved, err := se.job.Dial(dialing)
	if err != nil {
		return err
	}
	defer conn.Close()

	if !se.attach(conn) {
		return nil
	}
	defer se.detach(conn)

	watching, stopWatching := context.WithCancel(se.ctx)
	defer stopWatching()
	se.spawn(func() { watchHome(watching, conn, hasMoved) })

	for {
		n, err := conn.Receive()
		if err != nil {
			return err
		}
		if n.Kind == notes.Error && n.Error != nil {
			if notes.IsSuperseded(n.Error) {
				se.abandonResults(n.Error) // before the connection closes, for which the coordinator waits
			}
			if n.Progress.Failed > 0 {
				return se.withFailures(n.Error)
			}
			return n.Error
		}
		se.obey(n)
	}
}

// withFailures adds the first causes to an error that takes the place of a run's end.
func (se *session) withFailures(err *wire.Error) error {
	separator := ": "
	for _, failure := range se.job.FirstFailures(se.ctx, firstFailures) {
		name := strings.TrimPrefix(strings.TrimPrefix(failure.Key, se.hello.Folder), "/")
		err.Message += fmt.Sprintf("%s%q with %.300q", separator, name, failure.Message)
		separator = ", "
	}
	return err
}

// watchHome ends a connection when another agent should coordinate the job.
func watchHome(ctx context.Context, conn *notes.Conn, hasMoved func() bool) {
	for retry.Sleep(ctx, time.Second) {
		if hasMoved() {
			conn.Finish()
			return
		}
	}
}

// attach joins the job, with all that the worker holds. It returns false if the session is ending.
func (se *session) attach(conn *notes.Conn) bool {
	se.mu.Lock()
	defer se.mu.Unlock()
	if se.isEnding {
		return false
	}

	join := notes.JoinRequest{
		Node: se.Node, Batch: se.hello.Batch, Follow: se.hello.Follow, MaxOutageMS: se.hello.MaxOutageMS,
		Resumed: se.isJoined, Proven: se.isProven || se.hello.Proven, Process: se.hello.Process,
	}
	var running, answered []schedule.Ref
	for _, held := range se.leases {
		task := held.task
		task.HasBegun = held.isRunning || held.isAnswered
		if held.hasProgressed {
			task.Crashes = 0
		}
		join.Holding = append(join.Holding, task)

		if held.isComplete {
			answered = append(answered, task.Ref)
		} else if task.HasBegun {
			running = append(running, task.Ref)
		}
	}

	se.coordinator, se.paused = conn, ""
	conn.Send(se.job.JoinNote(join))
	conn.Send(notes.Note{Kind: notes.Start, Refs: running})
	conn.Send(notes.Note{Kind: notes.Pace, Ahead: se.pace.ahead})
	for _, ref := range answered {
		conn.Send(notes.Note{Kind: notes.Answer, Ref: ref})
		if se.byRef[ref].isWaiting {
			conn.Send(notes.Note{Kind: notes.Wait, Ref: ref})
		}
	}
	if se.watch.hanging != nil {
		conn.Send(notes.Note{Kind: notes.TimeOut})
	}
	return true
}

func (se *session) detach(conn *notes.Conn) {
	se.mu.Lock()
	defer se.mu.Unlock()

	if se.coordinator == conn {
		se.coordinator, se.isAdmitted = nil, false
	}
}

// obey applies a note of the coordinator.
func (se *session) obey(n notes.Note) {
	if n.Kind == notes.End {
		defer se.end(ending{last: endMessage(n)})
	}

	se.mu.Lock()
	defer se.mu.Unlock()
	se.isJoined, se.isAdmitted = true, se.coordinator != nil

	held := se.byRef[n.Ref]
	switch {
	case n.Kind == notes.Progress, n.Kind == notes.End:
		se.tellLocked(n.Progress)
	case n.Kind == notes.Assign && !se.isEnding:
		se.assignLocked(n.Tasks, n.IsShared)
	case n.Kind == notes.Recall && held != nil:
		se.out.Push(outgoing{message: &jobwire.Message{Op: jobwire.OpRecall, ID: held.id}})
	case n.Kind == notes.Revoke && held != nil:
		se.revokeLocked(held)
	}
}

func endMessage(n notes.Note) *jobwire.Message {
	end := &jobwire.Message{Op: jobwire.OpEnd, Message: n.Reason}
	if n.Reason != "" {
		end.Failures = []wire.JobFailure{{
			Bucket: n.Ref.Bucket, Key: string(n.Ref.Key), Message: n.Cause.Message, Traceback: n.Cause.Traceback, Node: n.Cause.Node, Time: time.Now().UTC(),
		}}
	}
	return end
}

func (se *session) revokeLocked(l *lease) {
	se.releaseLocked(l)
	se.out.Push(outgoing{message: &jobwire.Message{Op: jobwire.OpRevoke, ID: l.id}})
}

func (se *session) assignLocked(tasks []schedule.Task, isShared bool) {
	var items []*lease
	for _, task := range tasks {
		switch {
		case se.byRef[task.Ref] != nil:
			continue
		case se.watch.hanging != nil: // the coordinator had not learned of the timeout yet
			se.reportLocked(notes.Note{Kind: notes.Return, Ref: task.Ref})
			continue
		case !se.job.Allows(task.Ref):
			se.reportLocked(notes.Note{Kind: notes.Fail, Ref: task.Ref, Cause: schedule.Cause{Message: "the worker's token does not allow this object"}})
			continue
		}

		se.lastID++
		l := &lease{id: se.lastID, task: task, isInline: se.fitsInlineLocked(&task)}
		l.isShared = isShared
		se.leases[l.id], se.byRef[task.Ref] = l, l
		items = append(items, l)

		if l.isInline {
			se.inline += task.Size
		}
		se.fetchAheadLocked(l)
	}

	if len(items) > 0 {
		se.out.Push(outgoing{items: items})
	}
}

// abandonResults returns when the session stores nothing any more.
func (se *session) abandonResults(cause error) {
	se.fail(cause)

	se.mu.Lock()
	for _, l := range se.leases {
		se.releaseLocked(l)
	}
	se.mu.Unlock()

	// A store that has passed its last check ends by itself. Canceling it would leave its outcome unknown.
	patience := time.AfterFunc(CrashGrace, se.stopStoring)
	defer patience.Stop()
	se.stores.Wait()
}

// checkVersion reads the job's definition, unless a coordinator would tell of a change.
func (se *session) checkVersion(bucket wire.FrameDBID) error {
	se.mu.Lock()
	isAdmitted := se.isAdmitted
	se.mu.Unlock()
	if isAdmitted {
		return nil
	}

	isSuperseded, err := se.job.IsSuperseded(se.storing, bucket)
	if isSuperseded {
		return errLeaseLost
	}
	return err
}
