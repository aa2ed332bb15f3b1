//go:build !race

package copies

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/galera"
)

// world is a model of one instance: Raft's record, Galera, and the agents, servers and disks of four nodes.
// The decisions and the rules of a member are the real ones. A database is the list of its commits.
type world struct {
	random *rand.Rand
	flaw   flaw

	record  Record
	reports map[wire.NodeName]Report
	address wire.NodeName // the member that clients use
	wait    Wait
	nodes   []*node

	// lagging is the state of a voter that has fallen behind. A recovery of Raft goes back to it.
	lagging    *raftState
	recoveries uint64

	now     time.Time
	timers  timers
	counter int // numbers commits, tickets and histories
	// fences has the commits that close each server but the one of this place.
	fences map[int]galera.Fence

	// acknowledged has the commits that must survive, and those up to floorCommits must survive even a writer's disk.
	acknowledged   []int
	floorCommits   []int
	writerLostDisk bool
	forced         bool
	violation      error
	violatedAt     int // the length of trace at that time
	trace          []string
}

type raftState struct {
	record  Record
	reports map[wire.NodeName]Report
}

// flaw removes one rule, to show that the model needs it.
type flaw int

const (
	noFlaw flaw = iota
	withPCRecovery
	withoutTickets
	withoutWriters
	withoutRecoveries
	withoutVerifying
	withoutFormerMember
	withoutRunningWriter
	withoutFences
	withoutUnfenced
	withoutDamagedAlone
	withRunningStandby
	withoutVersions
)

type node struct {
	name     wire.NodeName
	agentUp  bool
	version  galera.Version
	draining bool
	isLost   bool
	isHung   bool // its agent is alive, and takes no step
	disk     disk
	spare    *disk // an earlier state of the disk
	server   *server
	// stoppedAt is what its agent has read after it stopped the server on order.
	stoppedAt Report
	passed    uint64 // Report.Passed
}

type disk struct {
	placed     bool
	order, era uint64 // galera.Notes
	ticket     string
	ticketEra  uint64
	uuid       string
	commits    []int
	// hasBadPage is the truth, and isMarked what the member knows.
	hasBadPage, isMarked bool
	needsCopy            bool
	// lastView is what pc.recovery would have saved.
	lastView []wire.NodeName
}

func (d disk) clone() *disk {
	d.commits = slices.Clone(d.commits)
	return &d
}

type server struct {
	era     uint64
	commits []int // those beyond the disk's are not synced
	group   *group
	// answers is false until it has joined once. isCopying is true during a full copy.
	answers, isCopying  bool
	isDisconnected      bool // it never joins again
	isCutOff, open      bool
	fence               galera.Fence
	takenOver, fencedIn uint64
	unfenced            []wire.NodeName
	floor               int64
}

// group is a primary component.
type group struct {
	era    uint64
	uuid   string
	viewID int64
}

func newWorld(seed uint64, flaw flaw) *world {
	w := &world{random: rand.New(rand.NewPCG(seed, 0)), flaw: flaw, reports: map[wire.NodeName]Report{}, fences: map[int]galera.Fence{}}
	for _, name := range []wire.NodeName{"a", "b", "c", "d"} {
		w.nodes = append(w.nodes, &node{name: name, agentUp: true})
	}

	// A third of the instances have had a single copy.
	var origin wire.NodeName
	if seed%3 == 0 {
		origin, w.acknowledged = "a", []int{w.next(), w.next()}
		w.node(origin).disk.commits = slices.Clone(w.acknowledged)
	}

	w.record = New("id", "", []wire.NodeName{"a", "b", "c"}, origin)
	return w
}

func (w *world) note(format string, args ...any) {
	w.trace = append(w.trace, fmt.Sprintf(format, args...))
}

func (w *world) fail(format string, args ...any) {
	if w.violation == nil {
		w.violation = fmt.Errorf(format, args...)
		w.note("%+v\n%+v", w.record, w.reports)
		w.violatedAt = len(w.trace)
	}
}

func (w *world) next() int {
	w.counter++
	return w.counter
}

func (w *world) node(name wire.NodeName) *node {
	return w.nodes[slices.IndexFunc(w.nodes, func(n *node) bool { return n.name == name })]
}

func (w *world) membersOf(g *group) (members []*node) {
	for _, n := range w.nodes {
		if g != nil && n.server != nil && n.server.group == g {
			members = append(members, n)
		}
	}
	return members
}

func (w *world) viewOf(g *group) (view []wire.NodeName) {
	for _, n := range w.membersOf(g) {
		view = append(view, n.name)
	}
	return view
}

func (w *world) changeView(g *group) {
	g.viewID++
	for _, n := range w.membersOf(g) {
		n.disk.lastView = w.viewOf(g)
	}
}

func (n *node) sync() { n.disk.commits = slices.Clone(n.server.commits) }

// leave takes a server out of its group. Without an orderly stop, the rest needs a majority.
func (w *world) leave(n *node, isOrderly bool) {
	g := n.server.group
	n.server.group = nil

	rest := w.membersOf(g)
	hasDatabase := slices.ContainsFunc(rest, func(other *node) bool { return !other.server.isCopying })
	if (len(rest) < 2 && !isOrderly) || !hasDatabase {
		for _, other := range rest {
			other.server.group = nil
		}
	} else {
		w.changeView(g)
	}
}

func (w *world) end(n *node, isOrderly bool) {
	if n.server == nil {
		return
	}
	if isOrderly && n.server.answers {
		n.sync()
		n.disk.lastView = nil
	}

	w.leave(n, isOrderly)
	n.server = nil
}

// apply adds commits to a server.
func (w *world) apply(s *server, commits ...int) {
	s.commits = append(s.commits, commits...)
	for _, commit := range commits {
		if from, isFence := w.fences[commit]; isFence && from != s.fence && w.flaw != withoutFences {
			s.open = false
		}
	}
}

// commit lets a client write. It may have the address of any member.
func (w *world) commit(n *node) {
	if w.address != "" && w.random.IntN(2) == 0 {
		n = w.node(w.address)
	}
	if n.server == nil || n.server.group == nil || !n.server.open {
		return
	}

	isOutdated := w.forced || w.record.Recoveries != w.recoveries || w.flaw == withoutRecoveries
	if !isOutdated && n.server.era == w.record.Era && !slices.Contains(w.record.Writers, n.name) {
		w.fail("former: %s commits, and is not among the writers", n.name)
	}

	commit := w.next()
	for _, m := range w.membersOf(n.server.group) {
		w.apply(m.server, commit)
		if m != n && m.server.open && !w.forced {
			w.fail("two: %s and %s both take queries", n.name, m.name)
		}
	}

	// A slow commit is not yet synced or acknowledged when the next fault comes.
	if n.server.era >= w.record.Era && w.random.IntN(2) == 0 {
		n.sync()
		w.acknowledged = append(w.acknowledged, commit)
	}
}

// galera lets a server sync, join, finish its full copy, or give up.
func (w *world) galera(n *node) {
	s := n.server
	if s != nil && s.answers && w.random.IntN(4) == 0 {
		n.sync() // as InnoDB does each second
	}
	if s == nil || s.isCutOff || s.isDisconnected || (s.group != nil && !s.isCopying) {
		return
	}

	var donor *node
	for _, other := range w.nodes {
		isNamed := !other.disk.isMarked && !other.version.IsNewerThan(n.version)
		if o := other.server; o != nil && o.group != nil && o.era == s.era && !o.isCopying && (donor == nil || isNamed) {
			donor = other
		}
	}

	switch {
	case donor == nil && !s.answers:
		w.end(n, false)
	case donor == nil:
	case s.isCopying && s.group == nil:
		w.end(n, false)
	case s.isCopying && donor.disk.hasBadPage && w.flaw != withoutVerifying:
		w.note("%s finds a bad page, and gives no copy", donor.name)
		donor.disk.isMarked = true
		w.end(n, false)
	case s.isCopying && donor.version.IsNewerThan(n.version):
		w.note("%s refuses the copy of %s, which is newer", n.name, donor.name)
		w.end(n, false)
	case s.isCopying:
		w.finishCopy(n, donor)
	default:
		w.join(n, donor.server)
	}
}

func (w *world) finishCopy(n, donor *node) {
	s := n.server
	s.commits, s.isCopying, s.answers = slices.Clone(donor.server.commits), false, true
	n.disk.uuid, n.disk.ticket = s.group.uuid, ""
	n.disk.hasBadPage, n.disk.isMarked, n.disk.needsCopy = donor.disk.hasBadPage, false, false
	n.sync()

	w.note("%s has a full copy", n.name)
	if n.disk.hasBadPage {
		w.fail("spread: %s has got the bad page of %s", n.name, donor.name)
	}
}

// check reads the pages of a member, as the slow check does at any time.
func (w *world) check(n *node) {
	n.disk.isMarked = n.disk.hasBadPage
	if !n.disk.hasBadPage {
		n.passed = w.record.WantedCheck(n.name)
	}
}

func (w *world) join(n *node, donor *server) {
	s := n.server
	isSameHistory := n.disk.uuid == donor.group.uuid
	if isSameHistory && len(s.commits) > len(donor.commits) {
		w.end(n, false)
		return
	}

	s.group = donor.group
	w.changeView(s.group)
	if !s.answers && (!isSameHistory || n.disk.needsCopy || w.random.IntN(4) == 0) {
		s.isCopying, n.disk.needsCopy = true, true
		w.note("%s begins a full copy", n.name)
		return
	}

	// Galera compares only the positions.
	w.apply(s, donor.commits[len(s.commits):]...)
	s.answers = true
	w.note("%s joins", n.name)
	if !slices.Equal(s.commits, donor.commits) {
		w.fail("fork: %s has other commits than its donor", n.name)
	}
}

// recoverPrimary is what the default of pc.recovery does: the members of a saved view form a primary by themselves.
func (w *world) recoverPrimary() {
	var stopped []*node
	for _, n := range w.nodes {
		if n.server != nil && n.server.group != nil {
			return
		}
		if n.server == nil && n.agentUp && n.disk.ticket != "" && len(n.disk.lastView) > 0 {
			stopped = append(stopped, n)
		}
	}
	if len(stopped) < 2 {
		return
	}

	w.note("pc.recovery restarts %s and %s", stopped[0].name, stopped[1].name)
	w.start(stopped[0], &group{era: stopped[0].disk.era, uuid: stopped[0].disk.uuid, viewID: int64(w.next())})
	w.start(stopped[1], nil)
}

func (w *world) start(n *node, g *group) {
	n.server = &server{era: n.disk.era, commits: slices.Clone(n.disk.commits), group: g, answers: g != nil}
}

func (w *world) stoppedReport(n *node) Report {
	if n.disk.ticket == "" || n.disk.ticketEra == 0 {
		return Report{State: Stopped}
	}

	position := Position{n.disk.ticketEra, int64(len(n.disk.commits))}
	return Report{State: Stopped, Ticket: n.disk.ticket, UUID: n.disk.uuid, Position: position, NeedsCopy: n.disk.needsCopy}
}

// agent is one step of package member.
func (w *world) agent(n *node) {
	own := w.record.Member(n.name)
	switch {
	case !n.agentUp || n.isHung || w.record.Recoveries != w.recoveries:
		return
	case own == nil:
		if s := n.server; s != nil && (s.open || s.group == nil || !w.record.NeedsFormerMember(s.era) || w.flaw == withoutFormerMember) {
			w.end(n, true)
		}
		return
	}

	var report Report
	switch order := own.Order; {
	case !n.disk.placed && order.Action != Place && order.Action != Adopt:
		report.State, report.Problem, report.Open = Failed, "its directory is missing", n.server != nil
	case n.disk.order != order.Number && order.Action != Keep:
		w.carryOut(n, own)
		return
	case n.server == nil:
		report = w.stoppedReport(n)
		report.WasRunning = n.stoppedAt.Ticket != "" && n.stoppedAt.Ticket == report.Ticket && n.stoppedAt.Position == report.Position
	case !n.server.answers:
		report.State = Starting
	default:
		report = w.attend(n, own)
	}

	if w.flaw != withoutVerifying && w.random.IntN(8) == 0 {
		w.check(n)
	}
	report.Passed = n.passed
	if w.flaw != withoutVersions {
		report.Version = n.version
	}
	if n.disk.isMarked {
		report.Damage = "a bad page"
	}

	// The report may be lost, as when there is no leader.
	report.Order, report.Term, report.Address = own.Order.Number, w.record.Term, string(n.name)
	if w.random.IntN(8) > 0 {
		w.reports[n.name] = report
	}
}

func (w *world) carryOut(n *node, own *Member) {
	w.note("%s obeys %v", n.name, own.Order)
	wasRunning := n.server != nil
	w.end(n, true)
	n.disk.order = own.Order.Number

	found := w.stoppedReport(n)
	if own.Order.Action != Stop {
		n.stoppedAt = Report{}
	} else if wasRunning && w.flaw != withoutRunningWriter {
		n.stoppedAt = found
	}

	isTrusted := w.record.Trusts(own, found) || (w.flaw == withoutTickets && found.Ticket != "")
	switch action := own.Order.Action; {
	case action == Place:
		n.disk = disk{placed: true, order: own.Order.Number}
	case action == Adopt && !n.disk.placed:
		n.disk.placed, n.disk.ticket = true, "adopted"
	case action == Stop || action == Adopt:
	case action == Bootstrap && w.record.UUID == "" && w.record.Origin == n.name:
		n.disk.era, n.disk.uuid = w.record.Era, fmt.Sprint("history", w.next())
		w.start(n, &group{era: w.record.Era, uuid: n.disk.uuid})
	case action == Bootstrap && w.record.UUID == "":
		n.disk = disk{placed: true, order: own.Order.Number, era: w.record.Era, uuid: fmt.Sprint("history", w.next())}
		w.start(n, &group{era: w.record.Era, uuid: n.disk.uuid})
	case action == Bootstrap && isTrusted && found.Position == own.Checked:
		n.disk.era, n.disk.ticketEra, n.disk.needsCopy = w.record.Era, w.record.Era, false
		w.start(n, &group{era: w.record.Era, uuid: n.disk.uuid})
	case action == Join && isTrusted:
		n.disk.era, n.disk.ticketEra = w.record.Era, w.record.Era
		w.start(n, nil)
	case action == Join:
		n.disk = disk{placed: true, order: own.Order.Number, era: w.record.Era}
		w.start(n, nil)
	}
}

func (w *world) attend(n *node, own *Member) Report {
	s := n.server
	report := Report{State: Running, UUID: n.disk.uuid, Position: Position{Era: s.era}}
	if s.group != nil {
		report.Primary, report.Synced, report.View, report.ViewID = true, true, w.viewOf(s.group), s.group.viewID
	}

	wasOpen := s.open
	report.TakenOver, report.Unfenced = s.takenOver, s.unfenced
	s.open = w.record.MayServe(n.name, report, w.reports)
	if s.open && !wasOpen {
		s.fence, s.fencedIn = w.record.Fence(n.name), 0
	}
	if report.Primary && s.era == w.record.Era && own.Ticket != "" && n.disk.ticket != own.Ticket {
		n.sync()
		n.disk.ticket, n.disk.ticketEra = own.Ticket, s.era
	}

	if s.open || w.record.MayTakeOverAlone(n.name, report) {
		w.syncAsWriter(n)
	}
	if s.open && !wasOpen {
		w.expect(n, w.acknowledged)
	}

	report.Open, report.Ticket, report.TakenOver, report.Position.Seqno = s.open, n.disk.ticket, s.takenOver, s.floor
	report.Unfenced = s.unfenced
	return report
}

func (w *world) syncAsWriter(n *node) {
	s, term := n.server, w.record.Term
	mustFence := s.open && s.fencedIn != term
	if mustFence {
		commit := w.next()
		w.fences[commit], s.fencedIn = s.fence, term
		for _, m := range w.membersOf(s.group) {
			w.apply(m.server, commit)
		}
	}

	var unfenced []wire.NodeName
	if s.fencedIn != term && w.flaw != withoutUnfenced {
		unfenced = w.record.OpenWriters(n.name, w.reports)
	}
	if mustFence || s.takenOver != term || !slices.Equal(unfenced, s.unfenced) || w.random.IntN(4) == 0 {
		n.sync()
		s.takenOver, s.unfenced, s.floor = term, unfenced, int64(len(s.commits))
	}
}

func (w *world) expect(n *node, commits []int) {
	for _, commit := range commits {
		if !w.forced && !slices.Contains(n.server.commits, commit) {
			w.fail("loss: %s takes queries without the acknowledged commit %d", n.name, commit)
		}
	}

	if w.forced {
		w.acknowledged = slices.DeleteFunc(w.acknowledged, func(commit int) bool { return !slices.Contains(n.server.commits, commit) })
		w.floorCommits, w.forced = nil, false
	}
}

func (w *world) facts() Facts {
	facts := Facts{
		Reports: w.reports, Alive: map[wire.NodeName]bool{}, Draining: map[wire.NodeName]bool{},
		Lost: map[wire.NodeName]bool{}, Recoveries: w.recoveries,
	}
	for _, n := range w.nodes {
		facts.Alive[n.name], facts.Draining[n.name], facts.Lost[n.name] = n.agentUp, n.draining, n.isLost
		if n.agentUp && w.record.Member(n.name) == nil {
			facts.Free = append(facts.Free, n.name)
		}
	}

	w.timers.complete(&facts, &w.record, w.now)
	facts.NewTicket = fmt.Sprint("ticket", w.next())
	return facts
}

// decide is one step of the coordinator.
func (w *world) decide() {
	w.now = w.now.Add(5 * time.Second)
	facts := w.facts()
	decision := Decide(w.record, facts)
	if w.flaw == withoutWriters && decision.Wait.Cause == ForWriter {
		decision.Record.Writers = nil
	}
	if w.flaw == withRunningStandby && decision.Wait.Cause == ForWriter {
		w.trustRunningStandby(&decision.Record)
	}
	if w.flaw == withoutDamagedAlone {
		decision.Record.Solo = decision.Record.Solo && w.record.Solo
	}
	w.timers.note(&w.record, &decision, w.now)
	if address := Describe("rows", decision, facts).Address; address != "" {
		w.address = wire.NodeName(address)
	}

	old := w.record
	w.wait = decision.Wait
	w.setRecord(decision.Record)

	switch {
	case w.record.Era != old.Era && !w.record.isUnsure() && w.writerLostDisk:
		// The limit of the promises: a stop of all that also destroys the writer's disk loses the last puts.
		kept := w.node(w.record.Active).disk.commits
		w.acknowledged = slices.DeleteFunc(w.acknowledged, func(commit int) bool {
			return !slices.Contains(kept, commit) && !slices.Contains(w.floorCommits, commit)
		})
	case w.record.Floor > old.Floor && w.node(w.record.Active).server != nil && !w.writerLostDisk:
		commits := w.node(w.record.Active).server.commits
		w.floorCommits = slices.Clone(commits[:min(len(commits), int(w.record.Floor))])
	}

	if active := w.record.Active; w.record.Term != old.Term || len(old.Writers) > len(w.record.Writers) {
		w.note("era %d, term %d: %s is active, and the writers are %v", w.record.Era, w.record.Term, active, w.record.Writers)
	}
}

// trustRunningStandby does without the writer if a standby ran beside it until its order to stop, and the third did not.
func (w *world) trustRunningStandby(record *Record) {
	for _, m := range record.Members {
		if report := w.reports[m.Node]; report.WasRunning && report.Order == m.Order.Number && !m.Away {
			record.Writers = []wire.NodeName{m.Node}
		}
	}
}

func (w *world) setRecord(record Record) {
	old := w.record
	w.record = record
	for i, m := range record.Members {
		// The limit of the promises: a recovery must not lose the placement of a member.
		if before := old.Member(m.Node); m.Order.Action == Place && (before == nil || before.Order != m.Order) {
			w.lagging = nil
		}
		if record.Member(m.Node) != &record.Members[i] {
			w.fail("%s has two members", m.Node)
		}
	}
	maps.DeleteFunc(w.reports, func(name wire.NodeName, _ Report) bool { return record.Member(name) == nil })
}

func (w *world) move(from, to wire.NodeName, force bool) error {
	record, err := Move(w.record, w.facts(), wire.MoveStorage{From: from, To: to, Force: force}, time.Unix(int64(w.next()), 0))
	if err != nil {
		return err
	}

	w.note("move from %s to %q, force: %v", from, to, force)
	w.forced = w.forced || record.ForcedAt != w.record.ForcedAt
	w.setRecord(record)
	return nil
}
