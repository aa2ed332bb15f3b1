package frames

import (
	"context"
	"time"

	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/memory/replicawait"
)

// MasterOnly, as PutOptions.Replicas, waits for no replica. A failover may then lose the write.
const MasterOnly = replicawait.MasterOnly

// PutOptions holds the options of a write.
type PutOptions struct {
	// Replicas is the least number of replicas that must confirm the write (Redis WAIT), or MasterOnly.
	// Without MasterOnly, a write always waits for half of the cluster's members, rounded down. In a
	// cluster of two, it does so only while the replica is online.
	Replicas int
	// ReplicaTimeout bounds the wait for replicas. The default is 10 s, or 1 s with Replicas.
	// Each 10 MiB of the write add a second.
	ReplicaTimeout time.Duration
	// Share makes FrameDB.PutFrame also copy the frame to the local agent's shared memory, so
	// that local readers have it as soon as Redis acknowledges it. This helps for frames above
	// about 100 KiB. It has no effect on other calls or without a local agent.
	//
	// Without Share, PutFrame copies only the sizes that local consumers read, and only they
	// get those copies.
	Share bool
	// NoShare makes FrameDB.PutFrame and FrameDB.StoreOnce copy nothing, even with Share. That
	// shortens the call and delays consumers. PutFrame ignores it for a local source.
	NoShare bool

	// The remaining fields are delivered to consumers (see client.Frame) if the source has
	// consumer groups. Put ignores them.

	// Time is the capture time. It defaults to the time the frame is stored.
	Time time.Time
	// Format is ffmpeg's name for the data's format, such as bgr24. Set it if the format
	// cannot be detected from the first bytes. Readers by key get it too, with or without
	// groups (see [Cluster.GetWithFormat]).
	Format string
	// Meta is user metadata: at most 4 KiB of JSON.
	Meta string
}

func (o *PutOptions) forWrite() framewrite.Options {
	return framewrite.Options{Replicas: o.Replicas, ReplicaTimeout: o.ReplicaTimeout}
}

// Pair is a key and its value. Its fields are Key and Value.
type Pair = framewrite.Pair

// Put atomically stores up to 10,000 pairs and 512 MiB with one MSET. Do not modify the
// values until it returns.
//
// If the reply is lost, Put returns ErrOutcomeUnknown and does not retry: that could
// recreate a frame that readers have already released.
//
// Other errors: ErrOverloaded (maxmemory is reached), ErrTooLarge, ErrInvalidArgument
// (invalid key), ErrUnavailable (not stored). ErrUnavailable with Field "replicas" means
// that the master has the write but too few replicas confirmed it in time.
func (c *Cluster) Put(ctx context.Context, pairs []Pair, opts PutOptions) error {
	return framewrite.StorePairs(ctx, c.client(), pairs, opts.forWrite())
}

// These types stand in the signatures of the agent's packages. Programs do not need them.
type (
	// Announcement describes a new frame to the consumer groups of its source.
	Announcement = groupstore.Announcement
	// FrameToken is an idempotency key that identifies a frame and its data.
	FrameToken = framewrite.FrameToken
	// Lane is an ordered sequence of frames from a single writer.
	Lane = framewrite.Lane
	// LaneFrame is one frame of a lane.
	LaneFrame = framewrite.LaneFrame
	// LaneGroups describes the subscriptions that must exist before a lane's frames are stored.
	LaneGroups = framewrite.LaneGroups
	// LaneSeq is a position in a lane.
	LaneSeq = framewrite.LaneSeq
	// Stored is the result for one [LaneFrame].
	Stored = framewrite.Stored
)
