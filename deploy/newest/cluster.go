// Package newest chooses the master of a cluster in which members have stopped, so that the newest
// copy of the data wins. All drivers use [Choose]. actors/memory/DESIGN.md gives the reasons.
package newest

import (
	"cmp"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/appendonly"
)

// State is what a driver knows about a member's Redis.
type State int

const (
	// Unknown may be running: the member or its node does not answer, or it is loading its backup.
	Unknown State = iota
	// Absent does not run, and its disk cannot be read, as in a pod without a node.
	Absent
	// Stopped has at most its backup: it does not run, is held, or has copied nothing since its start.
	Stopped
	// Replica runs with data from a master.
	Replica
	// Master runs as a master.
	Master
)

// Member is one member as its driver sees it.
type Member struct {
	ID    wire.FrameDBID
	Addr  wire.Endpoint
	State State
	// Copy is valid from Stopped on. Clusters without backup need none.
	Copy deploy.Copy
	// Files is zero if the driver cannot inspect the backup's files.
	Files appendonly.State
	// Epoch is the config-epoch of the member's Sentinel, or 0. EpochUnknown says that the Sentinel's
	// state could not be read.
	Epoch        uint64
	EpochUnknown bool
	// Runs says that an Unknown member certainly runs, so its memory may have more than any backup.
	Runs bool
	// Loading says that an Unknown member is loading its data, and will be known afterwards.
	Loading bool
	// ReportsMaster says that the member's Redis names itself as the master. Only Cluster.SentinelsStopped needs it.
	ReportsMaster bool
}

func (m *Member) isMissing() bool { return m.State == Unknown || m.State == Absent }

func (m *Member) isLive() bool { return m.State == Replica || m.State == Master }

// Cluster is the input of [Choose].
type Cluster struct {
	Name   wire.ClusterName
	Backup bool
	Record Record
	// Members are in the order of their ordinals, without those of removed nodes.
	Members []Member
	// Claims are the masters that the Sentinels name.
	Claims []deploy.Claim
	// SentinelUnknown says that a running Sentinel does not answer.
	SentinelUnknown bool
	// SentinelsStopped says that all members were seen, and that no Sentinel runs. If the Sentinels then name
	// no member, they are given the one that runs as a master.
	SentinelsStopped bool
}

// filter returns the members that match.
func (c *Cluster) filter(match func(*Member) bool) (found []*Member) {
	for i := range c.Members {
		if m := &c.Members[i]; match(m) {
			found = append(found, m)
		}
	}
	return found
}

// find returns the first member that matches, or nil.
func (c *Cluster) find(match func(*Member) bool) *Member {
	if found := c.filter(match); len(found) > 0 {
		return found[0]
	}
	return nil
}

// named returns the master of the newest epoch, or nil if the Sentinels agree on no member.
func (c *Cluster) named() *Member {
	claim, agreed := deploy.NewestMaster(c.Claims)
	return c.find(func(m *Member) bool { return agreed && m.Addr == claim.Master })
}

func (c *Cluster) stamp(m *Member) uint64 { return c.Record.Number(m.Copy.Stamp) }

// hasBackup is also true for a stamp without keys, because the keys may have been deleted.
func (c *Cluster) hasBackup(m *Member) bool {
	return m.State == Stopped && (m.Copy.HasKeys || c.stamp(m) != 0)
}

// newestBackup returns the stopped member with the newest data, or nil if all are empty.
func (c *Cluster) newestBackup() *Member {
	backups := c.filter(c.hasBackup)
	if len(backups) == 0 {
		return nil
	}

	return slices.MaxFunc(backups, func(a, b *Member) int {
		return cmp.Or(cmp.Compare(c.stamp(a), c.stamp(b)), cmp.Compare(a.Epoch, b.Epoch), a.Files.Changed.Compare(b.Files.Changed))
	})
}

func (c *Cluster) lacks(m *Member, stamp uint64) bool { return c.Record.Lacks(m.Copy, stamp) }
