package agent

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/framedb/framedb/actors/persistent/member"
	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/agent/health"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/redisacl"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/internal/persistent/galera"
)

// copyNodes returns what gossip says about the nodes that could have a member of an instance with three copies.
func (a *agent) copyNodes() copies.Nodes {
	nodes := copies.Nodes{Alive: a.alive(), WithGalera: map[wire.NodeName]bool{}, Room: map[wire.NodeName]int64{}, RaftTerm: a.store.Status().Term}
	nodes.FilesRoom = map[wire.NodeName]int64{}
	for _, m := range a.gossip.Members() {
		nodes.WithGalera[m.Name], nodes.Room[m.Name] = m.Meta.Galera, m.Meta.RoomMiB<<20
		nodes.FilesRoom[m.Name] = m.Meta.FilesRoomMiB << 20
	}

	// A new leader presumes that a node is alive until a heartbeat fails. After a power cut, the last report
	// of an absent node would then make it the active member, and no start could do without it.
	maps.DeleteFunc(nodes.Alive, func(name wire.NodeName, _ bool) bool {
		_, hasGossiped := nodes.WithGalera[name]
		return !hasGossiped && !a.missed.isAlive(name)
	})

	if a.inPod != nil {
		nodes.DatabasesPerPod = &a.inPod.room
	}
	return nodes
}

// hasGalera reports whether this agent can run a member.
func (a *agent) hasGalera() bool {
	_, err := a.processes.Members()
	return err == nil
}

// hasMember reports whether this node has one of the three copies of any instance.
func (a *agent) hasMember() bool {
	return slices.ContainsFunc(a.store.View().PersistentInstances(), func(row *wire.PersistentInstance) bool {
		_, found := copies.MemberOn(row, a.node)
		return found
	})
}

// memberHost works without Galera too. Each start then fails with the remedy.
func memberHost(a *agent) galera.Host {
	host, _ := a.processes.Members()
	return host
}

// copyParts returns what the actors need for instances with three copies.
func (a *agent) copyParts() *member.Copies {
	return &member.Copies{
		Host: memberHost(a), Buckets: a.buckets, Nodes: a.copyNodes, Joined: a.rejoining.Joined,
		Passwords: func() []string { return redisacl.Source(a.acceptedPasswords).Including(a.password).Admin },
	}
}

// awaitMembers keeps a new pod unready until its members are back, so that a rollout stops one of three at a time.
// On a server, the members outlive their agent.
func (a *agent) awaitMembers() error {
	if a.inPod == nil {
		return nil
	}
	return a.rejoining.Check(a.store.View().PersistentInstances(), a.node, time.Since(a.started))
}

// memberRoom has the MiB that members may still write on this node. See cluster.Meta.
type memberRoom struct{ databases, files, last int64 }

// roomToPublish returns what the other agents should know, given what they have been told.
func (a *agent) roomToPublish(published memberRoom) memberRoom {
	databases, last := roomIn(a, a.dir.Join(datadir.StorageDir))
	files, _ := roomIn(a, a.cfg.BodiesDir)

	return memberRoom{
		databases: copies.RoomToPublish(published.databases, databases),
		files:     copies.RoomToPublish(published.files, files),
		last:      copies.RoomToPublish(published.last, last),
	}
}

// roomIn returns the MiB beyond storage_min_free, and those beyond half of it. On Kubernetes, half would get pods evicted.
func roomIn(a *agent, dir string) (room, last int64) {
	disk, err := a.space.Disk(dir)
	if err != nil { // the first instance creates that directory
		dir = a.cfg.DataDir
		disk, _ = a.space.Disk(dir)
	}

	lowest := max(disk.MinFree/2, config.StorageMinimumOn(&a.cfg, dir).Lowest)
	return max(disk.Free-disk.MinFree, 0) >> 20, max(disk.Free-lowest, 0) >> 20
}

// roomOn returns what an agent has published of its room.
func (a *agent) roomOn(node wire.NodeName) (room health.MemberRoom, isKnown bool) {
	if gossip := a.peers.known(); gossip != nil {
		for _, m := range gossip.Members() {
			if m.Name == node && m.Meta.Galera {
				return health.MemberRoom{Bytes: m.Meta.RoomMiB << 20, Last: m.Meta.LastRoomMiB << 20}, true
			}
		}
	}
	return room, false
}

// publishRoom tells the other agents the room of this node, for the placement of members and for the limit of their writes.
func publishRoom(_ context.Context, a *agent) error {
	a.runLoop("room for members", func(ctx context.Context) {
		if a.cfg.Personal || !a.hasGalera() {
			return
		}

		var published memberRoom
		for retry.Sleep(ctx, retry.NextTick(health.SpaceInterval)) {
			if room := a.roomToPublish(published); room != published {
				published = room
				a.gossip.SetRoom(room.databases, room.files, room.last)
			}
		}
	})
	return nil
}
