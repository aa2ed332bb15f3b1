package wire

import (
	"encoding/json"
	"fmt"
	"path"
	"strings"
	"time"
	"unicode/utf16"
)

// ConsumePath is where a consumer connects: GET with "Upgrade: framedb-consume".
// From the answer 101 on the connection carries one JSON object a line each way:
// the consumer sends a Consume, which is answered by Consuming, and then any number
// of ConsumeRequest, each of which is answered by one ConsumeAnswer. Behind an
// answer stand the bytes of its frames, in their order, without anything between; those
// of a frame with Memory lie there instead.
// The consumer lasts as long as its connection.
const (
	ConsumePath     = "/v1/consume"
	ConsumeProtocol = "framedb-consume"
)

// HeaderFrame has the ConsumedFrame as JSON in ASCII, where frames come as the parts
// of an HTTP answer.
const HeaderFrame = "X-Framedb-Frame"

// HeaderFrameMeta has the writer's own data of a frame that is stored over HTTP: JSON of
// at most MaxMeta bytes.
const HeaderFrameMeta = "X-Framedb-Frame-Meta"

// ASCII writes JSON so that a header can have it: in ASCII, on one line.
func ASCII(text string) string {
	var b strings.Builder
	for _, c := range text {
		switch {
		case c == '\n' || c == '\r' || c == '\t': // between values: within one they are escaped
			b.WriteByte(' ')
		case c < 0x7f:
			b.WriteRune(c)
		default:
			for _, unit := range utf16.Encode([]rune{c}) {
				fmt.Fprintf(&b, `\u%04x`, unit)
			}
		}
	}
	return b.String()
}

// Bounds of a consumer.
const (
	MaxConsumeSources = 1000
	// MaxTake bounds the frames of one answer.
	MaxTake = 1000
	// MinHeld is how many frames a consumer may hold at least; a larger Take allows
	// four times as many as it asks for.
	MinHeld = 64
	// MaxLast bounds Consume.Last.
	MaxLast = 10_000
	// LeastAckWithin is the lowest Consume.AckWithin, in milliseconds: less takes frames
	// from consumers whose machine paused for a moment.
	LeastAckWithin = 100
	// MaxMeta bounds the writer's own data of a frame, in bytes of JSON.
	MaxMeta = 4 << 10
)

// Consume is what a consumer asks for.
type Consume struct {
	// Consumer is an ID that the consumer made up, 16 to 64 letters and digits. One
	// that connects again with it within ten seconds, because its agent went away,
	// goes on with what it holds.
	Consumer string `json:"consumer"`
	// Sources are names, or patterns with * ? and [a-z]; sources that are mapped
	// later join by themselves.
	Sources []string `json:"sources"`
	// Group is shared with other consumers; without one the consumer gets all frames
	// and its group ends with it.
	Group GroupName `json:"group,omitempty"`
	// Transient makes the group end with its last consumer. It is another group than
	// the lasting one of the same name.
	Transient bool `json:"transient,omitempty"`
	// Size is the one that is read; without it the largest.
	Size string `json:"size,omitempty"`
	// KeepLast is how many frames of a source may wait for the group; the oldest are
	// dropped. 0 is 1: always the newest frame.
	KeepLast int `json:"keep_last,omitempty"`
	// Last is how many frames that were written before a new group begins with.
	Last int `json:"last,omitempty"`
	// Spread lets several consumers have frames of one source at the same time.
	Spread  bool    `json:"spread,omitempty"`
	NodeTag NodeTag `json:"node_tag,omitempty"`
	// AckWithin is how long the consumer may work on a frame, in milliseconds; then its
	// frames and sources go to others of the group, until it asks again. 0 is for ever.
	AckWithin int64 `json:"ack_within_ms,omitempty"`
	// Client says who this is, such as "pid 4711".
	Client string `json:"client,omitempty"`
	// Memory asks for frames in shared memory where that is possible. It is the number
	// by which the consumer introduced itself at the agent's socket for shared memory
	// (see package sharedmem); that connection stays as long as the consumer looks at frames.
	Memory uint64 `json:"memory,omitempty"`
	// Resumed is set when the consumer was connected before. Sources that were unmapped
	// meanwhile are no error then, and the next frame reports a group that was lost.
	Resumed bool `json:"resumed,omitempty"`
	// Held are the IDs of the frames that the consumer still works on after it lost
	// its agent; all others of its frames go back to the group.
	Held []string `json:"held,omitempty"`
}

// Validate returns an ErrInvalidArgument that names the field.
func (c *Consume) Validate() error {
	isID := len(c.Consumer) >= 16 && len(c.Consumer) <= 64 && consists(c.Consumer, isAlphanumeric, "")
	switch {
	case !isID:
		return InField("consumer", Errorf(CodeInvalidArgument, "give 16 to 64 letters and digits"))
	case len(c.Sources) == 0 || len(c.Sources) > MaxConsumeSources:
		return InField("sources", Errorf(CodeInvalidArgument, "give 1 to %d sources or patterns, not %d", MaxConsumeSources, len(c.Sources)))
	case c.KeepLast < 0 || c.KeepLast > 1_000_000:
		return InField("keep_last", Errorf(CodeInvalidArgument, "%d is out of range: give 1 (always the newest frame) to 1000000", c.KeepLast))
	case c.Last < 0 || c.Last > MaxLast:
		return InField("last", Errorf(CodeInvalidArgument, "%d is out of range: give 0 to %d", c.Last, MaxLast))
	case c.AckWithin < 0 || c.AckWithin > 0 && c.AckWithin < LeastAckWithin:
		return InField("ack_within_ms", Errorf(CodeInvalidArgument, "%d is out of range: give %d or more, or 0 for no bound", c.AckWithin, LeastAckWithin))
	case c.AckWithin > 0 && c.Group == "":
		return InField("ack_within_ms", Errorf(CodeInvalidArgument, "give a group as well: without one nobody else gets the frames"))
	case len(c.Client) > MaxRequestID:
		return InField("client", Errorf(CodeInvalidArgument, "it has %d characters: at most %d", len(c.Client), MaxRequestID))
	}
	for _, s := range c.Sources {
		if err := checkPattern(s); err != nil {
			return InField("sources", err)
		}
	}
	if c.Group != "" {
		if err := c.Group.Validate(); err != nil {
			return InField("group", err)
		}
	}
	if c.NodeTag != "" {
		if err := c.NodeTag.Validate(); err != nil {
			return InField("node_tag", err)
		}
	}
	return nil
}

// IsPattern reports whether one of Consume.Sources is no plain name.
func IsPattern(source string) bool { return strings.ContainsAny(source, `*?[`) }

func checkPattern(s string) error {
	if !IsPattern(s) {
		return SourceID(s).Validate()
	}
	if _, err := path.Match(s, ""); err != nil || strings.ContainsAny(s, `/\`) || len(s) > MaxSourceID {
		return Errorf(CodeInvalidArgument, "%q is no pattern: use * ? and [a-z] in a source's name", s)
	}
	return nil
}

// Consuming answers to Consume.
type Consuming struct {
	Error *Error    `json:"error,omitempty"`
	Group GroupName `json:"group,omitempty"`
	// Sources counts those that match now.
	Sources int `json:"sources"`
	// Notes say what may surprise, such as a pattern that matches nothing yet.
	Notes []string `json:"notes,omitempty"`
}

// ConsumeRequest acknowledges frames, gives some back, and takes others, in this
// order. It ends the wait of the request before it.
type ConsumeRequest struct {
	Ack  []string `json:"ack,omitempty"`
	Nack []string `json:"nack,omitempty"`
	// Take is for how many frames the consumer asks; 0 takes none.
	Take int `json:"take,omitempty"`
	// Wait is how long to wait for the first frame in milliseconds, at most 30,000;
	// Linger for how long after it to wait for others.
	Wait   int64 `json:"wait_ms,omitempty"`
	Linger int64 `json:"linger_ms,omitempty"`
}

// ConsumeAnswer answers to a ConsumeRequest.
type ConsumeAnswer struct {
	Error  *Error          `json:"error,omitempty"`
	Frames []ConsumedFrame `json:"frames,omitempty"`
}

// ConsumedFrame is a frame as a consumer gets it.
type ConsumedFrame struct {
	// ID is the same at each delivery, is never used again, and fits a file's name.
	ID     string   `json:"id"`
	Source SourceID `json:"source"`
	Key    string   `json:"key"` // of the data in Redis
	// Time is when the frame was taken, as its writer says; else when it was stored.
	Time   time.Time `json:"time"`
	Width  int       `json:"width,omitempty"`
	Height int       `json:"height,omitempty"`
	// Format is one of ffmpeg's names, such as "jpeg", "png" or "bgr24"; empty when it
	// is unknown.
	Format string          `json:"format,omitempty"`
	Meta   json.RawMessage `json:"meta,omitempty"`
	// Dropped counts the frames of the source that the group did not get before it.
	Dropped int64 `json:"dropped,omitempty"`
	// Deliveries counts how often the group was given this frame, with this time.
	Deliveries int `json:"deliveries"`
	// Restarted is true for the first frame of a group that had ended, or was lost
	// with its cluster's data.
	Restarted bool  `json:"restarted,omitempty"`
	Length    int64 `json:"length"` // of the data, in bytes
	// Memory is where the data lies until the frame is acknowledged or given back. Only
	// a consumer that gave Consume.Memory sees it.
	Memory *SharedMemory `json:"memory,omitempty"`
}

// SharedMemory is a place in a segment of the agent's shared memory.
type SharedMemory struct {
	Segment uint64 `json:"segment"`
	Offset  uint64 `json:"offset"`
}
