package jobs

import (
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/schedule"
)

// noteKind is the kind of a note. Each side ignores kinds that it does not know.
type noteKind string

// The first note of a link. All have Job.
const (
	noteJoin    noteKind = "join"    // Join; the link then lasts as long as the worker
	noteInspect noteKind = "inspect" // Scope, Selection; one note with Activity answers
	noteRefresh noteKind = "refresh" // as noteInspect, after the stored failures have changed
	// noteFence has the Version that the job has got. The answer comes when no other version is stored any more.
	noteFence noteKind = "fence"
)

// What a worker's agent reports. Each calls the method of schedule.Scheduler that has its name.
const (
	noteStart   noteKind = "start"   // Refs
	noteAnswer  noteKind = "answer"  // Ref
	noteStored  noteKind = "stored"  // Ref
	noteWait    noteKind = "wait"    // Ref
	noteFail    noteKind = "fail"    // Ref, Cause
	noteReturn  noteKind = "return"  // Ref
	noteDrop    noteKind = "drop"    // Ref; Reason if the worker cannot use its bucket
	noteTimeOut noteKind = "timeout" // Cause
	noteResume  noteKind = "resume"
	noteCrash   noteKind = "crash"
	noteLeave   noteKind = "leave" // noteEnd answers, with the last counts
	notePause   noteKind = "pause" // Reason, which is empty once results are stored again
	notePace    noteKind = "pace"  // Ahead
)

// What a coordinator sends.
const (
	noteAssign   noteKind = "assign"   // Tasks, IsShared
	noteRecall   noteKind = "recall"   // Ref
	noteRevoke   noteKind = "revoke"   // Ref
	noteProgress noteKind = "progress" // Progress
	noteEnd      noteKind = "end"      // Progress; Reason, Ref and Cause if the worker is broken
	noteError    noteKind = "error"    // Error
	noteActivity noteKind = "activity" // Activity
)

// notePing is sent by both sides.
const notePing noteKind = "ping"

// note is a message between a worker's agent and the job's coordinator, as a line of JSON.
type note struct {
	Kind  noteKind     `json:"kind"`
	Job   ID           `json:"job,omitzero"`
	Scope Scope        `json:"scope,omitzero"`
	Join  *joinRequest `json:"join,omitempty"`

	// Selection is the one for which counts are wanted. An older agent sends none.
	Selection *wire.JobSelection `json:"selection,omitempty"`
	Version   string             `json:"version,omitempty"`

	Ref   schedule.Ref    `json:"ref,omitzero"`
	Refs  []schedule.Ref  `json:"refs,omitempty"`
	Tasks []schedule.Task `json:"tasks,omitempty"`
	// IsShared says that another coordinator may have finished the Tasks since they were listed.
	IsShared bool           `json:"is_shared,omitempty"`
	Cause    schedule.Cause `json:"cause,omitzero"`
	Reason   string         `json:"reason,omitempty"`
	// HasChanged says that a dropped task is a linked file whose stamp is no longer the listed one.
	HasChanged bool `json:"has_changed,omitempty"`
	// Ahead is how many tasks a quick worker should hold, or 0 for any other.
	Ahead int `json:"ahead,omitempty"`

	Progress wire.JobProgress `json:"progress,omitzero"`
	Activity *activity        `json:"activity,omitempty"`
	Error    *wire.Error      `json:"error,omitempty"`
}

// joinRequest describes a worker.
type joinRequest struct {
	Definition definition    `json:"definition"`
	Node       wire.NodeName `json:"node"`
	Process    string        `json:"process,omitempty"`
	Batch      int           `json:"batch"`
	Follow     bool          `json:"follow,omitempty"`

	// Resumed is true if the worker has had a coordinator before. It brings what that one knew.
	Resumed bool            `json:"resumed,omitempty"`
	Proven  bool            `json:"proven,omitempty"`
	Holding []schedule.Task `json:"holding,omitempty"`
}
