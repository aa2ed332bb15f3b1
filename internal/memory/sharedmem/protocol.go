// Package sharedmem lets programs read the frames that their node's agent keeps in shared
// memory. It defines the packets ([Request], [Answer]) and a [Client] that sends them and
// maps the memory.
//
// Go programs do not need this package: ViewFrames, Consume and PutFrame of package client
// use it for them. Its exported names serve that package and the agent. The protocol below
// is meant for authors of clients in other languages.
//
// # Socket
//
// The agent listens on a unix socket of type SOCK_SEQPACKET next to its API socket (see
// [SocketPath]). Each packet is one message. A connection begins with a [Hello], which the
// agent answers with a [Welcome]. From then on the client sends one [Request] at a time
// and waits for its [Answer].
//
// # Memory
//
// Frames are stored in segments: anonymous files (memfd) that the agent seals, so that
// readers cannot write, resize or map them writable. The first answer on a connection that
// refers to a segment carries its descriptor.
//
// # Pins
//
// Each frame in an answer is pinned for the connection. The agent does not reuse its
// memory until a later request releases the pin or the connection closes.
//
// # Writers
//
// A writer sends an [Offer], stores the same values in Redis, and sends a [Commit].
// The agent answers the offer with an empty [Answer] when it has copied the values;
// a commit has no answer. Readers see the values only after the commit.
// [FeatureWriters] adds offers that serve only consumers, and those of local sources.
package sharedmem

import (
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Version is the version of the protocol.
const Version = 2

// Bounds of the protocol.
const (
	// MaxPacket bounds a packet, in bytes.
	MaxPacket = 64 << 10
	// MaxKeys bounds the keys of a request, and with them the descriptors of an
	// answer: Linux passes at most 253 in one message.
	MaxKeys = 128
	// MaxReleased bounds the pins that one request releases.
	MaxReleased = 1024
	// MaxOffered bounds the bytes of all values of an offer.
	MaxOffered = 64 << 20
)

// SocketPath returns the shared-memory socket of the agent whose API socket is at path.
func SocketPath(path string) string { return path + ".shm" }

// Hello is the first packet of a connection.
type Hello struct {
	// Version may have features added, such as FeatureWriters.
	Version uint16
	// Reader is chosen at random by each program. The connections of one reader
	// share one quota of pinned bytes.
	Reader uint64
	// Token is the API token, or empty.
	Token string
}

// Welcome answers a Hello. After a refusal the agent closes the connection.
type Welcome struct {
	Version uint16
	// Code and Message say why the connection is refused. They are empty if it is accepted.
	Code    wire.Code
	Message string
}

// Request asks for frames.
type Request struct {
	// Fresh asks for frames as they are in Redis after the request was sent.
	// Without it they may be up to MaxAge old.
	Fresh bool
	// Formats asks for Found.Formatted.
	Formats bool
	// Released lists pins from earlier answers on this connection that are no longer needed.
	Released []uint32
	// Cluster and Master say where the client would read the keys itself. If the
	// agent follows another master, it gives no frames.
	Cluster wire.ClusterName
	Master  wire.Endpoint
	Keys    []string
	// Segments requests the descriptors of these segments, regardless of Keys; see
	// [Client.At].
	Segments []SegmentID
}

// Answer has one Found for each key of the request, in order.
type Answer struct {
	// Opened are the segments whose descriptors come with this packet, in order.
	Opened []Segment
	// Closed are segments that hold no frames any more: unmap them to free their
	// memory.
	Closed []SegmentID
	Found  []Found
}

// Offer announces values that the writer is about to store in Redis. Its packet
// carries the descriptor of a memory file (memfd) that holds the values back to back.
// The writer must not change the file until the agent has answered.
type Offer struct {
	// Sent is a reading of [Now] from before the write to Redis.
	Sent    time.Duration
	Cluster wire.ClusterName
	Master  wire.Endpoint
	Values  []Value
	Use     Use
	// Format is the writer's name for the format of the values, if Use is ForKeeping.
	Format string
}

// Value describes one value of an offer.
type Value struct {
	Key    string
	Length uint32 // in bytes
}

// Commit follows each Offer.
type Commit struct {
	// Stored reports that Redis has acknowledged the write.
	Stored bool
	// Formatted reports that the writer recorded a format with the stored values.
	Formatted bool
	// Mark is the expiry time of the frame's reference count key, read in the transaction that
	// announced the frame to its consumer groups. It is 0 without groups.
	Mark int64
}

// SegmentID identifies a segment. IDs are unique among the agents of a node, even across
// restarts.
type SegmentID uint64

// Segment is one sealed memory file.
type Segment struct {
	ID   SegmentID
	Size uint64 // in bytes
}

// Location is the position of a frame in shared memory.
type Location struct {
	Segment SegmentID
	Offset  uint64 // in bytes, from the start of the segment
	Length  uint64 // in bytes
}

// Status is the result of looking up a key.
type Status uint8

// The statuses of a key.
const (
	// InMemory: the frame is at Location, pinned by Pin.
	InMemory Status = 1
	// Missing: Redis has no string under this key.
	Missing Status = 2
	// ReadRedis: the agent cannot give the frame (the memory is full, the reader's
	// quota is reached, or the master is not reachable); read it from Redis.
	ReadRedis Status = 3
)

// Found is the answer for one key. Pin and Location are set if it is InMemory.
type Found struct {
	Status Status
	// Formatted reports that Redis may have a format for the key (see
	// frames.Cluster.GetWithFormat). Readers of other keys save that round trip.
	Formatted bool
	Pin       uint32
	Location
}
