package wire

import "time"

// HeaderUnreachable lists, separated by commas, the persistent instances that did not answer
// when a recording was put together. Their part of the range is missing.
const HeaderUnreachable = "X-Framedb-Unreachable"

// HeaderCovers carries the [Coverage] of a recording's video or frames, as JSON.
const HeaderCovers = "X-Framedb-Covers"

// HeaderAnswer carries the ID of an answer with a recording. If the agent cuts the answer off, it
// tells the cause at /v1/recordings/SOURCE/cut?answer=ID.
const HeaderAnswer = "X-Framedb-Answer"

// Coverage says what an answer with a recording's video or frames holds.
type Coverage struct {
	// Period is the true start and end. A copied video begins at a keyframe before the period
	// that was asked for.
	Period
	// Gaps are the first 50 of [Recording.Gaps], and MoreGaps counts the others.
	Gaps     []Period `json:"gaps"`
	MoreGaps int      `json:"more_gaps,omitempty"`
	// Pending is [Recording.Pending].
	Pending Period `json:"pending,omitzero"`
	// Unreachable lists the persistent instances that did not answer. They may fill the gaps.
	Unreachable []FrameDBID `json:"unreachable,omitempty"`
	// Upright repeats that parameter of the request.
	Upright bool `json:"upright,omitempty"`
}

// Period is the time from From up to, but not including, To. In a query, a zero time means
// no limit.
type Period struct {
	From time.Time `json:"from,omitzero"`
	To   time.Time `json:"to,omitzero"`
}

// RecordingKind says how a segment holds its pictures.
type RecordingKind string

const (
	// RecordedVideo is a camera's own encoding, in MPEG-TS.
	RecordedVideo RecordingKind = "video"
	// RecordedFrames is single frames in the stream format of ingestion.
	RecordedFrames RecordingKind = "frames"
	// RecordedResults has no pictures, but a [RecordedResult] on each line.
	RecordedResults RecordingKind = "results"
)

// Recording describes what is recorded of a source in a period. It is the response to
// GET /v1/recordings/{source}/ranges.
type Recording struct {
	Source SourceID `json:"source_id"`
	// Ranges are sorted by time, and cut to the period.
	Ranges []RecordedRange `json:"ranges"`
	// Gaps are the parts of the period that no range covers. An open end has no gap, and
	// neither has the future. Lost frames always make a gap, whose length may be zero.
	Gaps  []Period `json:"gaps"`
	Bytes int64    `json:"bytes"`
	// Pending is the part of the period whose frames the source has sent, but the recording does not
	// have yet. It is zero if there is none, and for a source without consumer groups.
	Pending Period `json:"pending,omitzero"`
	// Unreachable lists the persistent instances that did not answer. They may fill the gaps.
	Unreachable []FrameDBID `json:"unreachable,omitempty"`
	// Segments is set only on request.
	Segments []RecordedSegment `json:"segments,omitempty"`
}

// CheckWhole returns an ErrUnavailable if an instance that did not answer may hold a part of the
// period that was asked for: a gap, or what lies beyond an open end.
func (c *Coverage) CheckWhole(asked Period) error {
	isOpen := asked.From.IsZero() || asked.To.IsZero()
	if len(c.Unreachable) == 0 || (len(c.Gaps) == 0 && !isOpen) {
		return nil
	}
	return Errorf(CodeUnavailable, "%s did not answer, and may hold a part of this period: "+
		"ask again later, or give a start and an end within one range of framedb recording list", c.Unreachable[0])
}

// RecordedRange is a sequence of segments without a gap, of one kind and in one instance.
type RecordedRange struct {
	Period
	Kind     RecordingKind `json:"kind"`
	Instance FrameDBID     `json:"framedb_id"`
	Segments int           `json:"segments"`
	// Bytes counts whole segments, also those that the period cuts.
	Bytes int64 `json:"bytes"`
}

// RecordedSegment is one object of a recording.
type RecordedSegment struct {
	Period
	Kind     RecordingKind `json:"kind"`
	Instance FrameDBID     `json:"framedb_id"`
	Key      string        `json:"key"`
	Bytes    int64         `json:"bytes"`
	Frames   int           `json:"frames"`
	// Codec is ffmpeg's name for the encoding of a video, such as "h264".
	Codec string `json:"codec,omitempty"`
	// PTS is the timestamp that a video has at From, in 1/90,000 s and modulo 2^33.
	PTS int64 `json:"pts,omitempty"`
	// AfterLoss means that frames are missing just before this segment, however short that time is.
	AfterLoss bool `json:"after_loss,omitempty"`
	// Node has recorded a video. Connection names its connection to the camera, whose segments
	// Sequence counts. They give the order where the node's clock was set back.
	Node       NodeName `json:"node,omitempty"`
	Connection string   `json:"connection,omitempty"`
	Sequence   int      `json:"sequence,omitempty"`
	// Rotate is by how many degrees a video must be turned clockwise to be upright. Video from before data
	// format 7 does not say that, and gets its camera's present setting.
	Rotate *int `json:"rotate,omitempty"`
}
