package jobwire

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// MissingResults counts the objects that the last run has selected too, and that have no result. If the reader names
// other files of a directory than that run, all of the reader's files count.
// end is the progress with which a reader's stream for that selection has ended.
func MissingResults(selection wire.JobSelection, files string, status wire.Job, end wire.JobProgress) (left, failed int64) {
	// The reader counts its own selection, but takes failed objects for left ones.
	own := max(end.Left-status.Failed, 0)

	switch {
	case files != status.Files:
		left, failed = own, end.Left-own
	case coversLastRun(selection, status):
		left, failed = status.Left, status.Failed
	default:
		left = min(status.Left, own)
	}
	return left + status.EarlierLeft, failed + status.EarlierFailed
}

// coversLastRun reports whether a selection has all the objects that a job's status counts. Those are the last run's.
func coversLastRun(selection wire.JobSelection, status wire.Job) bool {
	hasAll := func(patterns, wanted []string) bool {
		return !slices.ContainsFunc(wanted, func(pattern string) bool { return !slices.Contains(patterns, pattern) })
	}

	hasKind := selection.Kind == "" || selection.Kind == status.Kind
	hasIncluded := len(selection.Include) == 0 || (len(status.Include) > 0 && hasAll(selection.Include, status.Include))
	return hasKind && hasIncluded && hasAll(status.Exclude, selection.Exclude)
}
