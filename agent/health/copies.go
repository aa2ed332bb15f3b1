package health

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/naming"
	"github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

// measuringNode returns the node that tells an instance how much it may write. Of three copies, only the
// active member has the table for that, because Galera does not copy it.
func measuringNode(p *wire.PersistentInstance) wire.NodeName {
	if !p.Layout().HasCopies {
		return p.Status.Owner
	}

	for _, m := range p.Members {
		if m.Active && m.Synced && p.Status.ObservedGeneration > 0 && p.Status.Phase != wire.PhaseRemoving {
			return m.Node
		}
	}
	return ""
}

// MemberRoom is what the members on a node may still write, in bytes.
type MemberRoom struct {
	Bytes int64
	// Last includes the part of storage_min_free that the fullest of three members may use.
	Last int64
}

// memberDisk is the disk of one database.
type memberDisk struct {
	sqlstore.Disk
	node wire.NodeName
	last int64 // see MemberRoom
}

func (d memberDisk) room() int64 { return d.Free - d.MinFree }

// memberDisks returns this node's disk and those of the other complete members, the fullest first.
func (s *SpaceMonitor) memberDisks(p *wire.PersistentInstance, own sqlstore.Disk) []memberDisk {
	disks := []memberDisk{{Disk: own, node: s.Node}}
	for _, m := range p.Members {
		switch room, isKnown := s.RoomOn(m.Node); {
		case m.Node == s.Node:
			disks[0].last = room.Last
		case m.Synced && isKnown:
			whyFull := fmt.Sprintf("node %s, which has a copy, needs more free space", m.Node)
			disk := sqlstore.Disk{Free: own.MinFree + room.Bytes, MinFree: own.MinFree, WhyFull: whyFull}
			disks = append(disks, memberDisk{Disk: disk, node: m.Node, last: room.Last})
		}
	}

	slices.SortStableFunc(disks, func(a, b memberDisk) int { return cmp.Compare(a.room(), b.room()) })
	return disks
}

// limitingDisk returns the disk that decides whether a put fits. Each write goes to all databases. But the death of
// one of three would stop nothing, so the fullest may use its last room.
func limitingDisk(disks []memberDisk) memberDisk {
	fullest := disks[0]
	switch {
	case len(disks) < copies.Count:
		return fullest
	case fullest.last > max(disks[1].room(), 0):
		return disks[1]
	case fullest.last >= fullest.room():
		fullest.Free, fullest.MinFree = fullest.last, 0
	}
	return fullest
}

func fullMemberFinding(p *wire.PersistentInstance, node wire.NodeName) wire.Finding {
	return wire.Finding{Grade: wire.GradeWarning, Check: findings.Disk, Node: node, Storage: p.ID,
		What:    fmt.Sprintf("%s will soon refuse puts: the disk of node %s is full, and its database is using up storage_min_free", naming.Instance(p), node),
		Remedy:  "Free some space on that node, or move its copy.",
		Command: copies.MoveCommand(p.ID, p.Layout().IsBucket(), node)}
}
