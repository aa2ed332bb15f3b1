package session

import (
	"errors"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

// A worker with a checkpoint directory finds answers by the true checksum of a file. So it gets that checksum before
// the call, and is told when its answer has been stored for exactly those bytes.

// maxAnswer bounds jobwire.Message.Answer.
const maxAnswer = 200

// readContents reads the linked files whose bytes will not go with their items, after noteStates. It returns the
// items without those whose files are away or have changed, because their calls may be unnecessary.
func (se *session) readContents(items []*lease, inline map[schedule.Ref][]byte) (kept []*lease) {
	if !se.hello.CheckpointDir {
		return items
	}

	var group errgroup.Group
	group.SetLimit(parallelStates)

	errs := make([]error, len(items))
	for i, l := range items {
		_, isRead := inline[l.task.Ref]
		isOnItsWay := l.isInline && l.isDistant
		if l.task.IsLinked && !isRead && !isOnItsWay {
			group.Go(func() error {
				_, errs[i] = se.readContent(l)
				return nil
			})
		}
	}
	group.Wait()

	for i, l := range items {
		switch {
		case errors.Is(errs[i], wire.ErrPrecondition), errors.Is(errs[i], wire.ErrNotFound):
			se.settle(l, notes.Note{Kind: notes.Drop, HasChanged: true})
		case errors.Is(errs[i], wire.ErrUnavailable):
			se.settle(l, notes.Note{Kind: notes.Drop, Reason: "a linked file cannot be read: " + wire.AsError(errs[i]).Message})
		default:
			kept = append(kept, l)
		}
	}
	return kept
}

// readContent reads a file at most once.
func (se *session) readContent(l *lease) (objects.Sum, error) {
	se.mu.Lock()
	b := l.basis
	se.mu.Unlock()
	if b.announced != (objects.Sum{}) {
		return b.announced, nil
	}

	content, _, err := se.job.Inputs.Checksum(se.reading, &l.task)
	if err != nil {
		return objects.Sum{}, err
	}

	se.mu.Lock()
	defer se.mu.Unlock()
	l.basis.announced = content
	return content, nil
}

// announceContent gives an item its true checksum. If its file cannot be read, the call meets that fault too.
func (se *session) announceContent(item *jobwire.Item, l *lease, inline []byte) {
	if !se.hello.CheckpointDir || !l.task.IsLinked {
		return
	}

	item.Content = ""
	if item.Inline {
		content := objects.SumOf(inline)
		se.noteContent(l, content)
		item.Content = content.String()
	} else if content, err := se.readContent(l); err == nil {
		item.Content = content.String()
	}
}

// confirmAnnounced returns the announced checksum if the file still has it. An ETag follows the bytes, so
// confirmInput suffices for a file in S3.
func (se *session) confirmAnnounced(t *schedule.Task, b basis) (objects.Sum, error) {
	if !t.InDirectory {
		return b.announced, nil
	}

	content := b.announced
	after, err := se.job.Inputs.State(se.storing, t)
	if err == nil && after != b.before {
		present := *t
		present.Changed = after.Changed // so that no copy of the listed file is read
		content, _, err = se.job.Inputs.Checksum(se.storing, &present)
	}

	switch {
	case err != nil:
		return objects.Sum{}, aboutInput(err)
	case content != b.announced:
		return objects.Sum{}, errSwapped
	}
	return content, nil
}

func checkAnswer(m *jobwire.Message) error {
	if len(m.Answer) > maxAnswer {
		return wire.InField("answer", wire.Errorf(wire.CodeInvalidArgument, "it is too long: give up to %d bytes", maxAnswer))
	}
	return nil
}

// noteAnswer follows each message of a result.
func (se *session) noteAnswer(m *jobwire.Message) error {
	if err := checkAnswer(m); err != nil || m.Answer == "" {
		return err
	}

	se.mu.Lock()
	defer se.mu.Unlock()

	if l := se.leases[m.ID]; l != nil && !l.isComplete {
		l.basis.answer = m.Answer
	}
	return nil
}

// confirmAnswerLocked follows a result that has been stored with its label.
func (se *session) confirmAnswerLocked(l *lease) {
	if t := l.basis.task; t != nil && t.Answer != "" {
		se.sendStored(l, t.Answer)
	}
}

func (se *session) sendStored(l *lease, label string) {
	item := &jobwire.Item{Bucket: l.task.Bucket, Key: string(l.task.Key)}
	se.out.Push(outgoing{message: &jobwire.Message{Op: jobwire.OpStored, ID: l.id, Item: item, Answer: label}})
}

// confirmSave tells the worker if the file behind saved answers with a label is unchanged. It reports whether the
// bucket may keep them. That is also so for the frames of a file with another stamp; see trySave.
func (se *session) confirmSave(l *lease, label string) bool {
	if label == "" {
		return true
	}

	se.mu.Lock()
	b := l.basis
	se.mu.Unlock()

	err := se.confirmInput(l)
	if err != nil {
		return !se.hello.Rows
	}
	if b.announced != (objects.Sum{}) {
		_, err = se.confirmAnnounced(&l.task, b)
	}

	if err == nil {
		se.sendStored(l, label)
	}
	return err == nil
}
