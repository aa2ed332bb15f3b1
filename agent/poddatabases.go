package agent

import (
	"cmp"
	"math"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/process"
	"github.com/framedb/framedb/raftstore/state"
)

// databaseMemory is what one MariaDB counts towards the memory limit of the agent's pod. An idle one
// takes less than half of it; the rest is for its buffer pool and its connections.
const databaseMemory = 256 << 20

// podDatabases runs the databases of buckets, and the members of three copies, on Kubernetes. They are processes in the agent's pod.
type podDatabases struct {
	driver     deploy.StorageDriver
	hasMariaDB bool
	// room is the number of databases that fit. All pods of the DaemonSet have the same limit.
	room int
}

func openPodDatabases(a *agent) error {
	cfg := a.processConfig()
	cfg.StorageOnly, cfg.StopOnClose = true, true
	cfg.SocketDir = "" // applications mount socket_dir, and need no database of a bucket
	cfg.TiDBServer, cfg.TLS = "", nil

	driver, err := process.New(cfg)
	if err != nil {
		return err
	}

	if err := a.addSQLite(driver); err != nil { // a folder from a laptop may be adopted
		return err
	}

	a.processes = driver
	a.inPod = &podDatabases{
		driver: a.sqlite, hasMariaDB: driver.HasMariaDB(),
		room: databasesThatFit(memoryLimits(), a.cfg.SharedMemoryBytes, a.cfg.IngestMemoryBytes),
	}
	a.lifecycle.started("databases of buckets", a.sqlite.Close)
	return nil
}

// databasesThatFit divides what the heap, shared memory and ingestion leave of the pod's limit.
func databasesThatFit(m memoryBounds, sharedMemory, ingestMemory int64) int {
	if m.process == math.MaxInt64 {
		return math.MaxInt
	}

	left := m.process - m.heapOrHalf() - sharedMemoryLimit(sharedMemory, m) - ingestMemory
	return int(max(left, 0) / databaseMemory)
}

// storageDriver returns actors.Storage.InPod.
func (p *podDatabases) storageDriver() deploy.StorageDriver {
	if p == nil {
		return nil
	}
	return p.driver
}

// checker returns httpapi.Config.CheckPodDatabase.
func (p *podDatabases) checker() func(wire.NodeName, int) error {
	if p == nil {
		return nil
	}
	return p.check
}

// check refuses a database that could not start, or with which the kernel might kill the whole pod.
func (p *podDatabases) check(node wire.NodeName, existing int) error {
	switch {
	case !p.hasMariaDB:
		return wire.Errorf(wire.CodeConflict, "the agents' image has no MariaDB for the bucket's database: "+
			"use an image of deploy/Dockerfile, or that of make image on a machine of the nodes' architecture, or give --external")
	case existing >= p.room:
		return wire.Errorf(wire.CodeConflict, "the agent's pod on %s has memory for %d databases, at 256 MiB each: "+
			"raise resources.limits.memory of the chart or of the DaemonSet framedb-agent by 1Gi, or give --external", node, p.room)
	}
	return nil
}

// bucketsOnDisk returns the buckets whose bodies or database only this node has. A member of a set
// has the name of its set.
func bucketsOnDisk(v *state.View, node wire.NodeName) (names []wire.FrameDBID) {
	for _, p := range v.PersistentInstances() {
		if p.Bodies != nil && (p.Bodies.Node == node || (p.InAgentPod() && p.Status.Owner == node)) {
			names = append(names, cmp.Or(p.Bodies.Set, p.ID))
		}
	}
	return names
}
