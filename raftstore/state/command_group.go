package state

import "github.com/framedb/framedb/client/wire"

// The commands of this file make data format 2. Propose them only if every registered agent
// knows them. Their field Forward is of data format 4, and the proposer checks the group's name for it.

// CreateGroup records a permanent group, or makes a group of consumers permanent. The
// proposer validates the fields and sets the default of KeepLast.
//
// Result: wire.GroupRecord. Errors: ErrAlreadyExists (it is permanent already).
type CreateGroup struct{ wire.CreateGroup }

// UpdateGroup applies the non-nil fields to a permanent group. The proposer validates them.
//
// Result: wire.GroupRecord. Errors: ErrNotFound (no permanent group has the name).
type UpdateGroup struct {
	Name wire.GroupName `json:"group"`
	wire.UpdateGroup
}

// RemoveGroup deletes a group's record with its handovers. ModifyIndex is the value that
// the proposer saw; 0 skips that check.
//
// Result: wire.RemovedGroup without Frames. Errors: ErrNotFound, ErrConflict (the record
// has changed).
type RemoveGroup struct {
	Name        wire.GroupName `json:"group"`
	ModifyIndex uint64         `json:"modify_index,omitempty"`
}

// JoinGroup records what a consumer asks for, and creates the group's record if necessary.
// Patterns that the group has stay as they are. The command always sets ModifyIndex.
//
// Result: none. Errors: ErrTooLarge (the group would have more than 10,000 patterns),
// ErrConflict (the group differs in Forward).
type JoinGroup struct {
	Name    wire.GroupName `json:"group"`
	Sources []string       `json:"sources"`
	// NodeTag, Near and Last go into each new Pattern.
	NodeTag wire.NodeTag   `json:"node_tag,omitempty"`
	Near    []wire.NodeTag `json:"near,omitempty"`
	Last    int            `json:"last,omitempty"`
	// KeepLast and Spread are the settings of a new record. If Redis has Accepted them, they
	// also replace those of a group that is not permanent.
	KeepLast int  `json:"keep_last"`
	Spread   bool `json:"spread,omitempty"`
	Accepted bool `json:"accepted,omitempty"`
	Forward  bool `json:"forward,omitempty"`

	// The remaining fields are of data format 5.

	// Replace gives its settings to a group that is not permanent. It can begin a stage, but not end one.
	Replace bool `json:"replace,omitempty"`
	// GiveUp lists sources that the group stops reading, unless a permanent pattern selects them.
	GiveUp []wire.SourceID `json:"give_up,omitempty"`
}

// ReportGroups stores what a cluster's owner did in Redis. Groups and handovers that are
// unknown are ignored, so the command may be repeated. Result: none.
type ReportGroups struct {
	Cluster wire.ClusterName `json:"cluster"`
	Reports []GroupReport    `json:"reports"`
}

// GroupReport is one entry of ReportGroups.
type GroupReport struct {
	Kind   GroupReportKind `json:"kind"`
	Group  wire.GroupName  `json:"group"`
	Source wire.SourceID   `json:"source_id,omitempty"`
	// The remaining fields are as in Handover.
	Index         uint64 `json:"index,omitempty"`
	Dropped       int64  `json:"dropped,omitempty"`
	Restarted     bool   `json:"restarted,omitempty"`
	DroppedBefore int64  `json:"dropped_before,omitempty"`
}

// GroupReportKind says what a GroupReport reports.
type GroupReportKind string

const (
	// GroupStarted and GroupEnded add the cluster to Group.Clusters and remove it.
	GroupStarted GroupReportKind = "started"
	GroupEnded   GroupReportKind = "ended"
	// SourceAbandoned says that no consumer asked for Source in time. It removes the
	// patterns that match Source and are not permanent, and a record that has no others.
	SourceAbandoned GroupReportKind = "abandoned"
	// SourceRetired ends the handover of Source that began at Index. It leaves a report if
	// Dropped or Restarted is set. Without an Index it only leaves the report, since data format 4.
	SourceRetired GroupReportKind = "retired"
	// ReportPassed deletes the report about Source that was made at Index.
	ReportPassed GroupReportKind = "passed"
)

func (CreateGroup) Type() CommandType  { return "group.create" }
func (UpdateGroup) Type() CommandType  { return "group.update" }
func (RemoveGroup) Type() CommandType  { return "group.remove" }
func (JoinGroup) Type() CommandType    { return "group.join" }
func (ReportGroups) Type() CommandType { return "group.report" }
