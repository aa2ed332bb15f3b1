package copies

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/raftterm"
	"github.com/framedb/framedb/raftstore/state"
)

// emptySize is what a member takes on disk before it has any rows, rounded up.
const emptySize = 256 << 20

// Nodes is what an agent knows about the others, beyond the store.
type Nodes struct {
	Alive map[wire.NodeName]bool
	// WithGalera has the nodes whose agents found MariaDB and Galera when they started.
	WithGalera map[wire.NodeName]bool
	// Room has the bytes that such a node has free beyond storage_min_free.
	Room map[wire.NodeName]int64
	// FilesRoom is like Room, for the files of buckets.
	FilesRoom map[wire.NodeName]int64
	// DatabasesPerPod is set on Kubernetes, where the memory of an agent's pod limits its databases.
	DatabasesPerPod *int
	// RaftTerm is the current one.
	RaftTerm uint64
}

// RoomToPublish returns what an agent should tell the others of its room. That is a little less than it has,
// so that few changes need a message.
func RoomToPublish(published, room int64) int64 {
	if room < published || room > published+published/4 {
		return room - room/16
	}
	return published
}

// SizeToReport returns a size that stays as it was until it is wrong by a tenth, so that growth needs few reports.
func SizeToReport(reported, size int64) int64 {
	if size > reported || size < reported-reported/5 {
		return size + size/10
	}
	return reported
}

// NodeRules says which nodes can take a member.
const NodeRules = "a member's node must be alive, have the tag, be neither draining nor ephemeral, and have room, and MariaDB with galera-4"

// Eligible returns the nodes of a tag that can take a member, those with the fewest members first.
func (n Nodes) Eligible(view *state.View, tag wire.NodeTag) (eligible []wire.NodeName) {
	for _, node := range view.Nodes() {
		if node.Carries(tag) && n.WhyUnfit(view, node) == "" {
			eligible = append(eligible, node.Name)
		}
	}

	load := map[wire.NodeName]int{}
	for _, row := range view.PersistentInstances() {
		for _, m := range row.Members {
			load[m.Node]++
		}
	}

	slices.SortStableFunc(eligible, func(a, b wire.NodeName) int { return cmp.Compare(load[a], load[b]) })
	return eligible
}

// WhyUnfit says why a node cannot take a further member, or returns "".
func (n Nodes) WhyUnfit(view *state.View, node *wire.Node) string {
	inPod := n.DatabasesPerPod != nil
	switch {
	case !n.Alive[node.Name]:
		return "does not answer"
	case node.Draining:
		return "is draining"
	case node.Ephemeral:
		return "is ephemeral"
	case !n.WithGalera[node.Name] && inPod:
		return "lacks Galera (use an image of deploy/Dockerfile, or install galera-4 before make image)"
	case !n.WithGalera[node.Name]:
		return "lacks Galera (apt-get install mariadb-server-core galera-4, and restart its agent)"
	case n.Room[node.Name] < emptySize:
		return fmt.Sprintf("needs %d MiB of free disk beyond storage_min_free", emptySize>>20)
	case inPod && DatabasesInPod(view.PersistentInstances(), node.Name) >= *n.DatabasesPerPod:
		return "lacks the memory for another database (raise resources.limits.memory of the chart or of the DaemonSet framedb-agent by 1Gi)"
	}
	return ""
}

// DatabasesInPod counts the servers that the agent's pod on a node runs for some instances.
func DatabasesInPod(rows []*wire.PersistentInstance, node wire.NodeName) (n int) {
	for _, row := range rows {
		isOfBucket := row.InAgentPod() && cmp.Or(row.Bodies.Node, row.Status.Owner) == node
		if _, isMember := MemberOn(row, node); isMember || isOfBucket {
			n++
		}
	}
	return n
}

// MemberOn returns an instance's member on a node.
func MemberOn(row *wire.PersistentInstance, node wire.NodeName) (member wire.StorageMember, found bool) {
	for _, m := range row.Members {
		if m.Node == node {
			return m, true
		}
	}
	return member, false
}

// Synced counts the members whose databases have all writes.
func Synced(row *wire.PersistentInstance) (n int) {
	for _, m := range row.Members {
		if m.Synced {
			n++
		}
	}
	return n
}

// IsEnding reports whether the removal of an instance has come to its members. A bucket first deletes
// its bodies in a store, which only its database knows.
func IsEnding(row *wire.PersistentInstance) bool {
	needsDatabase := row.Layout().Kind == wire.FilesInStore && !row.Status.StoreEmptied && !row.Status.KeepData
	return row.Status.Phase == wire.PhaseRemoving && !needsDatabase
}

// Facts returns the facts of an instance that need no memory of earlier ones.
func (n Nodes) Facts(view *state.View, s *Stored) Facts {
	facts := Facts{
		Reports: s.Reports, Alive: n.Alive, Recoveries: raftterm.Recoveries(n.RaftTerm), Now: time.Now(),
		IsBucket: s.Row.Layout().IsBucket(), HasFiles: s.Row.Layout().Kind == wire.FilesOnMembers,
		Draining: map[wire.NodeName]bool{}, Lost: map[wire.NodeName]bool{}, Cramped: map[wire.NodeName]bool{},
	}

	var size, filesSize int64
	for _, m := range s.Record.Members {
		node, isRegistered := view.Node(m.Node)
		facts.Draining[m.Node] = isRegistered && node.Draining
		facts.Lost[m.Node] = !isRegistered || node.Deleted
		size, filesSize = max(size, s.Reports[m.Node].Size), max(filesSize, s.Reports[m.Node].Files.Size)
	}
	for node, room := range n.Room {
		facts.Cramped[node] = n.Alive[node] && n.WithGalera[node] && room < size
	}

	facts.Free = slices.DeleteFunc(n.Eligible(view, s.Row.NodeTag), func(node wire.NodeName) bool {
		return s.Record.Member(node) != nil || facts.Cramped[node] || n.FilesRoom[node] < filesSize
	})
	return facts
}
