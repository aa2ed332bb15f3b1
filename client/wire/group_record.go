package wire

import "path"

// maxKeepLast bounds the frames of a source that may wait for a group.
const maxKeepLast = 1_000_000

// GroupRecord describes a named consumer group as the deployment has recorded it.
type GroupRecord struct {
	Name GroupName `json:"group"`
	// Permanent is set for a group that was created with [CreateGroup]. Other groups are
	// recorded when a consumer joins, and end ten minutes after the last one has left.
	Permanent bool `json:"permanent"`
	// Sources are the names and patterns of a permanent group, or else those that the
	// group's consumers asked for.
	Sources  []string `json:"sources"`
	KeepLast int      `json:"keep_last"`
	Spread   bool     `json:"spread,omitempty"`
	NodeTag  NodeTag  `json:"node_tag,omitempty"`
	// Forward is set for a stage. Skipped has the reason for each matching source that it cannot read.
	Forward bool                `json:"forward,omitempty"`
	Skipped map[SourceID]string `json:"skipped,omitempty"`

	CreateIndex uint64 `json:"create_index"`
	ModifyIndex uint64 `json:"modify_index"`
}

// CreateGroup is the body of POST /v1/groups. It declares a permanent group, which
// collects frames with or without consumers. Its settings override those of its consumers.
// If consumers have created the group, it keeps the settings that are zero here.
type CreateGroup struct {
	Name GroupName `json:"group"`
	// Sources are names or patterns, as in [Consume]. They need not be mapped yet.
	Sources []string `json:"sources"`
	// KeepLast bounds the frames of a source that wait for the group. The default is 1.
	KeepLast int `json:"keep_last,omitempty"`
	// Spread lets several consumers have frames of one source at the same time.
	Spread bool `json:"spread,omitempty"`
	// NodeTag selects the copy of sources that are mapped on several node tags.
	NodeTag NodeTag `json:"node_tag,omitempty"`
	// Forward makes the group a stage; see [Stage]. Its consumers must set Consume.Forward.
	Forward bool `json:"forward,omitempty"`
}

// Validate returns an ErrInvalidArgument that names the first invalid field.
func (c *CreateGroup) Validate() error {
	if err := c.Name.Validate(); err != nil {
		return InField("group", err)
	}
	if err := checkPatterns(c.Sources); err != nil {
		return err
	}
	if err := c.Name.CheckStage(); err != nil && c.Forward {
		return err
	}
	keepLast := c.KeepLast
	if keepLast == 0 {
		keepLast = 1
	}
	return (&UpdateGroup{KeepLast: &keepLast, NodeTag: &c.NodeTag}).Validate()
}

// UpdateGroup is the body of PATCH /v1/groups/{name}. It changes the fields of a permanent
// group that are not nil.
type UpdateGroup struct {
	// Sources replaces the group's names and patterns.
	Sources  []string `json:"sources,omitzero"`
	KeepLast *int     `json:"keep_last,omitempty"`
	Spread   *bool    `json:"spread,omitempty"`
	// NodeTag may point to "", which lets the group read any copy.
	NodeTag *NodeTag `json:"node_tag,omitempty"`
	Forward *bool    `json:"forward,omitempty"`
}

// Validate returns an ErrInvalidArgument that names the first invalid field.
func (u *UpdateGroup) Validate() error {
	if u.Sources != nil {
		if err := checkPatterns(u.Sources); err != nil {
			return err
		}
	}
	if n := u.KeepLast; n != nil && (*n < 1 || *n > maxKeepLast) {
		return InField("keep_last", Errorf(CodeInvalidArgument, "%d is out of range: give 1 (always the newest frame) to %d", *n, maxKeepLast))
	}
	if u.NodeTag != nil && *u.NodeTag != "" {
		if err := u.NodeTag.Validate(); err != nil {
			return InField("node_tag", err)
		}
	}
	return nil
}

// RemovedGroup is the response to DELETE /v1/groups/{name}.
type RemovedGroup struct {
	Name GroupName `json:"group"`
	// Frames counts the frames that were still waiting for the group.
	Frames int64 `json:"frames"`
}

func checkPatterns(sources []string) error {
	if len(sources) == 0 || len(sources) > MaxConsumeSources {
		return InField("sources", Errorf(CodeInvalidArgument, "give 1 to %d sources or patterns, not %d", MaxConsumeSources, len(sources)))
	}
	for _, s := range sources {
		if err := checkPattern(s); err != nil {
			return InField("sources", err)
		}
	}
	return nil
}

// Matches reports whether the source has that name or matches that pattern.
func (id SourceID) Matches(pattern string) bool {
	if !IsPattern(pattern) {
		return pattern == string(id)
	}
	ok, _ := path.Match(pattern, string(id)) // an invalid pattern matches nothing
	return ok
}
