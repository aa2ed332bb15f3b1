// Package keysource tells from the form of an object's key to which source it belongs. A narrow
// token may use such an object only if it allows that source.
package keysource

import (
	"regexp"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/recorded"
)

// frameKey matches more than wire.ParseDataKey, because writers that use Redis directly can
// give a size any name.
var frameKey = regexp.MustCompile(`(?s)^([^?]*)\?[^?]*\?.*__`)

// Of returns the source of a frame, a frame's reference count or a segment of a recording. A job's
// result, failure or saved part belongs to the source of its input.
func Of(key objects.Key) (source string, found bool) {
	if _, input, isResult := jobwire.SplitResult(string(key)); isResult {
		return Of(objects.Key(input))
	}
	if _, input, isPartial := jobwire.SplitPartial(string(key)); isPartial {
		return Of(objects.Key(input))
	}
	if source, isSaved := jobwire.SourceOfSaved(string(key)); isSaved {
		return source, true
	}
	if source, isFailure := jobwire.SourceOfFailure(string(key)); isFailure {
		return source, true
	}

	if source, isSegment := recorded.SourceOf(key); isSegment {
		return string(source), true
	}
	if frame, isCount := wire.ParseCountKey(string(key)); isCount {
		return string(frame.Source()), true
	}
	if parts := frameKey.FindStringSubmatch(string(key)); parts != nil && wire.SourceID(parts[1]).Validate() == nil {
		return parts[1], true
	}
	return "", false
}
