package session

import (
	"bufio"
	"context"
	"io"
	"net"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/lib/personal"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// Config is all that a session has of its agent.
type Config struct {
	Conn net.Conn
	In   *bufio.Reader // reads Conn
	Node wire.NodeName
	// Advice is for the errors and pauses that the worker shows.
	Advice personal.Advice
	// Open returns the job that a worker asks for. The worker gets its error.
	Open func(*jobwire.Hello) (Job, error)
	// Crashed is called by a goroutine that has recovered from a panic. The session then ends.
	Crashed func(reason any)
}

// Job is a job as one worker uses it. The methods of its parts may block, and are called concurrently.
type Job struct {
	Control
	Inputs  Inputs
	Results Results
	Parts   Parts // nil unless the worker may save parts
	// PathOf returns the path of an input. It is nil unless this is the first step on a directory.
	PathOf func(objects.Key) string
}

// Control is how a session takes part in its job.
type Control interface {
	// Dial connects to the job's coordinator. hasMoved reports whether another agent should coordinate by now.
	Dial(ctx context.Context) (conn *notes.Conn, hasMoved func() bool, err error)
	// CompareFunction returns an OpChanged if the job keeps answers of another function, and otherwise nil.
	CompareFunction(ctx context.Context) *jobwire.Message
	// JoinNote returns the first note of a connection, with the job's definition. It does not block.
	JoinNote(notes.JoinRequest) notes.Note
	// Allows reports whether the worker's token allows an object. It does not block.
	Allows(schedule.Ref) bool
	// IsSuperseded reads from a bucket whether the job is no longer what the worker has asked for.
	IsSuperseded(ctx context.Context, bucket wire.FrameDBID) (bool, error)
	// FirstFailures returns what it can read of the job's final failures.
	FirstFailures(ctx context.Context, limit int) []wire.JobFailure
	// NoteStop keeps why the worker was stopped as broken, for the job's status.
	NoteStop(ctx context.Context, reason string, last wire.JobFailure)
	// Count counts an attempt. It does not block.
	Count(Attempt)
}

// Attempt is how an attempt has ended. Its values are those of a metric's label.
type Attempt string

// The ends of an attempt.
const (
	AttemptDone     Attempt = "done"
	AttemptFailed   Attempt = "failed"
	AttemptTimedOut Attempt = "timed_out"
)

// Inputs reads the objects of tasks, each in the version that its task names.
type Inputs interface {
	// ReadSmall leaves out the objects that have changed or cannot be read.
	ReadSmall(ctx context.Context, tasks []*schedule.Task) map[schedule.Ref][]byte
	// IsDistant reports whether reading an object takes a request over the network. It does not block.
	IsDistant(t *schedule.Task) bool
	// ReadDistant reads a small, distant object. Its error is an ErrUnavailable if others would fail too.
	ReadDistant(ctx context.Context, t *schedule.Task) ([]byte, error)
	// Hold lets the worker read a distant object without further questions to its origin, until release is
	// called. With isPrefetched, its read shares the fetch of Prefetch. Neither function blocks.
	Hold(t *schedule.Task, isPrefetched bool) (release func())
	// Room returns how many bytes of distant objects the cache has for this worker. It does not block.
	Room() int64
	// Prefetch makes an object ready as a file.
	Prefetch(ctx context.Context, t *schedule.Task)
	// HasChanged reports whether the listing is known to show another version by now, or none.
	HasChanged(ctx context.Context, t *schedule.Task) bool
	// Confirm asks the origin of a linked file for its stamp. With mustOpen, the file must also be readable.
	//
	// Errors: those of links.Service.Confirm.
	Confirm(ctx context.Context, t *schedule.Task, mustOpen bool) error
	// ConfirmAll returns those linked files of a bucket that still have their stamps.
	ConfirmAll(ctx context.Context, bucket wire.FrameDBID, tasks []*schedule.Task) map[objects.Key]bool
	// State returns what tells a linked file from others with its stamp. It has the errors of Confirm.
	State(ctx context.Context, t *schedule.Task) (bodies.FileState, error)
	// Sketch is like links.Service.Sketch. It takes the file in any version.
	Sketch(ctx context.Context, t *schedule.Task) (objects.Info, objects.Sum, error)
	// PassedContent is like cache.Service.PassedContent.
	PassedContent(ctx context.Context, t *schedule.Task) objects.Sum
	// Checksum reads a linked file, and also returns its state afterwards. It has the errors of Confirm.
	Checksum(ctx context.Context, t *schedule.Task) (objects.Sum, bodies.FileState, error)
}

// Results stores results. Each replaces only the one that its task names.
type Results interface {
	// Store stores a result whose size is given, or -1. It calls check just before the commit, and
	// stores nothing if that fails.
	//
	// Errors: ErrPrecondition if there is a newer result; check's; those of the bucket.
	Store(ctx context.Context, t *schedule.Task, contentType string, result io.Reader, size int64, check func() error) error
	// StoreAll stores small results of this total size in one transaction, or none of them. It calls choose
	// for them once there is room.
	StoreAll(ctx context.Context, bucket wire.FrameDBID, size int64, choose func() []SmallResult) error
	// FindFinished returns the tasks that have got a result since they were listed, as far as it can tell.
	FindFinished(ctx context.Context, tasks []*schedule.Task) map[schedule.Ref]bool
	// CheckFits returns an ErrTooLarge for a result that even the empty bucket has no room for.
	CheckFits(bucket wire.FrameDBID, size int64) error
	// WatchSilence calls suspect if a bucket should have answered before stop is called.
	WatchSilence(bucket wire.FrameDBID, suspect func(reason string)) (stop func())
	// Spool returns a file for a result that cannot be stored at once.
	Spool() (Spool, error)
}

// SmallResult is a result that shares its commit with others.
type SmallResult struct {
	Task        *schedule.Task
	ContentType string
	Data        []byte
	// Saved has answers for Parts.Save, or is empty.
	Saved []byte
}

// Spool is a temporary file, which Close removes.
type Spool interface {
	io.ReaderAt
	io.WriteCloser
	// HasRoom reports whether the file may grow to this size.
	HasRoom(size int64) bool
}
