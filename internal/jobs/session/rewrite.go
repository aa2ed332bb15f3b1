package session

import (
	"context"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

// A file that changes under its call is usually processed again. But a function that writes to its input would
// then damage it further with each call. So a job on a directory fails such a file, unless it follows its folder.

// original is what is known of a file before its call. It is guarded by session.mu.
type original struct {
	// sketch is that of Inputs.Sketch, from when the worker got the item. It is zero if the file had changed by then.
	sketch objects.Sum
	// seen comes with the item's first start. An older worker sends none.
	seen *jobwire.SeenFile
}

// guardedPath returns the path of a file that its call must not change, or "".
func (se *session) guardedPath(l *lease) string {
	if se.job.PathOf == nil || se.hello.Follow {
		return ""
	}
	return se.job.PathOf(l.task.Key)
}

// sketchOriginal is for a file whose bytes do not go with its item.
func (se *session) sketchOriginal(ctx context.Context, l *lease) {
	if se.guardedPath(l) == "" {
		return
	}
	now, sketch, err := se.job.Inputs.Sketch(ctx, &l.task)
	if err != nil || now.Sum != l.task.Sum {
		return
	}

	se.mu.Lock()
	defer se.mu.Unlock()
	l.basis.original.sketch = sketch
}

func (se *session) noteSeen(files []jobwire.SeenFile) {
	se.mu.Lock()
	defer se.mu.Unlock()

	for _, seen := range files {
		if l := se.leases[seen.ID]; l != nil && l.basis.original.seen == nil {
			l.basis.original.seen = &seen
		}
	}
}

// withRewrite completes the note for a file that has changed.
func (se *session) withRewrite(l *lease, n notes.Note) notes.Note {
	if !n.HasChanged || se.guardedPath(l) == "" {
		return n
	}

	se.mu.Lock()
	b := l.basis
	se.mu.Unlock()

	now, sketch, err := se.job.Inputs.Sketch(se.storing, &l.task)
	n.IsRewritten = err == nil && !b.started.IsZero() && b.original.differs(l.task.Size, now, sketch)
	return n
}

// differs reports whether a file has got other bytes since its call began.
func (o original) differs(listedSize int64, now objects.Info, sketch objects.Sum) bool {
	switch {
	case o.seen != nil && o.seen.Size != now.Size:
		return true
	case o.seen != nil && o.seen.ModifiedMS == now.Modified.UnixMilli():
		return false
	}
	return o.sketch != (objects.Sum{}) && (o.sketch != sketch || listedSize != now.Size)
}
