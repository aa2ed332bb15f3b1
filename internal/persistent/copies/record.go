// Package copies decides how the three members of a persistent instance start, which one is active,
// and when one is replaced. Galera orders their writes. DESIGN.md has the rules and their reasons.
package copies

import (
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/galera"
)

// Count is the number of members of an instance.
const Count = 3

// Record is what Raft keeps about the members of one instance. Its JSON is part of the data format.
type Record struct {
	// Identity is random. It tells this instance from an earlier one of the same name.
	Identity string `json:"identity"`
	// Certificate has the certificate and the key with which the members know each other, as PEM.
	Certificate string   `json:"certificate"`
	Members     []Member `json:"members"`
	// Orders is the number of the latest order to any member.
	Orders uint64 `json:"orders"`

	// Era counts the starts without a running member. Members of different eras cannot connect.
	Era uint64 `json:"era,omitempty"`
	// UUID is Galera's name for the history of writes. It is empty until a member has run.
	UUID string `json:"uuid,omitempty"`
	// Origin is the node whose database begins that history, if the instance had a single copy before.
	Origin wire.NodeName `json:"origin,omitempty"`
	// Floor is a position that a writer has synced. A start below it would lose acknowledged writes.
	Floor int64 `json:"floor,omitempty"`

	// ViewID is the latest view of this era that a member has reported. A report of an earlier one is outdated.
	ViewID int64 `json:"view_id,omitempty"`

	// Active is the member that takes queries. Term counts its changes.
	Active wire.NodeName `json:"active,omitempty"`
	Term   uint64        `json:"term,omitempty"`
	// Writers are the members that may have acknowledged a commit which no other has synced.
	Writers []wire.NodeName `json:"writers,omitempty"`

	// Solo lets a single member take queries. It is set by a forced move, with an Origin, and for a damaged member that
	// no other can join. It lasts until a second one is synced.
	Solo bool `json:"solo,omitempty"`
	// ForcedEra and ForcedAt describe the latest forced move. No database of that era or an earlier one is deleted.
	ForcedEra uint64    `json:"forced_era,omitempty"`
	ForcedAt  time.Time `json:"forced_at,omitzero"`

	// Recoveries counts the recoveries of Raft that this record knows of. No agent obeys it while there are more.
	Recoveries uint64 `json:"recoveries,omitempty"`
	// UnsureSince is the first term after a recovery. It is 0 once the members have shown what the lost entries did.
	UnsureSince uint64 `json:"unsure_since,omitempty"`
}

// Member is the place of one copy.
type Member struct {
	Node  wire.NodeName `json:"node"`
	Order Order         `json:"order"`
	// Ticket is random. A database is trusted only if it has the same ticket.
	Ticket string `json:"ticket,omitempty"`
	// WasComplete says that the member has been synced since it got its ticket. The name is that of the stored field.
	WasComplete bool `json:"was_complete,omitempty"`
	// Checked is what the database had when the current era began.
	Checked Position `json:"checked,omitzero"`
	// Away says that the member had left the others while they still ran.
	Away bool `json:"away,omitempty"`
	// MoveTo is the node that replaces this member as soon as that is safe.
	MoveTo wire.NodeName `json:"move_to,omitempty"`

	// Awaits is the number of the check that the others must pass before this member's database is replaced, or 0.
	Awaits uint64 `json:"awaits,omitempty"`
	// MayDiscard says that the member needs the room of its former databases, and that two others have passed that check.
	MayDiscard bool `json:"may_discard,omitempty"`
	// RenewedAt is when it was last placed again because of damage.
	RenewedAt time.Time `json:"renewed_at,omitzero"`
}

// Position says how far a database has come.
type Position struct {
	// Era is the latest era in which the database was started.
	Era   uint64 `json:"era,omitempty"`
	Seqno int64  `json:"seqno,omitempty"`
}

// Order tells a member's agent what to do. An agent starts nothing by itself, and at most once for each number.
type Order struct {
	Number uint64 `json:"number"`
	Action Action `json:"action"`
}

// Action is the content of an Order.
type Action string

const (
	// Place creates the member's folder, and sets any database in it aside.
	Place Action = "place"
	// Adopt is like Place, and then moves the database of the instance's single copy into the folder.
	Adopt Action = "adopt"
	// Stop keeps the server stopped.
	Stop Action = "stop"
	// Bootstrap starts the first member of an era.
	Bootstrap Action = "bootstrap"
	// Join starts a further member. It gets a full copy unless it is trusted.
	Join Action = "join"
	// Keep replaces Bootstrap or Join, under the same number, once the member has been synced.
	Keep Action = "keep"
)

// Report is what a member's agent last said.
type Report struct {
	// Order is the number of the order that the agent has obeyed.
	Order uint64 `json:"order"`
	State State  `json:"state"`
	// Problem says why the state is Failed, or why the server has ended.
	Problem string `json:"problem,omitempty"`
	// Address is where the server takes queries, and GaleraAddress where it meets the other members.
	Address       string `json:"address,omitempty"`
	GaleraAddress string `json:"galera_address,omitempty"`
	// Version is that of the server, or of the program that would start it.
	Version galera.Version `json:"version,omitempty"`
	// Size is about what a full copy of its database takes, in bytes.
	Size int64 `json:"size,omitempty"`
	// Files is set for a bucket whose members keep its bodies.
	Files Files `json:"files,omitzero"`

	Ticket string `json:"ticket,omitempty"`
	UUID   string `json:"uuid,omitempty"`
	// Position is exact for a stopped server. For a running one, it has the era, and a seqno that is synced.
	Position Position `json:"position,omitzero"`

	// Damage says what is proven to be wrong with its database. Passed is the latest check that it has passed: see Member.Awaits.
	Damage string `json:"damage,omitempty"`
	Passed uint64 `json:"passed,omitempty"`
	// NeedsCopy says that Galera has given up the database of a stopped server, as after a lost vote.
	NeedsCopy bool `json:"needs_copy,omitempty"`
	// WasRunning says that the agent has stopped the server on order, and has read this position straight afterwards.
	WasRunning bool `json:"was_running,omitempty"`

	// Term is the latest term that the agent has seen, and Open whether its server may take queries in it.
	Term uint64 `json:"term,omitempty"`
	Open bool   `json:"open,omitempty"`
	// TakenOver is the latest term in which this member has synced all that the other writers had committed.
	TakenOver uint64 `json:"taken_over,omitempty"`
	// Unfenced lists the writers that may have committed more since: see Record.OpenWriters.
	Unfenced []wire.NodeName `json:"unfenced,omitempty"`

	// The remaining fields are set for a running server.

	Primary bool `json:"primary,omitempty"`
	Synced  bool `json:"synced,omitempty"`
	// View lists the members that Galera has connected. ViewID grows with each change of a primary's view.
	View   []wire.NodeName `json:"view,omitempty"`
	ViewID int64           `json:"view_id,omitempty"`
	// Uncopied is a table of FrameDB's whose engine Galera does not copy.
	Uncopied string `json:"uncopied,omitempty"`
	// Outdated says that the server was started with other parameters than the instance has now.
	Outdated bool `json:"outdated,omitempty"`
}

// Files describes the folder of a bucket's member.
type Files struct {
	// Lacks says why the member may not have every body. It is empty if it has.
	Lacks string `json:"lacks,omitempty"`
	// IsLost says that only a move helps, unless the folder's disk returns.
	IsLost bool `json:"is_lost,omitempty"`
	// Size is about what the bucket's objects take, in bytes.
	Size int64 `json:"size,omitempty"`
}

// State is the state of a member's server.
type State string

const (
	// Stopped includes a member without a database, which has no ticket.
	Stopped State = "stopped"
	// Recovering means that the server has ended, and its position is being read.
	Recovering State = "recovering"
	// Starting means that the server runs and does not answer yet, as during a full copy.
	Starting State = "starting"
	Running  State = "running"
	// Failed means that the agent cannot tell what the member has. Nothing is decided from it.
	Failed State = "failed"
	// Removed means that the folder was deleted with the instance.
	Removed State = "removed"
)

// New returns the record of an instance whose members are yet to be created. origin is the one of the
// nodes that has the instance's single copy, or "" for a new instance.
func New(identity, certificate string, nodes []wire.NodeName, origin wire.NodeName) Record {
	r := Record{Identity: identity, Certificate: certificate, Origin: origin, Solo: origin != ""}
	for _, node := range nodes {
		action := Place
		if node == origin {
			action = Adopt
		}
		r.Members = append(r.Members, Member{Node: node, Order: r.nextOrder(action)})
	}
	return r
}

// Member returns the member on a node, or nil.
func (r *Record) Member(node wire.NodeName) *Member {
	for i := range r.Members {
		if r.Members[i].Node == node {
			return &r.Members[i]
		}
	}
	return nil
}

func (r *Record) nextOrder(action Action) Order {
	r.Orders++
	return Order{Number: r.Orders, Action: action}
}

func (r Record) clone() Record {
	r.Members, r.Writers = slices.Clone(r.Members), slices.Clone(r.Writers)
	return r
}

// Trusts reports whether a member's database is known to have no write that the instance lacks.
func (r *Record) Trusts(m *Member, report Report) bool {
	if m.Ticket == "" || report.Ticket != m.Ticket || report.UUID != r.UUID {
		return false
	}

	// Another disk of the same member has the same ticket, but may have writes that this era has dropped.
	at := report.Position
	return at.Era == r.Era || (at.Era == m.Checked.Era && at.Seqno <= m.Checked.Seqno)
}

// MayServe reports whether the member on a node may take queries. own describes its server now, and
// reports are those in Raft.
func (r *Record) MayServe(node wire.NodeName, own Report, reports map[wire.NodeName]Report) bool {
	if !r.isActive(node, own) {
		return false
	}

	// Galera's row locks hold only on one server, so the previous active member must be done.
	isConnected := func(writer wire.NodeName) bool { return slices.Contains(own.View, writer) }
	if !r.HasClosedOthers(own) && slices.ContainsFunc(r.OpenWriters(node, reports), isConnected) {
		return false
	}

	hasSecondCopy := slices.ContainsFunc(r.Members, func(m Member) bool {
		return m.Node != node && m.Order.Action == Keep && slices.Contains(own.View, m.Node)
	})
	return hasSecondCopy || (r.Solo && r.UUID != "")
}

// OpenWriters returns the writers beside a node whose agents have not said in this term that their servers take no queries.
func (r *Record) OpenWriters(node wire.NodeName, reports map[wire.NodeName]Report) (open []wire.NodeName) {
	for _, writer := range r.Writers {
		report := reports[writer]
		if hasClosed := report.State != Starting && report.Term == r.Term && !report.Open; writer != node && !hasClosed {
			open = append(open, writer)
		}
	}
	return open
}

// HasClosedOthers reports whether the active member has taken over, and no other can commit any more.
func (r *Record) HasClosedOthers(active Report) bool {
	return active.TakenOver == r.Term && len(active.Unfenced) == 0
}

// Fence returns the table by which the others close the member on a node.
func (r *Record) Fence(node wire.NodeName) galera.Fence {
	return galera.Fence(slices.IndexFunc(r.Members, func(m Member) bool { return m.Node == node }))
}

// MayTakeOverAlone reports whether the member on a node has all commits of the other writers, without a query.
// They have left Galera's view, and a server applies all that came before a view. But it cannot close them.
func (r *Record) MayTakeOverAlone(node wire.NodeName, own Report) bool {
	isConnected := func(writer wire.NodeName) bool { return writer != node && slices.Contains(own.View, writer) }
	return r.isActive(node, own) && own.Synced && !slices.ContainsFunc(r.Writers, isConnected)
}

func (r *Record) isActive(node wire.NodeName, own Report) bool {
	return node == r.Active && own.Primary && own.Position.Era == r.Era
}

// MayDelete reports whether a database of an era may be deleted once all members are synced.
// One from before a forced move may have writes that the instance has lost.
func (r *Record) MayDelete(era uint64) bool { return r.ForcedEra == 0 || era > r.ForcedEra }

// NeedsFormerMember reports whether a standby of an era that was moved away should keep running. Until its successor
// has entered Galera's view, the other two need its vote to survive a failure.
func (r *Record) NeedsFormerMember(era uint64) bool {
	isAwaited := func(m Member) bool { return m.Away && !m.WasComplete }
	return era == r.Era && !r.Solo && slices.ContainsFunc(r.Members, isAwaited)
}
