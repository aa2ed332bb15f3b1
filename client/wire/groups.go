package wire

import (
	"bytes"
	"encoding/json"
)

// HasGroups reports whether a mapping's metadata enables consumer groups with "groups":
// true.
func HasGroups(metadata json.RawMessage) bool {
	if !bytes.Contains(metadata, []byte(`"groups"`)) {
		return false // fast path: this runs for every source
	}
	var m struct {
		Groups bool `json:"groups"`
	}
	return json.Unmarshal(metadata, &m) == nil && m.Groups
}

// HistoryOf returns "history" from a mapping's metadata: the number of frames kept for
// groups that start later. For an invalid value it returns the default, 1, and an
// ErrInvalidArgument.
func HistoryOf(metadata json.RawMessage) (int, error) {
	m := struct {
		History int `json:"history"`
	}{History: 1}
	if json.Unmarshal(metadata, &m) != nil || m.History < 1 || m.History > MaxLast {
		return 1, InField("metadata.history", Errorf(CodeInvalidArgument, "give a number of frames from 1 to %d", MaxLast))
	}
	return m.History, nil
}

// CheckGroups returns an ErrConflict if the cluster evicts keys. Eviction would delete
// frames that are queued for consumer groups, without releasing their references.
func (c *Cluster) CheckGroups() error {
	if c.MaxMemoryPolicy == "" || c.MaxMemoryPolicy == "noeviction" {
		return nil
	}
	return Errorf(CodeConflict, "cluster %s evicts frames (%s), which consumer groups must not lose: framedb cluster update %s --max-memory-policy noeviction",
		c.Name, c.MaxMemoryPolicy, c.Name)
}

// GroupName names a consumer group: letters, digits and - _ . @, at most 100 characters. A
// consumer that names no group gets a private one, whose name starts with '~'.
type GroupName string

// MaxGroupName is the length of the longest group name.
const MaxGroupName = 100

// Validate returns an ErrInvalidArgument if the name is invalid. Names of private groups
// are invalid, so that no other consumer can join them.
func (n GroupName) Validate() error {
	return checkName("group name", string(n), MaxGroupName,
		func(s string) bool { return isAlphanumeric(s[0]) && consistsOf(s, isAlphanumeric, "-_.@") },
		"letters, digits and - _ . @, starting with a letter or digit")
}

// Anonymous reports whether the group ends with its only consumer.
func (n GroupName) Anonymous() bool { return n != "" && n[0] == '~' }

// GroupList is the response to GET /v1/groups.
type GroupList struct {
	Groups []Group `json:"groups"`
	// Records lists the named groups that the deployment has recorded, with or without
	// sources.
	Records []GroupRecord `json:"records,omitempty"`
	// Unread lists the sources that have consumer groups enabled and have written frames, but
	// that no group reads.
	Unread []UnreadSource `json:"unread,omitempty"`
	// Events holds the latest 100 events of each cluster, oldest first.
	Events []GroupEvent `json:"events,omitempty"`
	// Unreachable maps each cluster that could not be queried to the reason.
	Unreachable map[ClusterName]string `json:"unreachable,omitempty"`
}

// Group is a consumer group on one cluster.
type Group struct {
	Name     GroupName   `json:"group"`
	Cluster  ClusterName `json:"cluster"`
	NodeTag  NodeTag     `json:"node_tag"`
	KeepLast int         `json:"keep_last"`
	Spread   bool        `json:"spread,omitempty"`
	// Permanent is set if the group never ends; see [CreateGroup].
	Permanent bool `json:"permanent,omitempty"`
	// EndsIn is the time until a group without a consumer ends, in milliseconds.
	EndsIn    int64           `json:"ends_in_ms,omitempty"`
	Consumers []GroupConsumer `json:"consumers"`
	Sources   []GroupSource   `json:"sources"`
}

// GroupConsumer describes one consumer of a group.
type GroupConsumer struct {
	ID     string   `json:"id"`
	Node   NodeName `json:"node"` // node of the consumer's agent
	Client string   `json:"client,omitempty"`
	// PinnedBytes is the shared memory that the consumer's views occupy. It is reported as 0
	// while the consumer uses less than half of the limit for one program.
	PinnedBytes int64 `json:"pinned_bytes,omitempty"`
}

// GroupSource is a group's state for one source. The counters start when the group is
// created.
type GroupSource struct {
	Source SourceID `json:"source"`
	// Consumer is the ID of the consumer assigned to the source. It is empty if there is none,
	// or if the group spreads its frames.
	Consumer string `json:"consumer,omitempty"`
	// Remote is set if that consumer is on another node than the source's pixels.
	Remote bool `json:"remote,omitempty"`
	// Waiting counts the undelivered frames. LagMS is the age of the oldest.
	Waiting int64 `json:"waiting"`
	LagMS   int64 `json:"lag_ms"`
	// Pending counts the frames that were delivered but not yet acknowledged.
	Pending int64 `json:"pending"`
	// PendingMS is the time since the oldest pending frame was delivered. A high value
	// indicates a stuck consumer.
	PendingMS int64 `json:"pending_ms,omitempty"`
	// OldestPending is that frame.
	OldestPending *PendingFrame `json:"oldest_pending,omitempty"`
	// NewestMS is the age of the source's newest frame; 0 when it is not known.
	NewestMS     int64 `json:"newest_ms,omitempty"`
	Acknowledged int64 `json:"acknowledged"`
	Dropped      int64 `json:"dropped"`
	Failed       int64 `json:"failed"`
	Lost         int64 `json:"lost"`
	Redelivered  int64 `json:"redelivered"`
	WithoutSize  int64 `json:"without_size"`
	// Forwarded is the part of Acknowledged that a stage has handed on.
	Forwarded int64 `json:"forwarded,omitempty"`
	// Unreported counts the missed frames that the next delivery reports as dropped.
	Unreported int64 `json:"unreported,omitempty"`
	// Ended is set if the end of a run has followed the source's newest frame.
	Ended bool `json:"ended,omitempty"`
	// LastMinute is nil if the group has acknowledged no frame in that time.
	LastMinute *GroupTimes `json:"last_minute,omitempty"`
}

// PendingFrame is a frame that a consumer has not acknowledged yet.
type PendingFrame struct {
	Frame    string `json:"frame"`
	File     string `json:"file,omitempty"` // the field "file" of its meta
	Consumer string `json:"consumer"`       // as in GroupConsumer.ID
}

// GroupTimes describes the frames of one source that a group has acknowledged in the last minute.
// The agents report them every few seconds, and the times are accurate to 5 %.
type GroupTimes struct {
	FPS float64 `json:"fps"`
	// Dropped counts the missed frames that these frames have reported.
	Dropped int64 `json:"dropped,omitempty"`
	// MedianMS and P99MS are of the time from a frame's delivery to its acknowledgement.
	MedianMS float64 `json:"median_ms"`
	P99MS    float64 `json:"p99_ms"`
	// AgeMedianMS and AgeP99MS are of the time from its capture to its acknowledgement.
	AgeMedianMS float64 `json:"age_median_ms"`
	AgeP99MS    float64 `json:"age_p99_ms"`
}

// UnreadSource is a source that no group reads.
type UnreadSource struct {
	Source   SourceID    `json:"source"`
	Cluster  ClusterName `json:"cluster"`
	NodeTag  NodeTag     `json:"node_tag"`
	NewestMS int64       `json:"newest_ms"`       // the age of its newest frame
	Ended    bool        `json:"ended,omitempty"` // see GroupSource
}

// GroupEventKind is the type of a [GroupEvent].
type GroupEventKind string

// The kinds of events, with the fields that they set.
const (
	GroupEnded               GroupEventKind = "group_ended"               // Group
	FrameFailed              GroupEventKind = "frame_failed"              // Group, Frame, File, Reason
	ConsumerLeft             GroupEventKind = "consumer_left"             // Group, Node, Client, Frames
	AnnouncementsInterrupted GroupEventKind = "announcements_interrupted" // ForMS, Frames
)

// GroupEvent is something that happened to the consumer groups of a cluster.
type GroupEvent struct {
	AtMS    int64          `json:"at_ms"` // Unix time
	Kind    GroupEventKind `json:"kind"`
	Cluster ClusterName    `json:"cluster"`
	Group   GroupName      `json:"group,omitempty"`
	Frame   string         `json:"frame,omitempty"`
	Node    NodeName       `json:"node,omitempty"`
	Client  string         `json:"client,omitempty"`
	Frames  int            `json:"frames,omitempty"`
	ForMS   int64          `json:"for_ms,omitempty"`
	// File is the field "file" of the frame's meta. Reason is the last one with which the frame was returned.
	File   string `json:"file,omitempty"`
	Reason string `json:"reason,omitempty"`
}
