package copies

import (
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
)

var threeNodes = []wire.NodeName{"a", "b", "c"}

// whole returns an instance whose three members are complete. a is active.
func whole() (Record, Facts) {
	record := Record{Era: 2, UUID: "history", Floor: 5, Active: "a", Term: 3, Writers: []wire.NodeName{"a"}, Orders: 1}
	facts := Facts{Reports: map[wire.NodeName]Report{}, Alive: map[wire.NodeName]bool{}, NewTicket: "new"}

	for _, node := range threeNodes {
		record.Members = append(record.Members, Member{Node: node, Order: Order{1, Keep}, Ticket: string(node), WasComplete: true})
		facts.Alive[node] = true
		facts.Reports[node] = Report{
			Order: 1, State: Running, Ticket: string(node), UUID: "history", Position: Position{Era: 2},
			Term: 3, Primary: true, Synced: true, View: threeNodes, ViewID: 1,
		}
	}
	return record, facts
}

func stoppedAt(ticket wire.NodeName, era uint64, seqno int64) Report {
	return Report{Order: 1, State: Stopped, Ticket: string(ticket), UUID: "history", Position: Position{era, seqno}}
}

// stop ends a member of a whole instance, and lets the others see that.
func stop(facts Facts, stopped wire.NodeName) {
	for node, report := range facts.Reports {
		report.View = slices.DeleteFunc(slices.Clone(threeNodes), func(other wire.NodeName) bool { return other == stopped })
		facts.Reports[node] = report
	}
	facts.Reports[stopped] = stoppedAt(stopped, 2, 5)
}

// memberStates returns each kind of report. The zero one stands for a silent agent.
func memberStates(node wire.NodeName) []Report {
	running := Report{Order: 1, State: Running, Ticket: string(node), UUID: "history", Position: Position{Era: 2}}
	primary := running
	primary.Primary, primary.Synced, primary.View = true, true, threeNodes
	alone := primary
	alone.View, alone.ViewID = []wire.NodeName{node}, 2

	return []Report{
		{}, {Order: 1, State: Failed}, {Order: 1, State: Stopped}, {Order: 1, State: Recovering}, {Order: 1, State: Starting},
		stoppedAt(node, 2, 4), stoppedAt(node, 2, 5), stoppedAt(node, 2, 6), stoppedAt(node, 1, 7), stoppedAt("withdrawn", 2, 7),
		running, primary, alone,
	}
}

func TestDecideKeepsItsRulesInAllStates(t *testing.T) {
	eras := 0
	for _, a := range memberStates("a") {
		for _, b := range memberStates("b") {
			for _, c := range memberStates("c") {
				for _, writers := range [][]wire.NodeName{{"a"}, {"a", "b"}} {
					for _, waited := range []time.Duration{0, primaryTimeout, lastMemberTimeout} {
						record, facts := whole()
						record.Writers, facts.WithoutPrimary = writers, waited
						for i, report := range []Report{a, b, c} {
							facts.Reports[threeNodes[i]], facts.Alive[threeNodes[i]] = report, report.State != ""
						}

						before := record.clone()
						decision := Decide(record, facts)
						if !reflect.DeepEqual(record, before) {
							t.Fatalf("got the argument %+v, want it unchanged", record)
						}
						if err := checkDecision(record, facts, decision); err != nil {
							t.Fatalf("%v\nreports: %+v\nwriters: %v\ndecision: %+v", err, facts.Reports, writers, decision)
						}
						eras += int(decision.Record.Era - record.Era)
					}
				}
			}
		}
	}

	if eras == 0 {
		t.Error("got no cold start, want some")
	}
}

func checkDecision(old Record, facts Facts, decision Decision) error {
	next := decision.Record
	if !decision.HasPrimary && Describe("rows", decision, facts).Reason == "" {
		return errors.New("a wait has no reason")
	}
	if !slices.Contains(next.Writers, next.Active) {
		return errors.New("the active member is no writer")
	}

	joins := 0
	for _, m := range next.Members {
		if m.Order.Action == Join {
			joins++
		}
		if m.Order.Action == Join && (!decision.HasPrimary || slices.Contains(next.Writers, m.Node)) {
			return errors.New("a writer joins, or a member joins nobody")
		}
	}
	if joins > 1 {
		return errors.New("two members join at once")
	}
	if next.Era == old.Era {
		return nil
	}

	first, trusted, silent := facts.Reports[next.Active], 0, 0
	for _, m := range next.Members {
		report := facts.Reports[m.Node]
		isTrusted := report.State == Stopped && report.Ticket == string(m.Node) && report.Position.Era == old.Era
		switch {
		case !slices.Contains([]State{"", Failed, Stopped}, report.State):
			return errors.New("an era begins while a member runs")
		case isTrusted != (m.Ticket != ""):
			return errors.New("the tickets are not those of the trusted members")
		case !isTrusted && slices.Contains(old.Writers, m.Node):
			return errors.New("an era begins without a writer")
		case isTrusted && report.Position.Seqno > first.Position.Seqno:
			return errors.New("an era begins below a trusted member")
		case report.State == "" && facts.WithoutPrimary < lastMemberTimeout:
			return errors.New("an era begins without the wait for the last member")
		case isTrusted:
			trusted++
		case report.State != Stopped:
			silent++
		}
	}

	if first.Position.Seqno < old.Floor || (trusted < 2 && silent > 0) {
		return errors.New("an era begins below the floor, or without a second member that may exist")
	}
	return nil
}

func TestLostMemberIsReplacedOnlyBesideTwoOthers(t *testing.T) {
	record, facts := whole()
	facts.Alive["c"], facts.Lost = false, map[wire.NodeName]bool{"c": true}
	nodeOfThird := func() wire.NodeName { return Decide(record, facts).Record.Members[2].Node }

	if got := nodeOfThird(); got != "c" {
		t.Errorf("without a free node: got %s, want c", got)
	}

	facts.Free = []wire.NodeName{"d"}
	if got := nodeOfThird(); got != "d" {
		t.Errorf("got %s, want d", got)
	}

	record.Writers = []wire.NodeName{"a", "c"}
	if got := nodeOfThird(); got != "c" {
		t.Errorf("while it may have the last writes: got %s, want c", got)
	}

	record.Writers, facts.Alive["b"] = []wire.NodeName{"a"}, false
	if got := nodeOfThird(); got != "c" {
		t.Errorf("with one other copy: got %s, want c", got)
	}
}

func TestTimersCountANodeAsLostAndLetFailedStartsRest(t *testing.T) {
	record, facts := whole()
	facts.Alive["c"], facts.Lost = false, map[wire.NodeName]bool{}
	start := time.Unix(1, 0)
	clock := timers{primarySeen: start}

	for _, c := range []struct {
		after  time.Duration
		isLost bool
	}{{0, false}, {lostAfter - 1, false}, {lostAfter, true}} {
		clock.complete(&facts, &record, start.Add(c.after))
		if facts.Lost["c"] != c.isLost || facts.Lost["a"] {
			t.Errorf("after %v: got %v as lost, want c: %v", c.after, facts.Lost, c.isLost)
		}
	}

	for _, rest := range []time.Duration{firstRest, 2 * firstRest} {
		decision := Decision{Record: record.clone()}
		decision.Record.Members[1].Order = decision.Record.nextOrder(Join)
		clock.note(&record, &decision, start)
		record = decision.Record

		for after, want := range map[time.Duration]bool{rest - 1: true, rest: false} {
			if clock.complete(&facts, &record, start.Add(after)); facts.Resting["b"] != want {
				t.Errorf("%v after a start: got resting: %v, want %v", after, !want, want)
			}
		}
	}
}

func TestOutdatedMembersRestartOneAtATimeAndTheActiveOneLast(t *testing.T) {
	record, facts := whole()
	for node, report := range facts.Reports {
		report.Outdated = true
		facts.Reports[node] = report
	}

	record = Decide(record, facts).Record
	record = Decide(record, facts).Record
	var got []Action
	for _, m := range record.Members {
		got = append(got, m.Order.Action)
	}
	if want := []Action{Keep, Stop, Keep}; !slices.Equal(got, want) || record.Active != "a" {
		t.Errorf("got the orders %v with %s active, want %v with a", got, record.Active, want)
	}
}

func TestMoveRefusesWhatWouldLoseData(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Record, *Facts)
		move   wire.MoveStorage
		field  string
	}{
		"no member":      {func(*Record, *Facts) {}, wire.MoveStorage{From: "x"}, "from"},
		"no free node":   {func(_ *Record, f *Facts) { f.Free = nil }, wire.MoveStorage{From: "b"}, "to"},
		"another member": {func(*Record, *Facts) {}, wire.MoveStorage{From: "b", To: "c"}, "to"},
		"a taken target": {func(r *Record, _ *Facts) { r.Members[2].MoveTo = "d" }, wire.MoveStorage{From: "b", To: "d"}, "to"},
		"one other copy": {func(_ *Record, f *Facts) { f.Alive["c"] = false }, wire.MoveStorage{From: "b"}, "from"},
		"the origin":     {func(r *Record, _ *Facts) { r.Origin, r.UUID = "a", "" }, wire.MoveStorage{From: "a", Force: true}, "from"},
		"the last database": {
			func(r *Record, f *Facts) {
				r.Members[1].WasComplete, r.Members[2].WasComplete = false, false
				f.Reports["b"], f.Reports["c"] = Report{Order: 1, State: Starting}, Report{}
			}, wire.MoveStorage{From: "a", Force: true}, "from",
		},
	} {
		record, facts := whole()
		facts.Free = []wire.NodeName{"d"}
		c.change(&record, &facts)

		if _, err := Move(record, facts, c.move, time.Now()); err == nil || wire.AsError(err).Field != c.field {
			t.Errorf("%s: got %v, want a refusal of %s", name, err, c.field)
		}
	}
}

func TestForcedMoveKeepsTheDatabasesOfItsEra(t *testing.T) {
	record, facts := whole()
	facts.Alive["a"], facts.Alive["b"] = false, false

	forced, err := Move(record, facts, wire.MoveStorage{From: "a", Force: true}, time.Now())
	if err != nil || !record.MayDelete(2) || forced.MayDelete(2) || !forced.MayDelete(3) {
		t.Errorf("got %+v and %v, want that only the databases up to era 2 are kept", forced, err)
	}
}

func TestColdStartPassesAMemberThatHangs(t *testing.T) {
	record, facts := whole()
	record.ViewID, facts.WithoutPrimary = 2, lastMemberTimeout // the report of c is from an earlier view
	facts.Reports["a"], facts.Reports["b"] = stoppedAt("a", 2, 6), stoppedAt("b", 2, 5)

	record = Decide(record, facts).Record
	if got := record.Members[2].Order.Action; got != Stop || record.Era != 2 {
		t.Errorf("got the order %s in era %d, want that it waits for the stop of c", got, record.Era)
	}

	facts.Stuck = map[wire.NodeName]bool{"c": true}
	if record = Decide(record, facts).Record; record.Era != 3 || record.Members[2].Ticket != "" {
		t.Errorf("got %+v, want a new era without the ticket of c", record)
	}
}

func TestColdStartBlamesNoDiskWhileTheChosenMemberIsSilent(t *testing.T) {
	record, facts := whole()
	facts.Reports["a"], facts.Reports["b"], facts.Reports["c"] = stoppedAt("a", 2, 5), stoppedAt("b", 2, 5), stoppedAt("c", 2, 6)
	record = Decide(record, facts).Record

	for _, m := range record.Members[:2] {
		changeReport(facts, m.Node, func(r *Report) { r.Order = m.Order.Number })
	}
	facts.Stuck = map[wire.NodeName]bool{"c": true}

	if got, want := Decide(record, facts).Wait, (Wait{ForWriter, "c"}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestFailedReportDoesNotProveThatAWriterHasClosed(t *testing.T) {
	record, facts := whole()
	facts.Reports["a"] = Report{Order: 1, State: Failed, Term: record.Term}
	if got := Decide(record, facts).Record.Active; got != "a" {
		t.Errorf("got %s as the active member, want a", got)
	}

	record.Active, record.Writers = "b", []wire.NodeName{"a", "b"}
	for state, want := range map[State]bool{Failed: false, Starting: false, Running: true, Stopped: true} {
		facts.Reports["a"] = Report{Order: 1, State: state, Term: record.Term, Open: state == Failed}
		if got := record.MayServe("b", facts.Reports["b"], facts.Reports); got != want {
			t.Errorf("while a is %s: got that b may serve: %v, want %v", state, got, want)
		}
	}
}

func TestStuckMemberIsRestartedUnlessItGetsAFullCopy(t *testing.T) {
	for want, view := range map[Action][]wire.NodeName{Stop: threeNodes[:2], Join: threeNodes} {
		record, facts := whole()
		record.Members[2].Order.Action = Join
		facts.Reports["c"], facts.Stuck = Report{Order: 1, State: Starting}, map[wire.NodeName]bool{"c": true}
		for _, node := range threeNodes[:2] {
			report := facts.Reports[node]
			report.View = view
			facts.Reports[node] = report
		}

		if got := Decide(record, facts).Record.Members[2].Order.Action; got != want {
			t.Errorf("with the view %v: got the order %s, want %s", view, got, want)
		}
	}
}

func TestMemberOutsideTheNewestViewIsNotComplete(t *testing.T) {
	// c is cut off, and its last report still says that it is synced.
	record, facts := whole()
	active := facts.Reports["a"]
	active.View, active.ViewID = threeNodes[:2], 2
	facts.Reports["a"] = active

	if got := Members("rows", Decide(record, facts).Record, facts)[2]; got.Complete || got.Synced {
		t.Errorf("got %+v, want an incomplete member", got)
	}
}

func TestFloorFollowsTheFlushedPositionOfTheActiveMember(t *testing.T) {
	record, facts := whole()
	for _, c := range []struct{ flushed, want int64 }{{9, 9}, {0, 9}} {
		active := facts.Reports["a"]
		active.TakenOver, active.Position.Seqno = record.Term, c.flushed
		facts.Reports["a"] = active

		if record = Decide(record, facts).Record; record.Floor != c.want {
			t.Errorf("got the floor %d after %d, want %d", record.Floor, c.flushed, c.want)
		}
	}
}

// After a power cut, the agents replace their last reports one by one. Until then, those describe a primary with all three.
func TestDecideDoesNotActOnReportsFromBeforeAPowerCut(t *testing.T) {
	for _, first := range threeNodes {
		for _, report := range []Report{{Order: 1, State: Recovering}, stoppedAt(first, 2, 5)} {
			record, facts := whole()
			facts.Reports[first] = report

			next := Decide(record, facts).Record
			if next.Orders != record.Orders || !slices.Equal(next.Writers, record.Writers) {
				t.Errorf("%s is %s: got the members %+v and the writers %v, want no change", first, report.State, next.Members, next.Writers)
			}
		}
	}
}

func TestDecideActsOnceTheOthersHaveSeenAMemberLeave(t *testing.T) {
	without := func(stopped wire.NodeName) Record {
		record, facts := whole()
		stop(facts, stopped)
		return Decide(record, facts).Record
	}

	if got := without("a").Active; got != "b" {
		t.Errorf("without the active member: got %s as active, want b", got)
	}
	if got := without("c").Members[2].Order.Action; got != Join {
		t.Errorf("without a standby: got the order %s for it, want %s", got, Join)
	}
}

// changeReport changes what one member says.
func changeReport(facts Facts, node wire.NodeName, change func(*Report)) {
	report := facts.Reports[node]
	change(&report)
	facts.Reports[node] = report
}

func TestActiveMemberInTheViewLeavesADrainingNodeOnlyWhileItRuns(t *testing.T) {
	for state, want := range map[State]wire.NodeName{Running: "b", Recovering: "a", Stopped: "a", "": "a"} {
		record, facts := whole()
		facts.Draining, facts.Alive["a"] = map[wire.NodeName]bool{"a": true}, state != ""
		changeReport(facts, "a", func(r *Report) { r.State = state })

		if got := Decide(record, facts).Record.Active; got != want {
			t.Errorf("while a is %q: got %s as active, want %s", state, got, want)
		}
	}
}

func TestSwitchChoosesACompleteMemberAndListsItOnceAsAWriter(t *testing.T) {
	record, facts := whole()
	record.Writers = []wire.NodeName{"c", "a"}
	stop(facts, "a")
	changeReport(facts, "b", func(r *Report) { r.Synced = false })

	if got := Decide(record, facts).Record; got.Active != "c" || !slices.Equal(got.Writers, record.Writers) {
		t.Errorf("got %s as active and the writers %v, want c and %v", got.Active, got.Writers, record.Writers)
	}
}

func TestJoinWaitsForItsRestADonorAndALiveJoiner(t *testing.T) {
	unsynced := func(r *Report) { r.Synced = false }

	for name, c := range map[string]struct {
		change func(*Record, *Facts)
		want   Action
	}{
		"it rests": {func(_ *Record, f *Facts) { f.Resting = map[wire.NodeName]bool{"c": true} }, Keep},
		"no member is complete": {func(_ *Record, f *Facts) {
			changeReport(*f, "a", unsynced)
			changeReport(*f, "b", unsynced)
		}, Keep},
		"a joiner catches up": {func(r *Record, f *Facts) {
			r.Members[1].Order.Action = Join
			changeReport(*f, "b", unsynced)
		}, Keep},
		"a joiner has died": {func(r *Record, f *Facts) { r.Members[1].Order.Action, f.Alive["b"] = Join, false }, Join},
	} {
		record, facts := whole()
		stop(facts, "c")
		c.change(&record, &facts)

		if got := Decide(record, facts).Record.Members[2].Order.Action; got != c.want {
			t.Errorf("%s: got the order %s for c, want %s", name, got, c.want)
		}
	}
}

func TestOlderViewStaysOutdatedAfterTheNewerOneIsGone(t *testing.T) {
	// c hangs, and its last report stays.
	record, facts := whole()
	changeReport(facts, "a", func(r *Report) { r.View, r.ViewID = threeNodes[:2], 2 })
	record = Decide(record, facts).Record

	facts.Reports["a"], facts.Reports["b"] = stoppedAt("a", 2, 6), stoppedAt("b", 2, 5)
	if Decide(record, facts).HasPrimary {
		t.Error("got a primary from the old report of c, want none")
	}
}

func TestSoloEndsWhenASecondMemberBecomesComplete(t *testing.T) {
	for _, isSynced := range []bool{false, true} {
		record, facts := whole()
		record.Solo, record.Members[1].Order.Action, record.Members[1].WasComplete = true, Join, false
		stop(facts, "c")
		changeReport(facts, "b", func(r *Report) { r.Synced = isSynced })

		got := Decide(record, facts).Record
		if got.Solo == isSynced || got.Members[1].WasComplete != isSynced {
			t.Errorf("got Solo %v and WasComplete %v, want %v and %v", got.Solo, got.Members[1].WasComplete, !isSynced, isSynced)
		}
	}
}

func TestTakeoverCountsOnlyInThePrimaryComponent(t *testing.T) {
	for isPrimary, want := range map[bool][]wire.NodeName{true: {"a"}, false: {"b", "a"}} {
		record, facts := whole()
		record.Writers = []wire.NodeName{"b", "a"}
		changeReport(facts, "a", func(r *Report) { r.Primary, r.TakenOver = isPrimary, record.Term })

		if got := Decide(record, facts).Record.Writers; !slices.Equal(got, want) {
			t.Errorf("with Primary %v: got the writers %v, want %v", isPrimary, got, want)
		}
	}
}
