package jobwire

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// MissingResults counts the objects that the last run has selected too, and that have no result.
// end is the progress with which a reader's stream for that selection has ended.
func MissingResults(selection wire.JobSelection, status wire.Job, end wire.JobProgress) (left, failed int64) {
	left, failed = status.Left, status.Failed
	if !coversLastRun(selection, status) {
		// The reader counts its own selection, but takes failed objects for left ones.
		left, failed = min(left, max(end.Left-failed, 0)), 0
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
