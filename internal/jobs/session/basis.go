package session

import (
	"cmp"
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

const (
	// smallFile is the size up to which a linked file gets a checksum, however quick its call was.
	smallFile = 1 << 20
	// checksumRate is the bytes a second at which a file is read at best, as when its call has just read it.
	checksumRate = 1 << 30
	// checksumGrace is the least time for reading a larger file. It is also all that remains when the session ends.
	checksumGrace = time.Second
	// parallelStates is how many files are examined at once before their calls.
	parallelStates = 16
)

var errSwapped = aboutInput(wire.Errorf(wire.CodePrecondition, "another file has got its name during the call"))

// basis is what a session knows of the bytes from which a result is computed. It is guarded by session.mu.
type basis struct {
	// content is the checksum of a linked file whose bytes went with its item. before is the state of any other.
	content objects.Sum
	before  bodies.FileState

	original original

	hasSource, hasReadSource bool

	// The call has begun at started, for a batch of this many items. took is the item's share of its time.
	started time.Time
	batch   int
	took    time.Duration

	// announced is the checksum that a worker with checkpoints has got in place of the bytes, and answer is its label.
	announced objects.Sum
	answer    string

	// task is what taskOfResult has returned.
	task *schedule.Task
}

func (b *basis) noteEnd(now time.Time) {
	if b.batch > 0 {
		b.took = now.Sub(b.started) / time.Duration(b.batch)
	}
}

// noteStates looks at the linked files of items before the worker gets them, except those whose bytes go along.
func (se *session) noteStates(items []*lease) {
	var group errgroup.Group
	group.SetLimit(parallelStates)

	// The items wait only once for an origin that is unavailable.
	ctx, giveUp := context.WithCancel(se.storing)
	defer giveUp()

	for _, l := range items {
		if !l.task.InDirectory {
			continue
		}

		se.noteState(l, bodies.FileState{Changed: l.task.Changed})
		if l.isInline {
			continue
		}

		group.Go(func() error {
			state, err := se.job.Inputs.State(ctx, &l.task)
			if err == nil {
				se.noteState(l, state)
				se.sketchOriginal(ctx, l)
			} else if errors.Is(err, wire.ErrUnavailable) {
				giveUp()
			}
			return nil
		})
	}
	group.Wait()
}

func (se *session) noteState(l *lease, before bodies.FileState) {
	se.mu.Lock()
	defer se.mu.Unlock()

	l.basis.before = before
}

func (se *session) noteContent(l *lease, content objects.Sum) {
	se.mu.Lock()
	defer se.mu.Unlock()

	l.basis.content, l.basis.original.sketch = content, content
}

// addSource gives an item the first input of its chain.
func (se *session) addSource(item *jobwire.Item, l *lease) {
	if _, _, isResult := jobwire.SplitResult(item.Key); !isResult {
		return
	}
	if l.task.Source == nil {
		return
	}

	item.Source = ItemOf(l.task.Source)

	se.mu.Lock()
	defer se.mu.Unlock()
	l.basis.hasSource = true
}

// noteSourceRead follows any message of the worker. An item that comes back as changed may have a changed source.
func (se *session) noteSourceRead(m *jobwire.Message) {
	if !m.ReadSource && !m.Changed {
		return
	}

	se.mu.Lock()
	defer se.mu.Unlock()

	if l := se.leases[m.ID]; l != nil && !l.isComplete {
		l.basis.hasReadSource = l.basis.hasSource
	}
}

// linkedFileOf returns the linked file that a call has read, or nil. That is its object or its source.
func (se *session) linkedFileOf(l *lease) *schedule.Task {
	if l.task.IsLinked {
		return &l.task
	}

	se.mu.Lock()
	defer se.mu.Unlock()

	if l.basis.hasReadSource && l.task.Source.IsLinked {
		return l.task.Source
	}
	return nil
}

// taskOfResult returns the task as the result's metadata describes it: with the checksum of the file that the
// call has read, and whether that was its source. Only the goroutine that stores the result calls it.
func (se *session) taskOfResult(l *lease) (*schedule.Task, error) {
	se.mu.Lock()
	if !l.isComplete { // the rest of the result may still come from the source
		l.basis.hasReadSource = l.basis.hasSource
	}
	b, task := l.basis, l.task
	task.Authors, task.Answer = l.authors, b.answer
	task.Parts = l.count
	se.mu.Unlock()

	if b.task != nil {
		return b.task, nil
	}

	var err error
	if task.Content, err = se.contentOfInput(&task, b); err != nil {
		return nil, err
	}

	if b.hasReadSource {
		source := *task.Source
		if source.Content, err = se.contentOfSource(&source, b.took); err != nil {
			return nil, err
		}
		task.Source, task.HasReadSource = &source, true
	}

	se.mu.Lock()
	defer se.mu.Unlock()
	l.basis.task = &task
	return &task, nil
}

// contentOfInput returns the checksum of the bytes that a call has got, or zero. It misses a large file that
// was overwritten in place during the call, and has kept its size and time.
func (se *session) contentOfInput(t *schedule.Task, b basis) (objects.Sum, error) {
	if b.content != (objects.Sum{}) {
		return b.content, nil
	}
	if b.announced != (objects.Sum{}) {
		return se.confirmAnnounced(t, b)
	}

	// The ctime alone also changes with the mode, and some file systems give a file another inode now and then.
	content, after, err := se.readChecksum(t, b.took)
	if content != (objects.Sum{}) && after.Changed != b.before.Changed && after.Inode != b.before.Inode {
		return objects.Sum{}, errSwapped
	}
	return content, err
}

// contentOfSource prefers the checksum that the first step has recorded. So it misses a file that was replaced
// with the same size and time while a later step read it, if the original is back before the next run.
func (se *session) contentOfSource(source *schedule.Task, took time.Duration) (objects.Sum, error) {
	if source.Content != (objects.Sum{}) {
		return source.Content, nil
	}

	// A worker on rows has just hashed the source itself, so the result records it however quick the calls were.
	if se.hello.Rows {
		took = max(took, time.Duration(source.Size/checksumRate+1)*time.Second)
	}

	content, after, err := se.readChecksum(source, took)
	if after.Changed != source.Changed { // nobody knows which bytes the call has got
		return objects.Sum{}, err
	}
	return content, err
}

// readChecksum reads a linked file, unless that would take longer than its call did. Without a checksum the
// stamp decides, and confirmInput finds any fault. So it fails only for a small file that is away or has changed.
func (se *session) readChecksum(file *schedule.Task, took time.Duration) (objects.Sum, bodies.FileState, error) {
	if file.IsLinked && !file.InDirectory { // a second download would cost money
		return cmp.Or(file.Content, se.job.Inputs.PassedContent(se.storing, file)), bodies.FileState{}, nil
	}
	if !file.InDirectory || !isWorthChecksum(file.Size, took) {
		return objects.Sum{}, bodies.FileState{}, nil
	}

	ctx := se.storing
	if file.Size > smallFile {
		limited, cancel := context.WithTimeout(se.reading, max(took, checksumGrace))
		defer cancel()
		ctx = limited
	}

	content, after, err := se.job.Inputs.Checksum(ctx, file)
	switch {
	case err == nil:
		return content, after, nil
	case file.Size <= smallFile && (errors.Is(err, wire.ErrUnavailable) || errors.Is(err, wire.ErrPrecondition)):
		return objects.Sum{}, after, aboutInput(err)
	}
	return objects.Sum{}, after, nil
}

func isWorthChecksum(size int64, took time.Duration) bool {
	return size <= smallFile || float64(size)/checksumRate <= took.Seconds()
}
