package wire

import (
	"bytes"
	"encoding/json"
)

// HasGroups reports whether the metadata of a mapping says that consumer groups get
// the source's frames: "groups": true.
func HasGroups(metadata json.RawMessage) bool {
	if !bytes.Contains(metadata, []byte(`"groups"`)) {
		return false // most have none, and this is asked for each source
	}
	var m struct {
		Groups bool `json:"groups"`
	}
	return json.Unmarshal(metadata, &m) == nil && m.Groups
}

// HistoryOf returns "history" of a mapping's metadata: how many frames are kept for groups
// that start later. The default, 1, also comes with the ErrInvalidArgument of a bad value.
func HistoryOf(metadata json.RawMessage) (int, error) {
	m := struct {
		History int `json:"history"`
	}{History: 1}
	if json.Unmarshal(metadata, &m) != nil || m.History < 1 || m.History > MaxLast {
		return 1, InField("metadata.history", Errorf(CodeInvalidArgument, "give a number of frames from 1 to %d", MaxLast))
	}
	return m.History, nil
}

// CheckGroups returns an ErrConflict when consumer groups cannot use the cluster: what
// evicts frames would take them away from consumers that wait, and never count them down.
func (c *Cluster) CheckGroups() error {
	if c.MaxMemoryPolicy == "" || c.MaxMemoryPolicy == "noeviction" {
		return nil
	}
	return Errorf(CodeConflict, "cluster %s evicts frames (%s), which consumer groups must not lose: framedb cluster update %s --max-memory-policy noeviction",
		c.Name, c.MaxMemoryPolicy, c.Name)
}

// GroupName names a consumer group: letters, digits and - _ . @, at most 100
// characters. The group of a consumer that names none is its own; its name begins
// with '~'.
type GroupName string

// MaxGroupName is the length of the longest group name.
const MaxGroupName = 100

// Validate returns an ErrInvalidArgument that states the rule when the name
// breaks it. A group of one consumer has no valid name: nobody else may use it.
func (n GroupName) Validate() error {
	return checkName("group name", string(n), MaxGroupName,
		func(s string) bool { return isAlphanumeric(s[0]) && consists(s, isAlphanumeric, "-_.@") },
		"letters, digits and - _ . @, starting with a letter or digit")
}

// Anonymous reports whether the group ends with its only consumer.
func (n GroupName) Anonymous() bool { return n != "" && n[0] == '~' }

// GroupList is the answer of GET /v1/groups.
type GroupList struct {
	Groups []Group `json:"groups"`
	// Unread are sources that are mapped for groups and have written frames, but have no group.
	Unread []UnreadSource `json:"unread,omitempty"`
	// Events are the newest 100 of each cluster, the oldest first.
	Events []GroupEvent `json:"events,omitempty"`
	// Unreachable are clusters that could not be asked, with the reason.
	Unreachable map[ClusterName]string `json:"unreachable,omitempty"`
}

// Group is a consumer group on one cluster.
type Group struct {
	Name     GroupName   `json:"group"`
	Cluster  ClusterName `json:"cluster"`
	NodeTag  NodeTag     `json:"node_tag"`
	KeepLast int         `json:"keep_last"`
	Spread   bool        `json:"spread,omitempty"`
	// EndsIn is the time until a group without a consumer ends, in milliseconds.
	EndsIn    int64           `json:"ends_in_ms,omitempty"`
	Consumers []GroupConsumer `json:"consumers"`
	Sources   []GroupSource   `json:"sources"`
}

// GroupConsumer is a consumer as it tells of itself.
type GroupConsumer struct {
	ID     string   `json:"id"`
	Node   NodeName `json:"node"` // of its agent
	Client string   `json:"client,omitempty"`
	// PinnedBytes is the shared memory that the consumer's views occupy, when that is at
	// least half of what one program may occupy; else 0.
	PinnedBytes int64 `json:"pinned_bytes,omitempty"`
}

// GroupSource is what a group has of one source. The counters begin with the group.
type GroupSource struct {
	Source SourceID `json:"source"`
	// Consumer is the ID of the one that gets its frames; empty when there is none, or
	// when the group spreads them.
	Consumer string `json:"consumer,omitempty"`
	// Waiting frames are the group's lag; LagMS is the age of the oldest.
	Waiting int64 `json:"waiting"`
	LagMS   int64 `json:"lag_ms"`
	// Pending frames were given to a consumer and are not acknowledged.
	Pending int64 `json:"pending"`
	// PendingMS is the time since the oldest pending frame was delivered: long for a
	// consumer that hangs.
	PendingMS int64 `json:"pending_ms,omitempty"`
	// NewestMS is the age of the source's newest frame; 0 when it is not known.
	NewestMS     int64 `json:"newest_ms,omitempty"`
	Acknowledged int64 `json:"acknowledged"`
	Dropped      int64 `json:"dropped"`
	Failed       int64 `json:"failed"`
	Lost         int64 `json:"lost"`
	Redelivered  int64 `json:"redelivered"`
	WithoutSize  int64 `json:"without_size"`
}

// UnreadSource is a source that no group reads.
type UnreadSource struct {
	Source   SourceID    `json:"source"`
	Cluster  ClusterName `json:"cluster"`
	NodeTag  NodeTag     `json:"node_tag"`
	NewestMS int64       `json:"newest_ms"` // the age of its newest frame
}

// GroupEventKind says what a GroupEvent reports.
type GroupEventKind string

// The kinds of events, with the fields that they set.
const (
	GroupEnded               GroupEventKind = "group_ended"               // Group
	FrameFailed              GroupEventKind = "frame_failed"              // Group, Frame
	ConsumerLeft             GroupEventKind = "consumer_left"             // Group, Node, Client, Frames
	AnnouncementsInterrupted GroupEventKind = "announcements_interrupted" // ForMS, Frames
)

// GroupEvent is something that happened to the consumer groups of a cluster.
type GroupEvent struct {
	AtMS    int64          `json:"at_ms"` // since 1970
	Kind    GroupEventKind `json:"kind"`
	Cluster ClusterName    `json:"cluster"`
	Group   GroupName      `json:"group,omitempty"`
	Frame   string         `json:"frame,omitempty"`
	Node    NodeName       `json:"node,omitempty"`
	Client  string         `json:"client,omitempty"`
	Frames  int            `json:"frames,omitempty"`
	ForMS   int64          `json:"for_ms,omitempty"`
}
