package recorded

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// ByGroup reports whether a source is recorded frame by frame, through a consumer group. A
// camera's own video is copied instead. Over HTTP, that shows only when it is connected.
func ByGroup(spec *wire.IngestionSpec) bool {
	if spec.Record == nil || spec.Record.Only || spec.Record.URL != "" {
		return false
	}
	return spec.Camera == nil || strings.HasPrefix(strings.ToLower(spec.Camera.URL), "http")
}

// GroupPrefix begins the name of each group that records a source.
const GroupPrefix = "recording-"

// Group returns the name of the consumer group that records a source.
func Group(source wire.SourceID) wire.GroupName {
	name := wire.GroupName(GroupPrefix + source)
	if name.Validate() != nil { // sources may be longer, and have colons
		name = wire.GroupName(fmt.Sprintf("%s%.8x", GroupPrefix, sha256.Sum256([]byte(source))))
	}
	return name
}
