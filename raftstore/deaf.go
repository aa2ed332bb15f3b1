package raftstore

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/client/wire"
)

// heartbeatProof is the longest time a leader needs to notice that heartbeats fail: one
// timeout for the connection and one for the message.
const heartbeatProof = 2 * transportTimeout

// deaf tracks which servers the leader's heartbeats fail to reach. Gossip may see an agent
// whose Raft port is unreachable, and miss one whose port works.
type deaf struct {
	raft     *raft.Raft
	observer *raft.Observer
	heard    chan raft.Observation
	working  sync.WaitGroup // follow
	proof    time.Duration  // heartbeatProof

	mu    sync.Mutex
	names map[wire.NodeName]bool // guarded by mu
	since time.Time              // guarded by mu: when this node began to lead
}

func newDeaf(r *raft.Raft, proof time.Duration) *deaf {
	d := &deaf{raft: r, heard: make(chan raft.Observation, 256), proof: proof, names: map[wire.NodeName]bool{}}
	d.observer = raft.NewObserver(d.heard, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.FailedHeartbeatObservation, raft.ResumedHeartbeatObservation:
			return true
		}
		return false
	})
	r.RegisterObserver(d.observer)
	d.working.Go(d.follow)
	return d
}

func (d *deaf) follow() {
	for o := range d.heard {
		switch o := o.Data.(type) {
		case raft.FailedHeartbeatObservation:
			d.set(wire.NodeName(o.PeerID), true)
		case raft.ResumedHeartbeatObservation:
			d.set(wire.NodeName(o.PeerID), false)
		}
	}
}

func (d *deaf) set(name wire.NodeName, deaf bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if deaf {
		d.names[name] = true
	} else {
		delete(d.names, name)
	}
}

func (d *deaf) has(name wire.NodeName) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.names[name]
}

// hears reports whether heartbeats are known to reach a server: none has failed, and this
// node has led long enough to notice a failure.
func (d *deaf) hears(name wire.NodeName) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return !d.names[name] && !d.since.IsZero() && time.Since(d.since) >= d.proof
}

func (d *deaf) forget(name wire.NodeName) { d.set(name, false) }

// begin resets the tracker when this node becomes the leader.
func (d *deaf) begin() {
	d.mu.Lock()
	defer d.mu.Unlock()
	clear(d.names)
	d.since = time.Now()
}

func (d *deaf) close() {
	d.raft.DeregisterObserver(d.observer)
	close(d.heard)
	d.working.Wait()
}
