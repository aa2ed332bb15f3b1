package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/internal/lib/jobwire"
)

// maxFailureText keeps a failure within jobwire.MaxLine, even if JSON escapes each byte.
const maxFailureText = 64 << 10

// The causes with which a function's context ends.
var (
	errJobRevoked = errors.New("the object was taken away from this worker, as after a timeout")
	errJobTimeout = errors.New("it took longer than the timeout")
)

// errReordered is returned for a call whose results cannot be matched with its items.
var errReordered = errors.New("the function has reordered its items")

// panicError is a panic of a job's function, or of its result's reader.
type panicError struct {
	value any
	stack []byte
}

func (e *panicError) Error() string { return fmt.Sprint("panic: ", e.value) }

// catchPanic must be deferred.
func catchPanic(err *error) {
	if value := recover(); value != nil {
		*err = &panicError{value, debug.Stack()}
	}
}

// process calls the function, and answers each item or queues it again.
func (jc *jobConn) process(call *jobCall) {
	if err := jc.awaitPlaces(call); err != nil { // the call's context has ended
		jc.giveUpAll(call, err)
		return
	}
	if jc.run.size.mayFitByChance(len(call.items)) {
		jc.putBackSingly(call)
		return
	}

	start := &jobwire.Message{Op: jobwire.OpStart}
	for _, item := range call.items {
		defer item.release()
		start.IDs = append(start.IDs, item.id)
	}
	defer call.cancel(nil)

	release, err := jc.awaitPermit(call)
	if err != nil {
		jc.giveUpAll(call, err)
		return
	}
	defer release()

	endTurn, err := jc.takeTurn(call)
	if err != nil {
		jc.giveUpAll(call, err)
		return
	}
	defer endTurn()

	start.Seen = seenFiles(call.items)
	jc.send(start)

	began := time.Now()
	results, err := jc.callOrAbandon(call, start)
	for _, result := range results {
		if closer, isCloser := result.Reader.(io.Closer); isCloser {
			defer closeResult(closer)
		}
	}

	if err != nil {
		jc.noteOutcome(call, err)
	}
	if call.isExcused {
		jc.giveUpAll(call, err)
		return
	}

	if err != nil {
		jc.splitOrGiveUp(call, err)
		return
	}

	jc.run.size.noteSuccess(call)
	share := time.Since(began) / time.Duration(len(call.items))
	for i, item := range call.items {
		err := jc.sendResult(call, item, results[i], jc.run.opts.Timeout-share)
		jc.noteOutcome(call, err)

		if err != nil {
			jc.giveUp(call, item, err)
		} else {
			jc.spendPlace(item, nil)
		}
	}
}

// putBackSingly takes the place of a call.
func (jc *jobConn) putBackSingly(call *jobCall) {
	defer call.cancel(nil)

	for _, item := range slices.Backward(call.items) {
		if !jc.items.putBack(queuedItem{JobItem: item, isAlone: true, piece: call.piece}) {
			jc.giveUp(call, item, errJobRevoked)
		}
	}
}

// splitOrGiveUp follows a call that has failed. A batch is tried again in pieces, or singly after a wrong count.
func (jc *jobConn) splitOrGiveUp(call *jobCall, err error) {
	var wrongCount wrongCountError
	hasWrongCount := errors.As(err, &wrongCount)
	if hasWrongCount {
		jc.run.size.noteWrongCount(wrongCount.results)
	}
	if err == errReordered {
		jc.run.size.endBatches()
	}

	size := len(call.items)
	failed := &failedBatch{size: size, cause: err, within: call.piece, open: size}
	for i, item := range slices.Backward(call.items) {
		queued := queuedItem{JobItem: item, isAlone: hasWrongCount}
		if err != errReordered {
			queued.piece = failed.pieceAt(i)
		}

		if size == 1 || item.excuse() != nil || !jc.items.putBack(queued) {
			jc.giveUp(call, item, err)
		}
	}
}

// takeTurn lets the suspect of a crash run while no other call does. If the process dies again, only
// that is blamed. A turn also ends with its call's context, because a call that has timed out may hang.
func (jc *jobConn) takeTurn(call *jobCall) (end func(), err error) {
	turns, weight := jc.run.turns, int64(1)
	if call.items[0].isSuspect {
		weight = maxJobWorkers
	}

	if !turns.TryAcquire(weight) {
		jc.blameNothing()
		if err := turns.Acquire(call.ctx, weight); err != nil {
			return nil, err
		}
	}

	end = sync.OnceFunc(func() { turns.Release(weight) })
	context.AfterFunc(call.ctx, end)
	return end, nil
}

func (jc *jobConn) call(call *jobCall) (results []JobResult, err error) {
	defer catchPanic(&err)

	given := slices.Clone(call.items)
	results, err = jc.run.f(call.ctx, given)
	if err == nil && isReordered(given, call.items) {
		err = errReordered
	}
	if err == nil && len(results) != len(call.items) {
		err = wrongCountError{results: len(results), items: len(call.items)}
	}
	if err == nil && jc.run.size.mayFitByChance(len(results)) { // another call has shown that meanwhile
		err = wrongCountError{results: len(results), items: len(call.items)}
	}
	return results, err
}

// closeResult survives a nil pointer, which a function may return beside its error.
func closeResult(closer io.Closer) (err error) {
	defer catchPanic(&err)
	return closer.Close()
}

func (jc *jobConn) giveUpAll(call *jobCall, err error) {
	for _, item := range call.items {
		jc.giveUp(call, item, err)
	}
}

// giveUp answers an item that has no result. Only an error of its own is a failure.
func (jc *jobConn) giveUp(call *jobCall, item *JobItem, err error) {
	if excuse := item.excuse(); excuse != nil {
		jc.send(excuse)
		if excuse.Op == jobwire.OpFail {
			jc.run.logFailure(item, excuse)
		}
		return
	}

	isLate := errors.Is(err, errJobTimeout)
	if call.isExcused || (call.ctx.Err() != nil && !isLate) || !jc.items.holds(item) {
		jc.send(&jobwire.Message{Op: jobwire.OpReturn, ID: item.id})
		if jc.run.opts.Timeout > 0 && len(call.items) == 1 && !jc.items.holds(item) {
			failure := &jobwire.Message{Message: errJobTimeout.Error()}
			jc.run.logFailure(item, failure)
			jc.spendPlace(item, failure)
		}
		return
	}

	failure := &jobwire.Message{Op: jobwire.OpFail, ID: item.id, Message: clipFailure(err.Error()), ReadSource: item.hasReadSource()}
	if panicked, isPanic := errors.AsType[*panicError](err); isPanic {
		failure.Traceback = clipFailure(string(panicked.stack))
	}
	failure.OutageMS = jc.run.limiter.Outage().Milliseconds()
	jc.send(failure)
	jc.run.logFailure(item, failure)
	jc.spendPlace(item, failure)
}

func clipFailure(text string) string {
	if len(text) <= maxFailureText {
		return text
	}
	return text[:maxFailureText/2] + text[len(text)-maxFailureText/2:]
}

// errUnwanted is returned for a result that must not be stored. giveUp finds the reason.
var errUnwanted = errors.New("the result was not sent")

// sendResult sends a result in parts. The last one is sent only if all has gone well, so that the agent
// never stores a part. left is what remains of the item's timeout.
func (jc *jobConn) sendResult(call *jobCall, item *JobItem, result JobResult, left time.Duration) error {
	for isFirst := true; ; isFirst = false {
		// The agent keeps the time until a result begins. Waiting for the agent does not count.
		var late *time.Timer
		if !isFirst && result.Reader != nil && jc.run.opts.Timeout > 0 {
			late = time.AfterFunc(left, func() { call.cancel(errJobTimeout) })
		}

		began := time.Now()
		part, hasMore, err := jc.nextPart(&result)
		left -= time.Since(began)

		switch {
		case late != nil && !late.Stop():
			return fmt.Errorf("%w of %v", errJobTimeout, jc.run.opts.Timeout)
		case err != nil:
			return err
		case item.excuse() != nil, !jc.items.holds(item):
			return errUnwanted
		case hasMore && result.Reader != nil && call.ctx.Err() != nil:
			return context.Cause(call.ctx)
		}

		// After a failed write, the reader ends the connection.
		isSent := jc.send(&jobwire.Message{
			Op: jobwire.OpResult, ID: item.id, ContentType: result.ContentType, Data: part, More: hasMore, ReadSource: item.hasReadSource(),
		})
		if !hasMore {
			jc.run.isProven.Store(true)
			jobwire.TellStarter(jobwire.ReportProgress)
		}
		if !isSent || !hasMore {
			return nil
		}
	}
}

// nextPart takes the data of one message from a result. It is valid until the next call.
func (jc *jobConn) nextPart(result *JobResult) (part []byte, hasMore bool, err error) {
	if result.Reader == nil {
		n := min(len(result.Data), jobwire.MaxData)
		part, result.Data = result.Data[:n], result.Data[n:]
		return part, len(result.Data) > 0, nil
	}
	defer catchPanic(&err)

	// ReadFull would take a reader's own io.ErrUnexpectedEOF for the end.
	buffer := bytes.NewBuffer(jc.part[:0])
	n, err := buffer.ReadFrom(io.LimitReader(result.Reader, jobwire.MaxData))
	jc.part = buffer.Bytes()
	return jc.part, n == jobwire.MaxData, err
}
