package framewrite

import (
	"context"
	"encoding/base64"
	"strconv"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Pair is a key and its value.
type Pair struct {
	Key   string
	Value []byte
}

// FrameToken is an idempotency key that identifies a frame and its data.
type FrameToken [16]byte

// NoToken returns the token of a frame that nobody can send again. Only its position in a lane
// with an ID reveals a duplicate, so it leaves no key in Redis.
func NoToken() FrameToken { return FrameToken([]byte("framedb:no-token")) }

func (t FrameToken) key() string {
	return FrameTokenPrefix + base64.RawURLEncoding.EncodeToString(t[:])
}

// LaneSeq is a position in a lane, ordered by Epoch and then by N. Positions must increase
// from frame to frame and must never be reused.
type LaneSeq struct{ Epoch, N uint64 }

// After reports whether s comes after o.
func (s LaneSeq) After(o LaneSeq) bool {
	return s.Epoch > o.Epoch || s.Epoch == o.Epoch && s.N > o.N
}

func (s LaneSeq) String() string {
	return strconv.FormatUint(s.Epoch, 10) + "." + strconv.FormatUint(s.N, 10)
}

// parseLaneSeq is the inverse of String. It returns zero for invalid text.
func parseLaneSeq(text string) LaneSeq {
	a, b, _ := strings.Cut(text, ".")
	epoch, err := strconv.ParseUint(a, 10, 64)
	n, err2 := strconv.ParseUint(b, 10, 64)
	if err != nil || err2 != nil {
		return LaneSeq{}
	}
	return LaneSeq{epoch, n}
}

// Lane is an ordered sequence of frames from a single writer, whose calls of [StoreLanes] must
// not overlap. A lane without an ID is unordered, and only tokens deduplicate its frames.
type Lane struct {
	ID     string // identifies the writer; at most 200 bytes
	Frames []LaneFrame
	// Groups is optional. It makes sure that the frames find their consumer groups.
	Groups *LaneGroups
	// OnStored is optional. It gets the lane's results as soon as the master has the frames, while the
	// call still waits for replicas. A retry calls it again.
	OnStored func([]Stored)
}

// LaneGroups describes the subscriptions that must exist before a lane's frames are stored.
type LaneGroups struct {
	Source wire.SourceID
	// Index is the least Plan.Index of a plan that has given the source a History.
	Index uint64
	// Subscribe applies such a plan. It is called only if the cluster has none.
	Subscribe func(context.Context) error
}

// LaneFrame is one frame of a lane.
type LaneFrame struct {
	Seq   LaneSeq // ignored without Lane.ID
	Frame string  // the frame's key, <prefix>__<number>
	Token FrameToken
	// Pairs holds the data keys and the count key, which are stored atomically.
	Pairs []Pair
	TTL   time.Duration // 0 means no expiry
	// Announce queues the frame for the consumer groups of its source, in the same step. A count
	// below LeastCount is taken to lack the groups' reference; see [groupstore.Store.Adopt].
	Announce   bool
	LeastCount int64
	// Time, Format and Meta are like the fields of [Frame], and must pass
	// [groupstore.Announcement.Check]. A frame with a TTL cannot record its format for readers by key.
	Time   time.Time
	Format string
	Meta   string
	// WantMark asks for Stored.Mark, which costs one more command.
	WantMark bool
}

// Stored is the result for one [LaneFrame].
type Stored struct {
	// Frame is the name of the stored frame. For a duplicate, it names the original.
	Frame     string
	Duplicate bool
	// Mark is the frame's [groupstore.Mark] as a number. It is 0 unless the frame has WantMark, and this
	// call has stored and announced exactly its data.
	Mark int64
}
