package session

import (
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/schedule"
)

const (
	// maxGrouped is the size of the largest result that shares a commit.
	maxGrouped = 64 << 10
	// A group is stored once it has groupResults or groupBytes, or after groupLinger.
	groupResults = 256
	groupBytes   = 512 << 10
	groupLinger  = 100 * time.Millisecond
)

// wholeResult has arrived in one message. It has its share of session.resultBytes and of session.stores.
type wholeResult struct {
	lease       *lease
	contentType string
	data        []byte
	saved       []byte // see jobwire.Message.SavedBytes
}

func (r wholeResult) size() int { return len(r.data) + len(r.saved) }

// group has the small results that wait for further ones.
type group struct {
	results []wholeResult
	bytes   int
	timer   *time.Timer
}

// isQuickLocked reports whether the worker has so many items that it can wait a moment for more. An older
// coordinator never gives it those.
func (se *session) isQuickLocked() bool {
	return se.pace.ahead > 0 && len(se.leases) > se.pace.usual
}

// gather keeps a small result if others will follow at once: those of its batch, or of a quick worker.
func (se *session) gather(r wholeResult) {
	se.mu.Lock()
	defer se.mu.Unlock()

	g := &se.group
	g.results = append(g.results, r)
	g.bytes += r.size()

	// The worker needs its other leases to go on while these are stored.
	isQuick := se.isQuickLocked() || se.hello.Restore
	expectsMore := se.hasRunningLocked() || (isQuick && len(g.results) < len(se.leases)/3)
	switch {
	case !expectsMore, se.isEnding, len(g.results) >= groupResults, g.bytes >= groupBytes:
		se.flushLocked()
	case g.timer == nil:
		g.timer = time.AfterFunc(groupLinger, se.flush)
	}
}

func (se *session) flush() {
	se.mu.Lock()
	defer se.mu.Unlock()

	se.flushLocked()
}

// flushLocked begins to store the gathered results, with a transaction for each bucket.
func (se *session) flushLocked() {
	if se.group.timer != nil {
		se.group.timer.Stop()
	}

	byBucket := map[wire.FrameDBID][]wholeResult{}
	for _, r := range se.group.results {
		byBucket[r.lease.task.Bucket] = append(byBucket[r.lease.task.Bucket], r)
	}
	se.group = group{}

	for id, results := range byBucket {
		se.spawn(func() { se.storeGroup(id, results) })
	}
}

// storeGroup leaves each result that it cannot store to storeAlone, which finds out why, and waits if that helps.
func (se *session) storeGroup(id wire.FrameDBID, results []wholeResult) {
	var isStored map[*lease]bool

	defer func() { // also after a panic, because the session's end waits for each result
		for _, r := range results {
			if isStored[r.lease] {
				se.noteStored(r.lease)
				se.resultBytes.Release(int64(r.size()))
				se.stores.Done()
			} else {
				se.storeAlone(r)
			}
		}
	}()

	if len(results) > 1 {
		isStored = se.storeTogether(id, results)
	}
}

// storeTogether makes the checks of store, and returns the leases whose results are synced.
func (se *session) storeTogether(id wire.FrameDBID, results []wholeResult) map[*lease]bool {
	var size int64
	tasks := make(map[*lease]*schedule.Task, len(results))
	for _, r := range results {
		task, err := se.taskOfResult(r.lease)
		if err != nil {
			return nil
		}
		tasks[r.lease] = task
		size += int64(r.size())
	}
	defer se.watchSilence(results[0].lease)()

	isChosen := make(map[*lease]bool, len(results))
	choose := func() (chosen []SmallResult) {
		confirmed := se.withConfirmedInputs(id, results)
		if se.checkVersion(id) != nil {
			return nil
		}

		for _, r := range confirmed {
			if se.holds(r.lease) {
				chosen = append(chosen, SmallResult{Task: tasks[r.lease], ContentType: r.contentType, Data: r.data, Saved: r.saved})
				isChosen[r.lease] = true
			}
		}
		return chosen
	}

	if se.job.Results.StoreAll(se.storing, id, size, choose) != nil {
		return nil
	}
	return isChosen
}
