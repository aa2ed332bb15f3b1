package wire

import (
	"encoding/json"
	"time"
)

// DefaultResultsKeep is 30 days, in milliseconds.
const DefaultResultsKeep = 30 * DefaultRecordKeep

// RecordedStage says where the results of a stage are recorded, for all its sources. It may be set
// before the stage first runs, and it outlasts the stage's group.
type RecordedStage struct {
	Stage    GroupName `json:"stage"`
	Instance FrameDBID `json:"instance"`
	// Keep is the lifetime of a result, in milliseconds. In a request, 0 leaves that of a recorded
	// stage as it is, and otherwise means DefaultResultsKeep.
	Keep int64 `json:"keep_ms,omitempty"`
}

// Validate returns an ErrInvalidArgument that names the first invalid field.
func (r *RecordedStage) Validate() error {
	if r.Stage.Validate() != nil || r.Stage.CheckStage() != nil {
		return InField("stage", Errorf(CodeInvalidArgument, "%.80q is not the name of a stage: give its group without a source, such as detector", string(r.Stage)))
	}
	if err := r.Instance.Validate(); err != nil {
		return InField("instance", err)
	}

	const longest int64 = 1 << 42
	if r.Keep < 0 || r.Keep > longest {
		return InField("keep_ms", Errorf(CodeInvalidArgument, "%d is out of range: give 0 to %d", r.Keep, longest))
	}
	return nil
}

// RecordedResult is what a stage has forwarded with one frame. It is a line of a segment of
// [RecordedResults], and of the response to GET /v1/recordings/{source}/results.
type RecordedResult struct {
	// Time is the frame's capture time, which finds it in the recording of Origin.
	Time     time.Time       `json:"time"`
	Source   SourceID        `json:"source"`
	Origin   SourceID        `json:"origin"`
	OriginID string          `json:"origin_id"`
	Meta     json.RawMessage `json:"meta"`
	// Version is that of the job that has computed the result. It is empty for a live stage.
	Version string `json:"version,omitempty"`
}
