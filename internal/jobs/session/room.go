package session

import (
	"bytes"
	"errors"
	"io"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/lib/units"
)

const (
	// storePatience is how long a result waits for a bucket that is unreachable. It is then given up, so
	// that the worker can turn to the other buckets of a set. For room it waits as long as it takes.
	storePatience = time.Minute
	// maxWaitingInMemory is the size above which a result waits for room in a spool.
	maxWaitingInMemory = 64 << 10
)

var errInputChanged = wire.Errorf(wire.CodePrecondition, "the object has changed or is gone")

// heldResult is a complete result. A call may cost money, so it is kept until it is stored.
type heldResult struct {
	contentType string
	size        int64
	bytes       io.ReaderAt
	// inMemory is true while the bytes may move to a spool.
	inMemory bool
	// release frees the memory or the spool.
	release func()
}

// storePatiently waits for a bucket that is full or unreachable.
func (se *session) storePatiently(l *lease, result *heldResult) error {
	pause := retry.NewBackoff(200*time.Millisecond, 2*time.Second)

	// Reading a large file takes long, which says nothing about the bucket. Each attempt gets any error again.
	se.taskOfResult(l)

	// A frozen database gives no error for a long time. A large result takes long anyway.
	if result.size <= jobwire.MaxData {
		defer se.watchSilence(l)()
	}

	for answered := time.Now(); ; {
		err := se.store(l, result.contentType, io.NewSectionReader(result.bytes, 0, result.size), result.size)
		if err == nil || !notes.IsPassing(err) || se.storing.Err() != nil {
			return err
		}

		if errors.Is(err, wire.ErrDiskFull) {
			answered = time.Now()
			if err := se.checkWorthWaiting(l, result.size); err != nil {
				return err
			}
			se.waitForRoom(l, result)
		} else if time.Since(answered) > storePatience {
			return err
		}

		se.setPaused(pauseReason(l, err))
		pause.Sleep(se.storing)
	}
}

// checkWorthWaiting returns why a result will not be stored even if the bucket has room.
func (se *session) checkWorthWaiting(l *lease, size int64) error {
	if !se.holds(l) {
		return errLeaseLost
	}
	if err := se.job.Results.CheckFits(l.task.Bucket, size); err != nil {
		return err
	}

	if se.job.Inputs.HasChanged(se.storing, &l.task) {
		return errInputChanged
	}
	return nil
}

// waitForRoom lets the worker go on with other objects, whose results may be smaller.
func (se *session) waitForRoom(l *lease, result *heldResult) {
	se.mu.Lock()
	isNew := !l.isWaiting && se.leases[l.id] == l
	if isNew {
		l.isWaiting = true
		se.waiting++
		se.reportLocked(notes.Note{Kind: notes.Wait, Ref: l.task.Ref})
	}
	se.mu.Unlock()

	if !isNew || !result.inMemory || result.size <= maxWaitingInMemory {
		return
	}

	spool, err := se.job.Results.Spool()
	if err != nil {
		return
	}
	if _, rest, err := fillSpool(spool, io.NewSectionReader(result.bytes, 0, result.size), nil); err != nil || rest != nil {
		spool.Close()
		return
	}

	result.release()
	result.bytes, result.inMemory, result.release = spool, false, func() { spool.Close() }
}

// storeStream collects a result that arrives in parts, and then stores it. So no upload is open while a
// slow program writes, and the result can wait for its bucket.
func (se *session) storeStream(l *lease, contentType string, parts io.Reader) error {
	spool, err := se.job.Results.Spool()
	if err != nil {
		return se.storeUnspooled(l, contentType, parts)
	}
	defer spool.Close()

	size, rest, err := fillSpool(spool, parts, func(size int64) error {
		if size > objects.MaxSize {
			return wire.Errorf(wire.CodeTooLarge, "it is larger than the %s that a result may have", units.FormatSize(objects.MaxSize))
		}
		return se.job.Results.CheckFits(l.task.Bucket, size)
	})

	switch {
	case err != nil:
		return err
	case rest != nil:
		return se.storeUnspooled(l, contentType, io.MultiReader(io.NewSectionReader(spool, 0, size), rest))
	}
	return se.storePatiently(l, &heldResult{contentType: contentType, size: size, bytes: spool})
}

// storeUnspooled is for a node whose disk is short, as it often is when a bucket is full. A result that
// does not fit into the session's memory goes straight to the bucket, and has only that one chance.
func (se *session) storeUnspooled(l *lease, contentType string, parts io.Reader) error {
	head, err := io.ReadAll(io.LimitReader(parts, maxResultBytes+1))
	if err != nil {
		return err
	}

	size := int64(len(head))
	if size > maxResultBytes || !se.resultBytes.TryAcquire(size) {
		return se.store(l, contentType, io.MultiReader(bytes.NewReader(head), parts), -1)
	}

	defer se.resultBytes.Release(size)
	return se.storePatiently(l, &heldResult{contentType: contentType, size: size, bytes: bytes.NewReader(head)})
}

// fillSpool copies as much as the spool has room for. rest is nil if that was all. check, if not nil, gets
// each size that the bytes reach.
func fillSpool(spool Spool, from io.Reader, check func(size int64) error) (size int64, rest io.Reader, err error) {
	buffer := make([]byte, jobwire.MaxData)

	for {
		n, readErr := from.Read(buffer)
		if readErr != nil && readErr != io.EOF {
			return size, nil, readErr
		}
		if check != nil {
			if err := check(size + int64(n)); err != nil {
				return size, nil, err
			}
		}

		isWritten := false
		if spool.HasRoom(size + int64(n)) {
			_, err := spool.Write(buffer[:n])
			isWritten = err == nil
		}
		if !isWritten {
			return size, io.MultiReader(bytes.NewReader(buffer[:n]), from), nil
		}

		size += int64(n)
		if readErr == io.EOF {
			return size, nil, nil
		}
	}
}
