package video

import (
	"bytes"
	"sync/atomic"
)

// A stillQueue holds at most so many stills, and takes none while it has so many bytes.
const (
	maxQueuedStills = 512
	maxQueuedBytes  = 32 << 20
)

// stillQueue lies between a camera's JPEGs and ffmpeg. A JPEG has no timestamp, so it must be read
// and stamped when it arrives, even if ffmpeg is busy.
type stillQueue struct {
	stills chan Still
	bytes  atomic.Int64
	done   chan struct{}
	err    error // set when done is closed
}

// startStillQueue returns a queue that is written to out. The caller must close it.
func startStillQueue(out *StillWriter) *stillQueue {
	q := &stillQueue{stills: make(chan Still, maxQueuedStills), done: make(chan struct{})}
	go func() {
		defer close(q.done)
		for s := range q.stills {
			if q.err = out.Write(s); q.err != nil {
				return
			}
			q.bytes.Add(-int64(len(s.Data)))
		}
	}()
	return q
}

// add copies a still into the queue, and reports whether there was room. The error is the writer's.
func (q *stillQueue) add(s Still) (added bool, err error) {
	select {
	case <-q.done:
		return false, q.err
	default:
	}
	if len(q.stills) == maxQueuedStills || q.bytes.Load() >= maxQueuedBytes {
		return false, nil
	}

	s.Data = bytes.Clone(s.Data)
	q.bytes.Add(int64(len(s.Data)))
	q.stills <- s
	return true, nil
}

// close waits until the queue is written, or its writer has failed.
func (q *stillQueue) close() {
	close(q.stills)
	<-q.done
}
