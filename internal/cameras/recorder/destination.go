package recorder

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/naming"
	"github.com/framedb/framedb/internal/persistent/recorded"
	"github.com/framedb/framedb/raftstore/state"
)

// detourKept is how long after its last segment a node is reported that records into another's bucket.
const detourKept = time.Minute

// destination is where a segment goes now.
type destination struct {
	wire.IngestRecord // its Instance may name a set
	// target is nil if nothing has that name any more.
	target *wire.PersistentInstance
}

// destinationOf is asked at each attempt, so that segments that wait follow a change of the settings or the set.
func (r *Recorder) destinationOf(s *segment) destination {
	v := r.cfg.View()
	var to destination
	to.IngestRecord, _ = settingsOf(v, s)
	if targets := recorded.Targets(v.PersistentInstances(), to.Instance); len(targets) > 0 {
		to.target = r.choose(v, targets)
	}
	return to
}

// settingsOf returns the source's current settings, or else those that the folder began with.
func settingsOf(v *state.View, s *segment) (_ wire.IngestRecord, isCurrent bool) {
	source := s.folder.Source
	if s.kind == wire.RecordedResults {
		if row, found := v.RecordedStageOf(source); found {
			return wire.IngestRecord{Instance: row.Instance, Keep: row.Keep}, true
		}
	} else if row, found := v.Ingestion(source); found && row.Record != nil {
		return *row.Record, true
	}
	return s.folder.Record, false
}

// choose returns this node's member of a set, even while that is down. A node without one keeps to the
// same other member for as long as that works. The hash spreads several such nodes over the members.
func (r *Recorder) choose(v *state.View, members []*wire.PersistentInstance) *wire.PersistentInstance {
	if len(members) == 1 {
		return members[0]
	}

	alive := r.cfg.Alive()
	rank := func(p *wire.PersistentInstance) int {
		node, registered := v.Node(p.Bodies.Node)
		switch {
		case p.Bodies.Node == r.cfg.Node:
			return 0
		case !registered || !alive[node.Name] || p.Status.Phase != wire.PhaseReady:
			return 3
		case node.Draining:
			return 2
		}
		return 1
	}
	hash := func(p *wire.PersistentInstance) uint32 {
		return crc32.ChecksumIEEE([]byte(string(p.ID) + "/" + string(r.cfg.Node)))
	}

	return slices.MinFunc(members, func(a, b *wire.PersistentInstance) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(hash(a), hash(b)))
	})
}

// noteDetour reports a segment for a set that has gone to another node.
func (r *Recorder) noteDetour(to destination) {
	key, p := findingKey{"detour", string(to.Instance)}, to.target
	if p.ID == to.Instance || p.Bodies.Node == r.cfg.Node {
		r.withdraw(key)
		return
	}

	remedy := "Give it one, so that its recordings do not depend on another node."
	if p.NodeTag != "" {
		remedy += fmt.Sprintf(" It needs the tag %s.", p.NodeTag)
	}

	r.report(key, detourKept, wire.Finding{Grade: wire.GradeWarning, Notice: true, Storage: p.ID,
		What:   fmt.Sprintf("node %s has no bucket of the set %s, and records into %s on node %s", r.cfg.Node, to.Instance, p.ID, p.Bodies.Node),
		Remedy: remedy, Command: findings.GrowSetCommand(p)})
}

// waitingFinding explains why the segments for a destination are not stored.
func (r *Recorder) waitingFinding(p *wire.PersistentInstance, cause error) wire.Finding {
	return wire.Finding{Grade: wire.GradeWrong, Storage: p.ID,
		What: fmt.Sprintf("recordings for %s wait on the disk of node %s: %v", naming.Instance(p), r.cfg.Node, cause),
		Remedy: "Remove the cause. The agent retries by itself, and deletes the oldest segments when its spool is full. " +
			"If the instance is lost, framedb recording start SOURCE --to NEW stores them in another.",
		Command: naming.List(p)}
}
