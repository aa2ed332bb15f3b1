// Package recorded has the names that recordings use in the store: the keys of their segments, their
// instances and their consumer groups. internal/cameras/recording has the segments' format.
package recorded

import (
	"strings"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// A segment's key is Folder, its source, a slash, its start in keyLayout, and an extension.
const (
	// Folder has the segments of all sources. It is the folder of a job on recordings.
	Folder    = "recordings/"
	keyLayout = "2006-01-02/15/04-05.000"
)

// Extension returns the end of the keys and file names of a kind of segment.
func Extension(kind wire.RecordingKind) string {
	switch kind {
	case wire.RecordedVideo:
		return ".ts"
	case wire.RecordedResults:
		return ".jsonl"
	}
	return ".frames"
}

// PrefixOf returns the beginning of the keys of a source's segments.
func PrefixOf(source wire.SourceID) string { return Folder + string(source) + "/" }

// KeyAt returns the key of a segment that starts at t, without the extension.
func KeyAt(source wire.SourceID, t time.Time) string {
	return PrefixOf(source) + t.UTC().Format(keyLayout)
}

// SourceOf returns the source of a key that has the form of a segment's key.
func SourceOf(key objects.Key) (wire.SourceID, bool) {
	source, _, ok := ParseKey(key)
	return source, ok
}

// ParseKey is like SourceOf, and also returns the kind of the segment.
func ParseKey(key objects.Key) (wire.SourceID, wire.RecordingKind, bool) {
	rest, below := strings.CutPrefix(string(key), Folder)
	source, name, _ := strings.Cut(rest, "/")
	for _, kind := range []wire.RecordingKind{wire.RecordedVideo, wire.RecordedFrames, wire.RecordedResults} {
		if start, found := strings.CutSuffix(name, Extension(kind)); below && found {
			_, err := time.Parse(keyLayout, start)
			return wire.SourceID(source), kind, err == nil
		}
	}
	return "", "", false
}
