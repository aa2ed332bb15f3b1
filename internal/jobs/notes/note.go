// Package notes is the protocol between a worker's session and the coordinator of its job, which may run on
// two agents of different versions. See ../DESIGN.md.
package notes

import (
	"encoding/json"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/caller"
	"github.com/framedb/framedb/internal/persistent/keysource"
)

// Kind is the kind of a note. Each side ignores kinds that it does not know.
type Kind string

// The first note of a connection. All have Job.
const (
	Join    Kind = "join"    // Join; the connection then lasts as long as the worker
	Inspect Kind = "inspect" // Scope, Selection; one note with Activity answers
	Refresh Kind = "refresh" // as Inspect, after the stored failures have changed
	// Fence has the Version that the job has got. The answer comes when no other version is stored any more.
	Fence Kind = "fence"
)

// What a worker's agent reports. Each calls the method of schedule.Scheduler that has its name.
const (
	Start   Kind = "start"   // Refs; with More it calls StartMore
	Answer  Kind = "answer"  // Ref
	Stored  Kind = "stored"  // Ref
	Saved   Kind = "saved"   // Ref
	Count   Kind = "count"   // Ref, Parts, Computed
	Wait    Kind = "wait"    // Ref
	Fail    Kind = "fail"    // Ref, Cause
	Return  Kind = "return"  // Ref
	Drop    Kind = "drop"    // Ref; Reason if the worker cannot use its bucket
	TimeOut Kind = "timeout" // Cause
	Resume  Kind = "resume"
	Crash   Kind = "crash"
	Leave   Kind = "leave" // End answers, with the last counts
	Pause   Kind = "pause" // Reason, which is empty once results are stored again
	Pace    Kind = "pace"  // Ahead
)

// What a coordinator sends.
const (
	Assign   Kind = "assign"   // Tasks, IsShared
	Recall   Kind = "recall"   // Ref
	Revoke   Kind = "revoke"   // Ref
	Progress Kind = "progress" // Progress
	End      Kind = "end"      // Progress; Reason, Ref and Cause if the worker is broken
	Error    Kind = "error"    // Error; Progress if the run has finished all that it could
	Activity Kind = "activity" // Activity
)

// Ping is sent by both sides.
const Ping Kind = "ping"

// MaxAhead bounds Note.Ahead.
const MaxAhead = 1024

// Note is a message between a worker's agent and the job's coordinator, as a line of JSON.
type Note struct {
	Kind  Kind            `json:"kind"`
	Job   JobID           `json:"job,omitzero"`
	Scope keysource.Scope `json:"scope,omitzero"`
	Join  *JoinRequest    `json:"join,omitempty"`

	// Selection is the one for which counts are wanted.
	Selection *wire.JobSelection `json:"selection,omitempty"`
	Version   string             `json:"version,omitempty"`

	Ref   schedule.Ref    `json:"ref,omitzero"`
	Refs  []schedule.Ref  `json:"refs,omitempty"`
	Tasks []schedule.Task `json:"tasks,omitempty"`
	// More adds the Refs to those that have started.
	More bool `json:"more,omitempty"`
	// IsShared says that another coordinator may have finished the Tasks since they were listed.
	IsShared bool           `json:"is_shared,omitempty"`
	Cause    schedule.Cause `json:"cause,omitzero"`
	Reason   string         `json:"reason,omitempty"`
	// HasChanged says that a dropped task is a linked file whose stamp is no longer the listed one.
	HasChanged bool `json:"has_changed,omitempty"`
	// IsRewritten, with HasChanged, says that the file has got other bytes during its call, and must get no further one.
	IsRewritten bool `json:"is_rewritten,omitempty"`
	// IsForbidden says with Fail that the origin refuses the linked file.
	IsForbidden bool `json:"is_forbidden,omitempty"`
	// Ahead is how many tasks a quick worker should hold, or 0 for any other.
	Ahead int `json:"ahead,omitempty"`
	// Parts and Computed come from a worker's jobwire.Count.
	Parts    schedule.Parts `json:"parts,omitzero"`
	Computed int64          `json:"computed,omitempty"`

	Progress wire.JobProgress `json:"progress,omitzero"`
	Activity *JobActivity     `json:"activity,omitempty"`
	Error    *wire.Error      `json:"error,omitempty"`
}

// JoinRequest describes a worker.
type JoinRequest struct {
	// Definition is what the worker asks for. Only the coordinator reads it.
	Definition json.RawMessage `json:"definition"`
	Node       wire.NodeName   `json:"node"`
	Process    string          `json:"process,omitempty"`
	Batch      int             `json:"batch"`
	Follow     bool            `json:"follow,omitempty"`
	// MaxOutageMS is that of the worker's hello.
	MaxOutageMS int64 `json:"max_outage_ms,omitempty"`
	// Caller is set only on a personal agent.
	Caller caller.ID `json:"caller,omitempty"`

	// Resumed is true if the worker has had a coordinator before. It brings what that one knew.
	Resumed bool            `json:"resumed,omitempty"`
	Proven  bool            `json:"proven,omitempty"`
	Holding []schedule.Task `json:"holding,omitempty"`
}

// JobActivity is what only the coordinators of a job know.
type JobActivity struct {
	// Job has the workers, the objects in work, and the reason for a pause.
	Job wire.Job `json:"job"`
	// HasCounts is true if Job also has the counts for the scope that asks, and for this version.
	HasCounts bool `json:"has_counts,omitempty"`
}

// JobID names a job.
type JobID struct {
	// Bucket is a bucket or a set of buckets.
	Bucket wire.FrameDBID `json:"bucket"`
	Name   wire.JobName   `json:"name"`
}

// String returns the job as the commands take it.
func (id JobID) String() string { return string(id.Bucket) + " " + string(id.Name) }
