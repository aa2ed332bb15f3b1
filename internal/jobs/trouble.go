package jobs

import (
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/schedule"
)

// noteTroubleLocked takes back an object that a worker could not read, or whose result it could not store.
// The fault may lie with the worker's node, so the bucket rests only if all workers have that trouble.
func (c *coordinator) noteTroubleLocked(w *worker, ref schedule.Ref, reason string) {
	sc := c.scannerOf(ref.Bucket)
	if sc == nil {
		return
	}

	w.troubledAt[ref.Bucket] = time.Now()
	if c.isUsableLocked(ref.Bucket) {
		w.trouble = reason + "; other workers go on"
		c.scheduler.SetBarred(w.id, ref.Bucket, true)
		c.scheduler.Return(w.id, ref)
		return
	}

	c.scheduler.Drop(w.id, ref)
	sc.interruptLocked(reason)
}

// isUsableLocked reports whether some worker has no trouble with a bucket.
func (c *coordinator) isUsableLocked(bucket wire.FrameDBID) bool {
	for _, w := range c.workers {
		if _, hasTrouble := w.troubledAt[bucket]; !hasTrouble {
			return true
		}
	}
	return false
}

// endTroubleLocked follows a result that a worker has stored.
func (c *coordinator) endTroubleLocked(w *worker, bucket wire.FrameDBID) {
	w.trouble = ""
	delete(w.troubledAt, bucket)
	c.scheduler.SetBarred(w.id, bucket, false)

	if sc := c.scannerOf(bucket); sc != nil {
		sc.trouble = ""
	}
}

// liftBarsLocked lets a worker try each bucket again after a rest.
func (c *coordinator) liftBarsLocked(w *worker) {
	for bucket, at := range w.troubledAt {
		if time.Since(at) >= troubleRest {
			c.scheduler.SetBarred(w.id, bucket, false)
		}
	}
}
