package wire

import (
	"regexp"
	"time"
)

// JobName names a job within a bucket. Its results lie below "results/NAME/".
type JobName string

// MaxJobName is the length of the longest JobName.
const MaxJobName = 63

var jobName = regexp.MustCompile(`^[A-Za-z0-9][-A-Za-z0-9_]*$`)

// Validate returns an ErrInvalidArgument that states the rule when the name breaks it.
func (n JobName) Validate() error {
	return checkName("job name", string(n), MaxJobName, jobName.MatchString,
		"letters, digits, '-' and '_', starting with a letter or digit, without dots or slashes")
}

// Job is the state of a job. Its work is the objects of its folder that have no result for their
// content and the job's version.
type Job struct {
	// Bucket is a bucket, or the name of a set of buckets.
	Bucket FrameDBID `json:"bucket"`
	Name   JobName   `json:"name"`
	// Folder is the prefix of the inputs' keys. It is empty or ends with a slash.
	Folder string `json:"folder"`
	// Directory is the path that Folder shows, for a job on a [Directory].
	Directory string `json:"directory,omitempty"`
	Version   string `json:"version"`
	// Files, Kind, Include and Exclude are those of the last run, unless the request names other files. The counts
	// cover the objects that they select.
	Files   string   `json:"files,omitempty"`
	Kind    FileKind `json:"kind,omitempty"`
	Include []string `json:"include,omitempty"`
	Exclude []string `json:"exclude,omitempty"`
	// SelectsFile answers a request that names a file of the Directory, or a linked one: it is true if that would be an input.
	SelectsFile bool `json:"selects_file,omitempty"`
	JobProgress
	// Stopped says why the last run has stopped a worker as broken, and how that worker's last call has failed.
	// It is empty while the job has workers, and when nothing is left.
	Stopped string `json:"stopped,omitempty"`
	// ReadLocally and ReadRemotely count the done objects whose worker ran on their node, or on
	// another one. Objects in a store count as neither.
	ReadLocally  int64 `json:"read_locally"`
	ReadRemotely int64 `json:"read_remotely"`
	// Workers is the number of connected workers.
	Workers int `json:"workers"`
	// InWork and Failures have the first objects of their kind. A list of jobs has neither.
	InWork   []JobWork    `json:"in_work,omitempty"`
	Failures []JobFailure `json:"failures,omitempty"`
	// Unreachable lists the buckets of a set whose objects are missing from the counts.
	Unreachable []FrameDBID `json:"unreachable,omitempty"`
}

// JobSelection chooses among the objects of a job's folder. The zero value chooses all.
type JobSelection struct {
	// Files, if not empty, limits a job on a [Directory] to the paths that match this pattern of a shell, such as
	// "**/*.jpg". No other file is scanned, or counted as left out. A backslash quotes a character.
	Files string `json:"files,omitempty"`
	// Kind, if not empty, selects the objects that have one of its extensions.
	Kind FileKind `json:"kind,omitempty"`
	// Include, if not empty, selects the objects whose names match one of these patterns, such as "*.txt".
	Include []string `json:"include,omitempty"`
	// Exclude leaves out the objects whose names match one of these patterns.
	Exclude []string `json:"exclude,omitempty"`

	// The other fields are for a job on recordings, which only Python's workers run.

	// Cameras, if not empty, selects the segments of the sources that match this pattern, such as "gate-*".
	Cameras string `json:"cameras,omitempty"`
	// From and To, if not zero, select the segments that have a part of this period.
	From time.Time `json:"from,omitzero"`
	To   time.Time `json:"to,omitzero"`
	// Fill leaves the segments to the live stage of the job's name where that has no gap.
	Fill bool `json:"fill,omitempty"`
}

// Jobs is the answer of GET /v1/jobs.
type Jobs struct {
	Jobs []Job `json:"jobs"`
	// Unreachable lists the buckets and sets whose jobs are missing.
	Unreachable []FrameDBID `json:"unreachable,omitempty"`
}

// JobProgress counts the objects of a job, over all its workers.
type JobProgress struct {
	Done   int64 `json:"done"`
	Left   int64 `json:"left"`
	Failed int64 `json:"failed"`
	// Parts counts the rows or frames of those objects. It is zero until a worker has counted some.
	Parts JobParts `json:"parts,omitzero"`
	// OtherCase counts the objects that Include leaves out only because of letter case, such as IMG.JPG.
	OtherCase int64 `json:"other_case,omitempty"`
	// LeftOut says what the folder has beside the job's objects, such as "200 .xml, 10 symbolic links".
	LeftOut string `json:"left_out,omitempty"`
	// Unmatched has a line for each pattern of Include and Exclude that matches no object, with its likely spelling.
	Unmatched string `json:"unmatched,omitempty"`
	// Drift has a line that names the linked files which have vanished during a run, and one for those which have
	// appeared. It is empty for a run that follows its folder.
	Drift string `json:"drift,omitempty"`
	// MissingInputs counts the results whose files are gone from their directory. Only a reader of results gets it.
	MissingInputs int64 `json:"missing_inputs,omitempty"`
	// ScanError says why a reader's scan of a directory has failed. Its results are those of the files as last seen.
	ScanError string `json:"scan_error,omitempty"`
	// Reused counts the linked files whose times have changed, and whose bytes this run has found to be the same.
	// Their results stay, without a call.
	Reused int64 `json:"reused,omitempty"`
	// EarlierLeft and EarlierFailed count the objects that have not reached a job on another job's results, because
	// an earlier step has no result for them. EarlierJob is the first such step.
	EarlierLeft   int64   `json:"earlier_left,omitempty"`
	EarlierFailed int64   `json:"earlier_failed,omitempty"`
	EarlierJob    JobName `json:"earlier_job,omitempty"`
	// Counting is true while not all objects have been counted.
	Counting bool `json:"counting,omitempty"`
	// Paused says what holds the job up, such as a full disk. No object is blamed for that.
	Paused string `json:"paused,omitempty"`
}

// JobParts counts the rows or the frames of a job.
type JobParts struct {
	// Unit is "rows" or "frames".
	Unit   string `json:"unit"`
	Done   int64  `json:"done"`
	Left   int64  `json:"left"`
	Failed int64  `json:"failed"`
	// Estimated is true if Left is an estimate, because not all objects have been read to their end.
	Estimated bool `json:"estimated,omitempty"`
	// PerSecond is how many the workers have finished lately, and LeftMS is how long the rest takes at that rate.
	PerSecond float64 `json:"per_second,omitempty"`
	LeftMS    int64   `json:"left_ms,omitempty"`
}

// JobWork is an object that a worker is processing.
type JobWork struct {
	Bucket FrameDBID `json:"bucket"`
	Key    string    `json:"key"`
	Node   NodeName  `json:"node"`
	// RunningMS is how long ago the worker began, in milliseconds.
	RunningMS int64 `json:"running_ms"`
}

// JobFailure says why an object has no result.
type JobFailure struct {
	Bucket    FrameDBID `json:"bucket"`
	Key       string    `json:"key"`
	Message   string    `json:"message"`
	Traceback string    `json:"traceback,omitempty"`
	// Node is where the last attempt ran.
	Node NodeName  `json:"node,omitempty"`
	Time time.Time `json:"time"`
	// Crashes counts the workers that died while they processed this object.
	Crashes int `json:"crashes,omitempty"`
}

// RetryJob is the body of POST /v1/jobs/{bucket}/{name}/retry.
type RetryJob struct {
	// Version makes the job go back to a version that it has had. Workers of any other then stop.
	Version string `json:"version,omitempty"`
}

// RedoJob is the body of POST /v1/jobs/{bucket}/{name}/redo.
type RedoJob struct {
	// Keys are those of the inputs whose results are deleted.
	Keys []string `json:"keys,omitempty"`
	// All deletes the results of all inputs. It excludes Keys.
	All bool `json:"all,omitempty"`
	// Answers names single rows of a job on rows. It excludes Keys and All.
	Answers []RedoAnswers `json:"answers,omitempty"`
}

// RedoAnswers names some answers for the rows of one input. Its other rows keep their answers.
type RedoAnswers struct {
	Bucket FrameDBID `json:"bucket"`
	Key    string    `json:"key"`
	// Hashes has the field "hash" of each answer.
	Hashes []string `json:"hashes"`
}

// ChangedJob says what a retry, a redo, a prune or a removal has changed.
type ChangedJob struct {
	// Results counts the deleted results.
	Results int64 `json:"results"`
	// Failures counts the failures that were deleted, or that will be tried again.
	Failures int64 `json:"failures"`
	// Kept counts the results of linked files that are gone. A missing mount may be the cause, so only a
	// prune with force deletes them.
	Kept int64 `json:"kept,omitempty"`
}
