package filerun

import (
	"context"
	"fmt"
	"sync"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// ledger follows each file of a run until the groups have finished its frames. It counts the
// files, names those that fail in a group, and writes their records to the progress file.
//
// For each input, the feeder calls begin, identify, take for each frame, and end. Outside a run
// the ledger is nil, which begin, take and end accept.
type ledger struct {
	progress *progressFile // nil without --resume

	// Used only by the feeder:
	current *openFile
	sent    int64

	mu       sync.Mutex
	counts   FileCounts          // guarded by mu
	frames   map[int64]sentFrame // guarded by mu: the unfinished ones, by their index in the run
	changed  []*openFile         // guarded by mu: their records are not written yet
	isClosed bool                // guarded by mu
}

// openFile is an input that has begun. ledger.mu guards its fields.
type openFile struct {
	fileRecord
	path       string
	resumedAt  int64          // the frames that earlier calls have finished
	unfinished int            // frames
	ahead      map[int64]bool // acknowledged frames behind an unacknowledged one
	isSent     bool           // no frame follows
	isStuck    bool           // a frame has failed, so fileRecord.frames will not pass it
	isChanged  bool           // it is in ledger.changed
	failedIn   map[wire.GroupName]bool
}

type sentFrame struct {
	file  *openFile
	index int64 // in its file
}

func newLedger(progress *progressFile, counts FileCounts) *ledger {
	return &ledger{progress: progress, counts: counts, frames: map[int64]sentFrame{}}
}

// start prepares the progress file when the run has begun.
func (l *ledger) start(awaited []wire.GroupName) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.isClosed {
		return context.Canceled
	} else if l.progress == nil {
		return nil
	}
	return resumeError(l.progress.begin(awaited, l.counts.Left > 0))
}

// begin makes an input the current one.
func (l *ledger) begin(in ingestInput) {
	if l != nil {
		l.current = &openFile{path: in.path, fileRecord: fileRecord{name: in.name, state: stateBegun, stamp: in.stamp}}
	}
}

// identify notes the content of the current input. If an earlier call has begun the same content,
// this one continues there.
func (l *ledger) identify(sum objects.Sum) {
	file := l.current
	file.sum = sum
	if l.progress == nil {
		return
	}
	if earlier := l.progress.find(file.name); earlier != nil && earlier.sum == sum {
		file.frames, file.resumedAt, file.video = earlier.frames, earlier.frames, earlier.video
	}
}

// beginVideo returns the times before the current video: those of an earlier call, or else next.
func (l *ledger) beginVideo(next videoTimes) videoTimes {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.current.video == nil {
		l.current.video = &videoSpan{Before: next}
		l.changeLocked(l.current)
	}
	return l.current.video.Before
}

// endVideo notes the times after the current video.
func (l *ledger) endVideo(after videoTimes) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.current.video = &videoSpan{l.current.video.Before, after}
	l.changeLocked(l.current)
}

// take reports whether a frame of the current input has to be sent, given how many precede it, and
// notes it if so.
func (l *ledger) take(index int64) bool {
	if l == nil {
		return true
	}
	l.mu.Lock()
	defer l.mu.Unlock()

	if index < l.current.resumedAt {
		return false
	}
	l.frames[l.sent] = sentFrame{l.current, index}
	l.sent++
	l.current.unfinished++
	return true
}

// laggard returns the index in the run of a frame that must be finished before the one just taken is
// sent. A file continues at its oldest unfinished frame, so this bounds the frames that come twice.
func (l *ledger) laggard(lead int64) (index int64, exists bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	ahead := l.frames[l.sent-1].index - l.current.frames
	return l.sent - 1 - ahead, l.progress != nil && !l.current.isStuck && ahead >= lead
}

// end notes that no frame of the current input follows, and whether some could not be sent.
func (l *ledger) end(hasFailed bool) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()

	l.current.isSent = true
	if hasFailed {
		l.failLocked(l.current)
	}
	l.completeLocked(l.current)
}

// finish notes frames that the groups have finished, and writes the records that have changed. It
// returns a line for the first failure of each file in each group.
func (l *ledger) finish(frames []client.FinishedFrame) (failures []string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, result := range frames {
		frame := l.frames[result.Index]
		delete(l.frames, result.Index)
		frame.file.unfinished--

		if len(result.Failures) == 0 {
			frame.file.acknowledge(frame.index)
		} else {
			failures = append(failures, frame.fail(result.Failures)...)
			l.failLocked(frame.file)
		}
		l.changeLocked(frame.file)
		l.completeLocked(frame.file)
	}
	return failures, l.writeLocked()
}

func (f *openFile) acknowledge(index int64) {
	if index == f.frames {
		for f.frames++; f.ahead[f.frames]; f.frames++ {
			delete(f.ahead, f.frames)
		}
	} else if !f.isStuck {
		if f.ahead == nil {
			f.ahead = map[int64]bool{}
		}
		f.ahead[index] = true
	}
}

// fail returns a line for each group in which the frame is the first of its file to fail.
func (f sentFrame) fail(failures []wire.FailedFrame) (lines []string) {
	if !f.file.isStuck {
		f.file.isStuck, f.file.failedIn = true, map[wire.GroupName]bool{}
	}

	subject := f.file.path + ":"
	if f.index > 0 || f.file.video != nil {
		subject += fmt.Sprintf(" the frame with index %d", f.index)
	}

	for _, failure := range failures {
		if f.file.failedIn[failure.Group] {
			continue
		}
		f.file.failedIn[failure.Group] = true

		line := fmt.Sprintf("%s failed in group %s", subject, failure.Group)
		switch failure.Reason {
		case "lost":
			line += ", because its data was lost"
		case "without_size":
			line += ", because it lacks the size that the group reads"
		}
		if failure.Message != "" {
			line += ": " + failure.Message
		}
		lines = append(lines, line)
	}
	return lines
}

func (l *ledger) failLocked(file *openFile) {
	if file.state == stateBegun {
		file.state = stateFailed
		l.counts.Left--
		l.counts.Failed++
		l.changeLocked(file)
	}
}

// completeLocked marks a file as done if nothing of it is missing.
func (l *ledger) completeLocked(file *openFile) {
	if file.state == stateBegun && file.isSent && file.unfinished == 0 {
		file.state = stateDone
		l.counts.Left--
		l.counts.Done++
		l.changeLocked(file)
	}
}

// changeLocked queues a file's record for writing. A file that could not be read keeps its
// earlier record.
func (l *ledger) changeLocked(file *openFile) {
	if l.progress != nil && !file.isChanged && file.sum != (objects.Sum{}) {
		file.isChanged = true
		l.changed = append(l.changed, file)
	}
}

func (l *ledger) writeLocked() error {
	if l.progress == nil || l.isClosed {
		return nil
	}

	var lines []byte
	for _, file := range l.changed {
		lines = file.appendTo(lines)
		file.isChanged = false
	}
	l.changed = nil
	return resumeError(l.progress.journal.append(lines))
}

func (l *ledger) totals() FileCounts {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.counts
}

// close writes the last records. A feeder that was left behind writes nothing after it.
func (l *ledger) close() error {
	l.mu.Lock()
	defer l.mu.Unlock()

	err := l.writeLocked()
	l.isClosed = true
	if err != nil || l.progress == nil {
		return err
	}
	return resumeError(l.progress.journal.close())
}
