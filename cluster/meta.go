package cluster

import (
	"encoding/json"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/framedb/framedb/client/wire"
)

// Meta is the metadata that an agent publishes, at most 512 bytes when encoded.
type Meta struct {
	API     string `json:"a,omitempty"` // host:port of the REST API
	Raft    string `json:"r,omitempty"` // host:port of the Raft transport
	Version string `json:"v,omitempty"`
	// Fields is the agent's feature level.
	Fields int `json:"f,omitempty"`
	// Galera says that the agent can run a member of an instance with three copies.
	Galera bool `json:"g,omitempty"`
	// RoomMiB is at most what such members may still write on its node.
	RoomMiB int64 `json:"o,omitempty"`
	// FilesRoomMiB is like RoomMiB, for the files of buckets.
	FilesRoomMiB int64 `json:"b,omitempty"`
	// LastRoomMiB is like RoomMiB, with the part of storage_min_free that one member of three may use.
	LastRoomMiB int64 `json:"l,omitempty"`
	// DiskFreeMiB is about what is free on the disk of its buckets. It is 0 until that was measured.
	DiskFreeMiB int64 `json:"d,omitempty"`
}

// sameHost stands for the host of Meta.Raft in the encoding if Meta.API has the same host.
// This keeps the metadata within its limit even with the longest host names.
const sameHost = "="

// encode returns ErrTooLarge for oversized metadata, on which memberlist would panic.
func (m Meta) encode() ([]byte, error) {
	if host, port, err := net.SplitHostPort(m.Raft); err == nil {
		if api, _, err := net.SplitHostPort(m.API); err == nil && api == host {
			m.Raft = sameHost + port
		}
	}
	b, err := json.Marshal(m)
	if err != nil {
		return nil, wire.InField("meta", err)
	}
	if len(b) > memberlist.MetaMaxSize {
		return nil, wire.InField("meta", wire.Errorf(wire.CodeTooLarge, "it has %d bytes encoded: at most %d are allowed", len(b), memberlist.MetaMaxSize))
	}
	return b, nil
}

// decodeMeta returns the zero Meta if b cannot be parsed.
func decodeMeta(b []byte) Meta {
	var m Meta
	if json.Unmarshal(b, &m) != nil {
		return Meta{}
	}
	if port, same := strings.CutPrefix(m.Raft, sameHost); same {
		host, _, _ := net.SplitHostPort(m.API)
		m.Raft = net.JoinHostPort(host, port)
	}
	return m
}

// nodeMeta is a memberlist delegate that provides only metadata.
type nodeMeta struct {
	encoded  atomic.Pointer[[]byte]
	changing sync.Mutex // orders the calls of publish
}

var _ memberlist.Delegate = (*nodeMeta)(nil)

func (m *nodeMeta) NodeMeta(int) []byte           { return *m.encoded.Load() }
func (*nodeMeta) NotifyMsg([]byte)                {}
func (*nodeMeta) GetBroadcasts(int, int) [][]byte { return nil }
func (*nodeMeta) LocalState(bool) []byte          { return nil }
func (*nodeMeta) MergeRemoteState([]byte, bool)   {}

func (m *nodeMeta) set(meta Meta) error {
	encoded, err := meta.encode()
	if err == nil {
		m.encoded.Store(&encoded)
	}
	return err
}

// SetRoom publishes a new Meta.RoomMiB, Meta.FilesRoomMiB and Meta.LastRoomMiB in the background.
// It must not be called concurrently with Leave or Close.
func (c *Cluster) SetRoom(mib, filesMiB, lastMiB int64) {
	c.publish(func(meta *Meta) { meta.RoomMiB, meta.FilesRoomMiB, meta.LastRoomMiB = mib, filesMiB, lastMiB })
}

// SetDiskFree is like SetRoom, for Meta.DiskFreeMiB.
func (c *Cluster) SetDiskFree(mib int64) {
	c.publish(func(meta *Meta) { meta.DiskFreeMiB = max(mib, 1) })
}

func (c *Cluster) publish(change func(*Meta)) {
	c.meta.changing.Lock()
	defer c.meta.changing.Unlock()

	meta := decodeMeta(c.meta.NodeMeta(0))
	change(&meta)
	if err := c.meta.set(meta); err != nil {
		c.log.Warn("the node's room cannot be published", "err", err)
		return
	}

	_ = c.list.UpdateNode(time.Nanosecond) // only the wait for the broadcast times out
}
