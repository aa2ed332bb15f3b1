package recording

import (
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// Of returns the recording that a source's pictures or results belong to.
func Of(source wire.SourceID, results bool) wire.RecordingOf {
	if !results {
		return wire.RecordingOf{Source: source}
	}

	stage, _, _ := strings.Cut(string(source), ".")
	return wire.RecordingOf{Stage: wire.GroupName(stage)}
}

// Argument returns how the commands recording start and recording stop name a recording.
func Argument(of wire.RecordingOf) string {
	if of.Stage != "" {
		return "--stage " + string(of.Stage)
	}
	return string(of.Source)
}

// MinFree is the free disk space below which a camera connects without recording. Its
// ffmpeg would end at the first failed write, and with it the live frames.
const MinFree = 16 << 20
