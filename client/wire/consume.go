package wire

import (
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"
	"unicode/utf16"
)

// A consumer connects with GET ConsumePath and "Upgrade: framedb-consume". After the 101
// response, both sides send one JSON object per line. The consumer sends a [Consume] and
// receives a [Consuming]. Then it receives one [ConsumeAnswer] for each [ConsumeRequest].
// The data of the frames follows each answer, in order and without separators, except for
// frames in shared memory. The consumer exists as long as its connection.
const (
	ConsumePath     = "/v1/consume"
	ConsumeProtocol = "framedb-consume"
)

// HeaderFrame carries the [ConsumedFrame] as ASCII JSON in each part of a multipart
// response.
const HeaderFrame = "X-Framedb-Frame"

// HeaderFrameMeta carries the writer's metadata for a frame stored over HTTP: at most
// MaxMeta bytes of JSON.
const HeaderFrameMeta = "X-Framedb-Frame-Meta"

// ASCII rewrites JSON text as one line of ASCII, suitable for an HTTP header.
func ASCII(text string) string {
	var b strings.Builder
	for _, c := range text {
		switch {
		case c == '\n' || c == '\r' || c == '\t': // only occur between values; strings escape them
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

// Limits of a consumer.
const (
	MaxConsumeSources = 1000
	// MaxTake bounds the frames of one answer.
	MaxTake = 1000
	// MinHeld is the number of unacknowledged frames that any consumer may hold. The limit is
	// four times ConsumeRequest.Take if that is larger.
	MinHeld = 64
	// MaxLast bounds Consume.Last.
	MaxLast = 10_000
	// LeastAckWithin is the lowest Consume.AckWithin, in milliseconds. With less, a brief
	// pause of the machine would cost a consumer its frames.
	LeastAckWithin = 100
	// MaxMeta bounds the writer's metadata for a frame, in bytes of JSON.
	MaxMeta = 4 << 10
	// MaxDelay bounds ConsumeRequest.Delay.
	MaxDelay = 10 * time.Minute
	// MaxReason bounds ConsumeRequest.Reason, in bytes.
	MaxReason = 500
)

// AllFrames stands in ConsumeRequest.Nack for every frame that the agent has delivered,
// including those whose answer the consumer has not read. It is meant for a consumer that
// is about to disconnect: the agent does not reuse the frames' shared memory until the
// consumer closes its connection to the shared memory socket.
const AllFrames = "*"

// Consume is a consumer's first message. It describes the subscription.
type Consume struct {
	// Consumer is an ID chosen by the consumer: 16 to 64 letters and digits. A consumer that
	// loses its agent keeps its frames if it reconnects with the same ID within ten seconds.
	Consumer string `json:"consumer"`
	// Sources are names, or patterns with * ? and [a-z]. Matching sources that are mapped
	// later are added automatically.
	Sources []string `json:"sources"`
	// Group names the consumer group. If it is empty, the consumer gets a private group that
	// ends when the consumer leaves.
	Group GroupName `json:"group,omitempty"`
	// Transient ends the group when its last consumer leaves. Transient and lasting groups
	// with the same name are distinct.
	Transient bool `json:"transient,omitempty"`
	// Size is the size to read. The default is the largest.
	Size string `json:"size,omitempty"`
	// KeepLast bounds the frames of a source that wait for the group; the oldest are dropped.
	// The default is the group's. A new group has 1, which always delivers the newest frame.
	KeepLast int `json:"keep_last,omitempty"`
	// Last is the number of already written frames that a new group starts with.
	Last int `json:"last,omitempty"`
	// Spread lets several consumers have frames of one source at the same time.
	Spread  bool    `json:"spread,omitempty"`
	NodeTag NodeTag `json:"node_tag,omitempty"`
	// Explicit lists "keep_last" if a KeepLast of 1 is to replace the group's, and "spread" if a false
	// Spread is. Older clients send those values although their program has not named them.
	Explicit []string `json:"explicit,omitempty"`
	// Forward lets the consumer send ConsumeRequest.Forward. It is a setting of the group, which
	// must be named.
	Forward bool `json:"forward,omitempty"`
	// AckWithin is how long the consumer may work on a frame, in milliseconds. After that, its
	// frames and sources are reassigned within the group until its next request. 0 means no
	// limit.
	AckWithin int64 `json:"ack_within_ms,omitempty"`
	// Client describes the program, such as "pid 4711".
	Client string `json:"client,omitempty"`
	// Memory requests delivery in shared memory where possible. It is the ID that the consumer
	// sent to the agent's shared memory socket (see package sharedmem). That connection must
	// stay open while the consumer uses the frames.
	Memory uint64 `json:"memory,omitempty"`
	// Resumed marks a reconnect. Sources that were unmapped in the meantime are then not an
	// error, and the next frame reports whether the group was lost.
	Resumed bool `json:"resumed,omitempty"`
	// Held lists the IDs of the frames that a reconnecting consumer is still processing. Its
	// other frames return to the group.
	Held []string `json:"held,omitempty"`
}

// Validate returns an ErrInvalidArgument that names the first invalid field.
func (c *Consume) Validate() error {
	isID := len(c.Consumer) >= 16 && len(c.Consumer) <= 64 && consistsOf(c.Consumer, isAlphanumeric, "")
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
		return InField("ack_within_ms", Errorf(CodeInvalidArgument, "%d is out of range: give %d or more, or 0 for no limit", c.AckWithin, LeastAckWithin))
	case c.AckWithin > 0 && c.Group == "":
		return InField("ack_within_ms", Errorf(CodeInvalidArgument, "give a group as well: overdue frames are redelivered to its other consumers"))
	case len(c.Client) > MaxRequestID:
		return InField("client", Errorf(CodeInvalidArgument, "%d characters are too many: give at most %d", len(c.Client), MaxRequestID))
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
	if c.Forward && c.Transient {
		return GroupName("").CheckStage()
	}
	if err := c.Group.CheckStage(); err != nil && c.Forward {
		return err
	}
	if c.NodeTag != "" {
		if err := c.NodeTag.Validate(); err != nil {
			return InField("node_tag", err)
		}
	}
	return nil
}

// NamesKeepLast reports whether the consumer asks for its KeepLast, instead of taking its group's.
func (c *Consume) NamesKeepLast() bool {
	return c.KeepLast > 1 || (c.KeepLast == 1 && slices.Contains(c.Explicit, "keep_last"))
}

// NamesSpread is like [Consume.NamesKeepLast], for Spread.
func (c *Consume) NamesSpread() bool { return c.Spread || slices.Contains(c.Explicit, "spread") }

// IsPattern reports whether an element of Consume.Sources contains wildcards.
func IsPattern(source string) bool { return strings.ContainsAny(source, `*?[`) }

func checkPattern(s string) error {
	if !IsPattern(s) {
		return SourceID(s).Validate()
	}
	if _, err := path.Match(s, ""); err != nil || strings.ContainsAny(s, `/\`) || len(s) > MaxSourceID {
		return Errorf(CodeInvalidArgument, "%q is not a valid pattern: use * ? and [a-z] in a source's name", s)
	}
	return nil
}

// Consuming is the response to [Consume].
type Consuming struct {
	Error *Error `json:"error,omitempty"`
	// Wait says that the cause of Error will pass, as when a former version of the program is still
	// connected. The consumer should report it, and connect again until it is admitted.
	Wait  bool      `json:"wait,omitempty"`
	Group GroupName `json:"group,omitempty"`
	// Sources counts the sources that currently match.
	Sources int `json:"sources"`
	// KeepLast is the group's setting, which is not the consumer's if the group is permanent.
	KeepLast int `json:"keep_last,omitempty"`
	// Notes are warnings, for example about a pattern that matches nothing yet.
	Notes []string `json:"notes,omitempty"`
	// Movable is always true: the consumer may connect to another agent before it closes this connection.
	Movable bool `json:"movable,omitempty"`
	// Forward and Data repeat Consume.Forward. The stages of the latest release check both.
	Forward bool `json:"forward,omitempty"`
	Data    bool `json:"data,omitempty"`
}

// ConsumeRequest forwards a frame, acknowledges frames, returns frames to the group and requests
// new ones, in this order. It interrupts the previous request if that is still waiting.
type ConsumeRequest struct {
	// If Forward fails, the consumer keeps that frame, and the rest of the request has no effect.
	Forward *Forward `json:"forward,omitempty"`
	// Get must be the only field of its request.
	Get *GetData `json:"get,omitempty"`

	Ack  []string `json:"ack,omitempty"`
	Nack []string `json:"nack,omitempty"`
	// Unused means that the frames in Nack are not at fault, so this delivery does not count
	// towards their limit of three.
	Unused bool `json:"unused,omitempty"`
	// Delay pauses the sources of the frames in Nack for this many milliseconds, unless those
	// frames are dropped first. It has no effect with Unused.
	Delay int64 `json:"delay_ms,omitempty"`
	// Backoff means that the program has not chosen Delay. Among frames without an order, the delay then
	// holds back only the frames in Nack.
	Backoff bool `json:"backoff,omitempty"`
	// Reason says why the frames in Nack are returned. If one fails, its last reason is reported.
	Reason string `json:"reason,omitempty"`
	// Idle means that the program has stopped asking for frames. After a second, its sources
	// go to other consumers of the group, until a request sets Take.
	Idle bool `json:"idle,omitempty"`
	// Take is the maximum number of frames to deliver. It may be 0.
	Take int `json:"take,omitempty"`
	// Wait is how long to wait for the first frame, in milliseconds (at most 30,000). Linger
	// is how long to wait for more frames after the first.
	Wait   int64 `json:"wait_ms,omitempty"`
	Linger int64 `json:"linger_ms,omitempty"`
}

// Validate returns an ErrInvalidArgument that names the first invalid field, or the error of [Forward.Validate].
func (r *ConsumeRequest) Validate() error {
	switch {
	case r.Take < 0 || r.Take > MaxTake:
		return InField("take", Errorf(CodeInvalidArgument, "%d is out of range: give 0 to %d", r.Take, MaxTake))
	case r.Delay < 0 || r.Delay > MaxDelay.Milliseconds():
		return InField("delay_ms", Errorf(CodeInvalidArgument, "%d is out of range: give 0 to %d", r.Delay, MaxDelay.Milliseconds()))
	case len(r.Reason) > MaxReason:
		return InField("reason", Errorf(CodeInvalidArgument, "%d bytes are too many: give at most %d", len(r.Reason), MaxReason))
	case r.Get != nil && (r.Forward != nil || r.Idle || r.Take+len(r.Ack)+len(r.Nack) > 0):
		return InField("get", Errorf(CodeInvalidArgument, "the request has other fields too: send them in a request of their own"))
	case r.Forward != nil:
		return r.Forward.Validate()
	}
	return nil
}

// ConsumeAnswer is the response to a [ConsumeRequest].
type ConsumeAnswer struct {
	Error  *Error          `json:"error,omitempty"`
	Frames []ConsumedFrame `json:"frames,omitempty"`
	// Data answers ConsumeRequest.Get.
	Data *NamedData `json:"data,omitempty"`
	// Ended lists the runs that the group has finished since the last answer. No frame that was
	// written after a run comes before the consumer's next request. AllEnded means that each source of the
	// consumer has had such an end, and that the consumer has not gone on into a further run. An answer may
	// have these and no frames.
	Ended    []RunEnd `json:"ended,omitempty"`
	AllEnded bool     `json:"all_ended,omitempty"`
	// Notes are warnings, for example about frames that lack the consumer's size.
	Notes []string `json:"notes,omitempty"`
}

// ConsumedFrame describes a frame delivered to a consumer.
type ConsumedFrame struct {
	// ID identifies the frame across redeliveries. It is never reused and is safe as a file
	// name.
	ID     string   `json:"id"`
	Source SourceID `json:"source"`
	// Origin is set for a forwarded frame. It is the source that first had it.
	Origin SourceID `json:"origin,omitempty"`
	Key    string   `json:"key"` // Redis key of the data
	// Time is the capture time if the writer gave one, otherwise the time the frame was
	// stored.
	Time time.Time `json:"time"`
	// Width and Height are those of the upright picture, from its header or else from the
	// size's name. They are 0 if neither gives them.
	Width  int `json:"width,omitempty"`
	Height int `json:"height,omitempty"`
	// Format is one of ffmpeg's names, such as "jpeg", "png" or "bgr24"; empty when it
	// is unknown.
	Format string          `json:"format,omitempty"`
	Meta   json.RawMessage `json:"meta,omitempty"`
	// Names lists the data that stages have added to the frame, sorted; see ConsumeRequest.Get.
	Names []string `json:"names,omitempty"`
	// Largest is the frame's largest size, if that is not the delivered one and the meta has boxes. They
	// are in its pixels, unless the meta has boxes_size.
	Largest string `json:"largest,omitempty"`
	// Dropped counts the source's frames that the group has missed, for any reason. Each missed
	// frame is counted in only one delivered frame, so the counts can be summed. If this frame
	// is returned to the group, its count is added to the source's next delivery.
	// So add it to a total only when you acknowledge the frame. When a source moves, its last
	// drops are in rare cases reported twice.
	Dropped int64 `json:"dropped,omitempty"`
	// DroppedBefore is like Dropped, for the origin's frames that earlier stages or its camera have
	// missed. It does not count those that a stage chose not to forward.
	DroppedBefore int64 `json:"dropped_before,omitempty"`
	// Deliveries counts the deliveries of this frame to the group, including this one.
	Deliveries int `json:"deliveries"`
	// Restarted marks a source's first frame after the group had ended or was lost with its
	// cluster's data, or after that happened to an earlier stage. It also marks the first frame
	// after a camera has connected again. It is repeated until a frame that has it is acknowledged.
	Restarted bool  `json:"restarted,omitempty"`
	Length    int64 `json:"length"` // of the data, in bytes
	// Memory locates the data in shared memory, where it is valid until the frame is
	// acknowledged or returned. It is set only for consumers that set Consume.Memory.
	Memory *SharedMemory `json:"memory,omitempty"`
}

// SharedMemory is a location in the agent's shared memory.
type SharedMemory struct {
	Segment uint64 `json:"segment"`
	Offset  uint64 `json:"offset"`
}
