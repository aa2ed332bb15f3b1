package wire

import (
	"encoding/json"
	"strings"
)

// Limits of stages.
const (
	// MaxForwardedMeta bounds the meta of a forwarded frame, in bytes of JSON.
	MaxForwardedMeta = 16 << 10
	// MaxStages bounds the stages of one origin.
	MaxStages = 32
)

// Stage marks the mapping of a stage's source. A stage is a named group that forwards: it hands
// the frames of Parent on to the source "<Group>.<Origin>". The agents map, move and unmap it.
type Stage struct {
	Group GroupName `json:"group"`
	// Parent is the source that the stage reads, and Origin the one that first had its frames.
	Parent SourceID `json:"parent"`
	Origin SourceID `json:"origin"`
}

// Source returns the source to which the stage forwards.
func (s Stage) Source() SourceID { return SourceID(s.Group) + "." + s.Origin }

// Origin returns the source that first had the mapping's frames.
func (m *Mapping) Origin() SourceID {
	if m.Stage != nil {
		return m.Stage.Origin
	}
	return m.Source
}

// Matches reports whether a consumer's or group's pattern selects the mapping. It selects a stage's
// source only if it begins with that stage's name and a dot, so "*" gives each picture once.
func (m *Mapping) Matches(pattern string) bool {
	return m.Source.Matches(pattern) && (m.Stage == nil || strings.HasPrefix(pattern, string(m.Stage.Group)+"."))
}

// Forward acknowledges a frame and hands it on to the stage's source, in one step. It does nothing
// if the consumer does not hold the frame, so it may be repeated.
type Forward struct {
	ID string `json:"id"`
	// Meta is optional. Its keys are laid over those of the frame's meta. A value that is no
	// object stands for {"meta": value}.
	Meta json.RawMessage `json:"meta,omitempty"`
	// Data adds, replaces and removes named data. The frame keeps its other names. The bytes follow the
	// request's line, in order and without separators. It needs Consuming.Data.
	Data []NamedData `json:"data,omitempty"`
}

// CheckStage returns an ErrInvalidArgument if a group of this name cannot forward.
func (n GroupName) CheckStage() error {
	switch {
	case n == "" || n.Anonymous():
		return InField("forward", Errorf(CodeInvalidArgument, "only a named group that is not transient can forward: give a group"))
	case strings.Contains(string(n), "."):
		return InField("group", Errorf(CodeInvalidArgument, "%q has a dot, which separates a stage from its origin in the names of its sources: use - or _", n))
	}
	return nil
}
