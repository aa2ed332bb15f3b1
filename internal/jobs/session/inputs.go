package session

import (
	"errors"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/jobs/schedule"
)

// readInline reads the small objects that are near. It leaves out those that have changed or cannot be read: the
// worker asks for them itself, and so learns why.
func (se *session) readInline(items []*lease) map[schedule.Ref][]byte {
	return se.job.Inputs.ReadSmall(se.storing, tasksOf(items, func(l *lease) bool { return l.isInline && !l.isDistant }))
}

// judgeLinked decides what it means that a worker has no result for a linked file. The function reads
// the user's own file, so any of its errors may come from a change of that, or from its mount.
func (se *session) judgeLinked(file *schedule.Task, n notes.Note) notes.Note {
	err := se.job.Inputs.Confirm(se.storing, file, true)

	switch wire.CodeOf(err) {
	case wire.CodePrecondition:
		return notes.Note{Kind: notes.Drop, HasChanged: true}
	case wire.CodeForbidden:
		return notes.Note{Kind: notes.Fail, IsForbidden: true, Cause: schedule.Cause{Message: wire.AsError(err).Message, IsFinal: true}}
	case wire.CodeCorrupt: // its origin may recover, so it gets its further attempts
		return notes.Note{Kind: notes.Fail, Cause: schedule.Cause{Message: notes.Clip(wire.AsError(err).Message, notes.MaxMessage)}}
	}

	if err != nil {
		return notes.Note{Kind: notes.Drop, Reason: wire.AsError(err).Message}
	}
	n.HasChanged = n.Kind == notes.Drop && n.Reason == ""
	return n
}

// confirmInput compares the stamp of a linked file again, because an open file does not keep its version.
func (se *session) confirmInput(l *lease) error {
	file := se.linkedFileOf(l)
	if file == nil {
		return nil
	}
	return aboutInput(se.job.Inputs.Confirm(se.storing, file, false))
}

// aboutInput gives an error the field fieldInput.
func aboutInput(err error) error {
	if known, hasCode := errors.AsType[*wire.Error](err); hasCode {
		return &wire.Error{Code: known.Code, Message: known.Message, Field: fieldInput}
	}
	return err
}

// fieldInput marks an error that concerns the linked file of a result, and not its bucket.
const fieldInput = "input"

// isFaultOfInput reports whether confirmInput has failed for that file alone.
func isFaultOfInput(err error) bool {
	return (errors.Is(err, wire.ErrCorrupt) || errors.Is(err, wire.ErrForbidden)) && wire.AsError(err).Field == fieldInput
}

// withConfirmedInputs is like confirmInput. It returns the results that have passed.
func (se *session) withConfirmedInputs(id wire.FrameDBID, results []wholeResult) []wholeResult {
	var files []*schedule.Task
	for _, r := range results {
		if file := se.linkedFileOf(r.lease); file != nil {
			files = append(files, file)
		}
	}
	if files == nil {
		return results
	}

	isConfirmed := se.job.Inputs.ConfirmAll(se.storing, id, files)
	return slices.DeleteFunc(slices.Clone(results), func(r wholeResult) bool {
		file := se.linkedFileOf(r.lease)
		return file != nil && !isConfirmed[file.Key]
	})
}
