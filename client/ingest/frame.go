// Package ingest defines what producers and the agent share: frames, acknowledgement
// levels, and the stream format used over HTTP, the unix socket, pipes and Redis queues.
//
// Programs need [Frame], [Level] and [Result] for the calls of package client; the stream
// format serves that package, the agent, and producers that write to a pipe or a queue.
package ingest

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/memory/metadata"
)

// MaxBytes bounds one frame in all its sizes together; one size has at most
// wire.MaxFrame.
const MaxBytes = 512 << 20

// MaxCount is the largest reference count.
const MaxCount = metadata.MaxCount

// MaxTTL bounds how long a frame may live.
const MaxTTL = 366 * 24 * time.Hour

// DataSize names the size that holds a file as it is. It is the only size that may be empty.
const DataSize = "data"

// Frame is a frame to ingest.
type Frame struct {
	// Key names the frame and must belong to the source that it is sent to. If it is zero, the
	// agent generates a key and returns it in the Result.
	Key wire.FrameKey
	// ID is the idempotency key; it defaults to Key. If both are empty, a retry stores a new
	// frame. Reusing an ID with different data also stores a new frame.
	ID wire.RequestID
	// Count is the reference count; nil uses the source's setting. A frame with count 0 is not
	// stored.
	Count *int64
	// TTL is the time to live in whole milliseconds; 0 uses the source's setting.
	TTL time.Duration
	// Sizes holds the data of each size. The sizes are stored in this order.
	Sizes []Size

	// Time, Format and Meta are delivered to consumers, like the fields of [frames.PutOptions].
	// An agent that does not know them refuses a frame that sets one, with ErrMalformed.
	// Deduplication ignores them.

	// Time is the capture time. It defaults to the frame's arrival at the agent.
	Time time.Time
	// Format is ffmpeg's name for the data's format, such as bgr24. Set it if the format
	// cannot be detected from the first bytes.
	Format string
	// Meta is at most 4 KiB of JSON. The source must have consumer groups.
	Meta string
}

// ParseTime parses a capture time in RFC 3339. The empty text is the zero time.
//
// Errors: ErrInvalidArgument with Field "time".
func ParseTime(text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return time.Time{}, refuse("time", "%.100q is not an RFC 3339 time: give one such as 2026-01-31T23:59:59.123Z", text)
	}
	return t, nil
}

// Size is a frame in one size. Its fields are Name, usually "<W>x<H>", and Data.
type Size = framewrite.Size

// Bytes returns the total length of the frame's data.
func (f *Frame) Bytes() int {
	n := 0
	for _, s := range f.Sizes {
		n += len(s.Data)
	}
	return n
}

// Check reports whether the frame can be stored for a source.
//
// Errors: ErrInvalidArgument with the field named; ErrTooLarge.
func (f *Frame) Check(source wire.SourceID) error {
	if f.Key != (wire.FrameKey{}) {
		if k, ok := wire.ParseFrame(f.Key.String()); !ok || k != f.Key {
			return refuse("frame", "%.300q is not a frame key: give <source>?<updates>?<restarts>__<number>", f.Key.String())
		} else if k.Source() != source {
			return refuse("frame", "%.300q belongs to source %q, not to %q", f.Key.String(), k.Source(), source)
		}
	}
	if err := f.ID.Validate(); err != nil {
		return wire.InField("id", err)
	}
	switch {
	case f.Count != nil && (*f.Count < 0 || *f.Count > MaxCount):
		return refuse("count", "%d is out of range: give 0 to %d", *f.Count, int64(MaxCount))
	case f.TTL < 0 || f.TTL > MaxTTL || f.TTL > 0 && f.TTL < time.Millisecond:
		return refuse("ttl_ms", "%d is out of range: give 0 to %d", f.TTL.Milliseconds(), MaxTTL.Milliseconds())
	case len(f.Sizes) == 0:
		return refuse("sizes", "the frame has no data: give at least one size")
	}
	if err := (&groupstore.Announcement{Time: f.Time, Format: f.Format, Meta: []byte(f.Meta)}).Check(); err != nil {
		return err
	}
	return f.checkSizes()
}

func (f *Frame) checkSizes() error {
	names := make([]string, len(f.Sizes))
	for i, s := range f.Sizes {
		names[i] = s.Name
	}
	if err := frames.CheckSizes(names...); err != nil { // bounds the quadratic loop below
		return wire.InField("sizes", err)
	}
	for i, s := range f.Sizes {
		switch {
		case len(s.Data) == 0 && s.Name != DataSize:
			return refuse("sizes", "%.100q has 0 bytes", s.Name)
		case len(s.Data) > wire.MaxFrame:
			return sizeTooLarge(s.Name, len(s.Data))
		case slices.Contains(names[:i], s.Name):
			return refuse("sizes", "%.100q comes twice", s.Name)
		}
	}
	if n := f.Bytes(); n > MaxBytes {
		return wire.InField("sizes", wire.Errorf(wire.CodeTooLarge, "the frame has %d bytes: at most %d", n, MaxBytes))
	}
	return nil
}

func sizeTooLarge(name string, n int) error {
	return wire.InField("sizes", wire.Errorf(wire.CodeTooLarge, "%.100q has %d bytes: at most %d", name, n, wire.MaxFrame))
}

func refuse(field, format string, args ...any) error {
	return wire.InField(field, wire.Errorf(wire.CodeInvalidArgument, format, args...))
}

// Level selects what an acknowledgement guarantees. The zero value uses the source's
// setting.
type Level struct {
	// Promise is the kind of guarantee.
	Promise Promise
	// Replicas is how many replicas must have the frame if Promise is Replicated.
	Replicas int
	// NoSpool keeps the frames off the agent's disk. While a target is down, slow or full, they
	// fail with a temporary error, and so do the later frames of the same call. It turns
	// Received and Durable into Master, and is not part of the level's text.
	NoSpool bool
}

// Promise is the kind of guarantee that a [Level] gives.
type Promise string

// The promises. See docs/reference/guarantees.md for what each of them survives.
const (
	// Received: the frame is in the agent's memory, and is lost if the agent dies.
	Received Promise = "received"
	// Master: the cluster's master has the frame, and consumers can read it.
	Master Promise = "master"
	// Replicated: the master and Level.Replicas replicas have the frame (Redis WAIT).
	Replicated Promise = "replicated"
	// Durable: the frame is synced to the agent's spool, or a persistent instance has
	// committed it.
	Durable Promise = "durable"
)

// MaxReplicas bounds Level.Replicas.
const MaxReplicas = 100

// ParseLevel reads "received", "master", "replicated:<n>" or "durable"; "" is
// the zero level.
//
// Errors: ErrInvalidArgument.
func ParseLevel(s string) (Level, error) {
	kind, number, numbered := strings.Cut(s, ":")
	l := Level{Promise: Promise(kind)}
	if numbered {
		n, err := strconv.Atoi(number)
		if err != nil || strconv.Itoa(n) != number || l.Promise != Replicated {
			n = -1
		}
		l.Replicas = n
	}
	return l, l.Validate()
}

// Validate checks the level.
//
// Errors: ErrInvalidArgument.
func (l Level) Validate() error {
	switch l.Promise {
	case "", Received, Master, Durable:
		if l.Replicas == 0 {
			return nil
		}
	case Replicated:
		if l.Replicas >= 1 && l.Replicas <= MaxReplicas {
			return nil
		}
	}
	return wire.Errorf(wire.CodeInvalidArgument, "level %.50q is not allowed: give received, master, replicated:<1 to %d> or durable", l, MaxReplicas)
}

func (l Level) String() string {
	if l.Promise != Replicated && l.Replicas == 0 {
		return string(l.Promise)
	}
	return string(l.Promise) + ":" + strconv.Itoa(l.Replicas)
}

// MarshalText returns the same text as String.
func (l Level) MarshalText() ([]byte, error) { return []byte(l.String()), nil }

// UnmarshalText parses text with ParseLevel.
func (l *Level) UnmarshalText(text []byte) (err error) {
	*l, err = ParseLevel(string(text))
	return err
}

// Result is the outcome for one frame.
type Result struct {
	// Frame is the frame's key, P__n. For a duplicate, it is the key of the original.
	Frame string `json:"frame,omitempty"`
	// Level is the level reached: the requested one, or "durable" if the frame was spooled
	// because its target is down or slow.
	Level Level `json:"level,omitzero"`
	// Duplicate is true when the frame was stored by an earlier try.
	Duplicate bool `json:"duplicate,omitempty"`
	// Error is why the frame was refused, or nil.
	Error *wire.Error `json:"error,omitempty"`
	// RetryAfterMS is Error.RetryAfter in milliseconds, for the wire.
	RetryAfterMS int64 `json:"retry_after_ms,omitempty"`
}
