package ingest

import (
	"github.com/framedb/framedb/client/wire"
)

// Answer holds the results of a batch, in the order of its frames.
type Answer struct {
	Results []Result `json:"results"`
	// Failed is the number of results that have an error.
	Failed int `json:"failed"`
}

// Line is one line of the NDJSON response to a stream: a frame's result or, in the last
// line, End. A response without End is truncated; resend the frames that have no result.
type Line struct {
	Result
	End *End `json:"end,omitempty"`
}

// End summarizes a stream.
type End struct {
	Frames int `json:"frames"` // frames processed
	Failed int `json:"failed"` // frames that failed
	// Omitted counts the final frames that have no line, because the sender left too many
	// lines unread.
	Omitted int `json:"omitted,omitempty"`
	// Error is why the stream was not read to its end; nil when it was.
	Error *wire.Error `json:"error,omitempty"`
}
