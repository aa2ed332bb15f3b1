package placement

import (
	"time"

	"github.com/framedb/framedb/client/wire"
)

// faultAfter is how long a part must fail all probes before its cluster gets no sources.
const faultAfter = 5 * time.Second

// part is a part of a node that the leader probes. Its value completes the sentence "… gets no
// sources, because".
type part string

const (
	raftPort part = "the leader cannot reach its node's Raft port"
	disk     part = "its node's disk is full"
	hungDisk part = "its node's disk hangs"
	redis    part = "its Redis does not answer the leader"

	// The node's neighbors check these.
	apiPort      part = "other nodes cannot reach its node's API port"
	sentinelPort part = "other nodes cannot reach its Sentinel's port"
	masterPort   part = "other nodes cannot reach its Redis's port"
)

// fault is a part that has failed all probes since a time. The zero value means that none fails.
type fault struct {
	part  part
	since time.Time
}

// after returns the fault after a round in which a part has failed, or none.
func (f fault) after(failed part, now time.Time) fault {
	switch failed {
	case "":
		return fault{}
	case f.part:
		return f
	}
	return fault{failed, now}
}

func (f fault) hasLasted(limit time.Duration, now time.Time) bool {
	return f.part != "" && now.Sub(f.since) >= limit
}

// probes holds the answers of one round.
type probes struct {
	alive   map[wire.NodeName]bool    // on the Raft port
	onlyAPI map[wire.NodeName]bool    // the others that answer on the port of the API
	reports map[wire.NodeName]*report // of the live nodes that have given one
	blocked map[port]bool
	running runs
	// doubtful says that the leader reaches at most half of the live nodes' clusters, so that the
	// fault may be its own.
	doubtful bool
}

// isComplete reports whether each live node has given a report.
func (p *probes) isComplete() bool {
	for node, alive := range p.alive {
		if alive && p.reports[node] == nil {
			return false
		}
	}
	return true
}

// lacksRedis reports whether a cluster of a live node is known to take no frames, or to give none out.
func (p *probes) lacksRedis(f *fleet, c *wire.Cluster) bool {
	_, asked := p.running[c.Name]
	return asked && p.alive[nodeOf(c)] && !p.running.answered(c.Name) && (!p.doubtful || !f.hasMaster(c))
}

// silenceCause says why sources leave a cluster that lacks its Redis.
func (p *probes) silenceCause(node wire.NodeName, c wire.ClusterName) string {
	if p.blocked[port{node, c, sentinelPort}] {
		return "its Sentinel did not answer other nodes"
	}
	return "its Redis did not answer"
}

// failedPart returns the part that keeps a cluster from getting sources, if f does not show that.
// f must have the members that gossip finds alive.
func (p *probes) failedPart(f *fleet, c *wire.Cluster) part {
	node := nodeOf(c)
	switch r := p.reports[node]; {
	case !p.alive[node] && (f.alive[node] || p.onlyAPI[node]):
		return raftPort
	case r != nil && r.DiskHangs:
		return hungDisk
	case r != nil && r.DiskFull:
		return disk
	case p.blocked[port{node, c.Name, sentinelPort}]:
		return sentinelPort
	case p.blocked[port{node, c.Name, masterPort}]:
		return masterPort
	case p.lacksRedis(f, c) && f.hasMaster(c):
		return redis
	case p.blocked[port{Node: node, Part: apiPort}]:
		return apiPort
	}
	return ""
}
