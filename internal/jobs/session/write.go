package session

import (
	"bufio"
	"slices"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/forms"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

// outgoing is something for the worker. One of its fields is set.
type outgoing struct {
	items   []*lease
	message *jobwire.Message
	// isProgress stands for the progress at the time of writing.
	isProgress bool
}

// write sends the worker all that is queued for it.
func (se *session) write() {
	w := bufio.NewWriterSize(se.Conn, 64<<10)
	var told *wire.JobProgress

	for {
		select {
		case <-se.out.Ready():
		case <-se.ctx.Done():
			return
		}

		queued, isLast := se.out.Take()
		var items []*lease
		for i, next := range queued {
			// Items that follow each other share a statement, and reach the worker as one batch.
			items = append(items, next.items...)
			if i+1 < len(queued) && queued[i+1].items != nil && next.items != nil {
				continue
			}
			se.writeItems(w, items)
			items = nil

			if next.isProgress {
				told = se.writeProgress(w, told)
			} else if next.message != nil {
				next.message.Error = se.Advice.AddressError(next.message.Error)
				jobwire.Write(w, next.message)
			}
		}

		// w keeps the first error. The reader learns of a broken connection too, and ends the session.
		if w.Flush() != nil || isLast {
			se.out.Close()
			return
		}
	}
}

func (se *session) writeProgress(w *bufio.Writer, told *wire.JobProgress) *wire.JobProgress {
	se.mu.Lock()
	progress := se.progress
	se.isProgressQueued = false
	se.mu.Unlock()

	if progress.Paused != "" {
		progress.Paused = se.Advice.Address(progress.Paused)
	}
	if told == nil || *told != progress {
		jobwire.Write(w, &jobwire.Message{Op: jobwire.OpProgress, Progress: &progress})
	}
	return &progress
}

func (se *session) writeItems(w *bufio.Writer, items []*lease) {
	if len(items) == 0 {
		return
	}
	if slices.ContainsFunc(items, se.wouldMisread) {
		se.fail(wire.InField("rows", wire.Errorf(wire.CodeConflict,
			"an earlier step has split its rows with a generator, and this client is too old to read them: upgrade it")))
		return
	}

	items, parts := se.findParts(se.dropFinished(items))
	data := se.readInline(items)
	se.noteStates(items)
	items = se.readContents(items, data)

	for i, l := range items {
		t := &l.task
		bytes, isInline := data[t.Ref]
		if l.isInline && l.isDistant {
			bytes, isInline = se.awaitDistant(w, l)
		}
		if isInline && t.IsLinked {
			se.noteContent(l, objects.SumOf(bytes))
		}

		item := ItemOf(t)
		item.Inline, item.Parts = isInline, parts[l]
		item.Path = se.guardedPath(l)
		se.addSource(item, l)
		se.announceContent(item, l, bytes)
		jobwire.Write(w, &jobwire.Message{Op: jobwire.OpItem, ID: l.id, Item: item, Data: bytes, More: i+1 < len(items)})
	}
}

// wouldMisread reports whether the worker would take an earlier step's answers for a plain table.
func (se *session) wouldMisread(l *lease) bool {
	return l.task.ContentType == forms.Parts && se.hello.Rows && !se.hello.SplitRows
}

// ItemOf describes an object as a worker gets it.
func ItemOf(t *schedule.Task) *jobwire.Item {
	item := &jobwire.Item{
		Bucket: t.Bucket, Key: string(t.Key), Size: t.Size, Checksum: t.Sum.String(), ContentType: t.ContentType, User: t.User,
		Linked: t.IsLinked, Alone: t.Alone,
	}
	if t.Content != (objects.Sum{}) {
		item.Content = t.Content.String()
	}
	return item
}

// dropFinished returns the items for which no other coordinator's worker has stored a result.
func (se *session) dropFinished(items []*lease) []*lease {
	isFinished := se.job.Results.FindFinished(se.storing, tasksOf(items, func(l *lease) bool { return l.isShared }))

	return slices.DeleteFunc(items, func(l *lease) bool {
		if isFinished[l.task.Ref] {
			se.settle(l, notes.Note{Kind: notes.Drop})
		}
		return isFinished[l.task.Ref]
	})
}
