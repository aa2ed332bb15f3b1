package copies

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/galera"
)

// awaitingChecks returns an instance whose member c has reported something that needs the checks of the others.
func awaitingChecks(change func(Facts)) (Record, Facts) {
	record, facts := whole()
	facts.Now, facts.Cramped = time.Unix(1e9, 0), map[wire.NodeName]bool{}
	change(facts)
	return Decide(record, facts).Record, facts
}

func damageC(facts Facts) { changeReport(facts, "c", func(r *Report) { r.Damage = "a bad page" }) }

func pass(record Record, facts Facts, nodes ...wire.NodeName) {
	for _, node := range nodes {
		changeReport(facts, node, func(r *Report) { r.Passed = record.WantedCheck(node) })
	}
}

func setVersions(facts Facts, a, b, c galera.Version) {
	for i, version := range []galera.Version{a, b, c} {
		changeReport(facts, threeNodes[i], func(r *Report) { r.Version = version })
	}
}

func TestDamagedMemberIsRenewedOnlyBesideACheckedCopy(t *testing.T) {
	withoutB := func(r *Record, f Facts) {
		stop(f, "b")
		f.Alive["b"] = false
		pass(*r, f, "a")
	}

	whileBStarts := func(r *Record, f Facts) {
		pass(*r, f, "a")
		changeReport(f, "b", func(r *Report) { r.Synced = false })
	}

	for name, c := range map[string]struct {
		change func(*Record, Facts)
		want   Action
	}{
		"no check":             {func(*Record, Facts) {}, Keep},
		"one check is pending": {func(r *Record, f Facts) { pass(*r, f, "a") }, Keep},
		"both have passed":     {func(r *Record, f Facts) { pass(*r, f, "a", "b") }, Place},
		"the only other has":   {withoutB, Place},
		"the third is joining": {whileBStarts, Keep},
		"it is still a writer": {func(r *Record, f Facts) { pass(*r, f, "a", "b"); r.Writers = append(r.Writers, "c") }, Keep},
		"it lacks room, too":   {func(r *Record, f Facts) { withoutB(r, f); f.Cramped["c"] = true }, Keep},
		"both are newer":       {func(r *Record, f Facts) { pass(*r, f, "a", "b"); setVersions(f, "11.8", "11.8", "10.11") }, Keep},
		"renewed today":        {func(r *Record, f Facts) { pass(*r, f, "a", "b"); r.Members[2].RenewedAt = f.Now.Add(1 - renewEvery) }, Keep},
		"renewed yesterday":    {func(r *Record, f Facts) { pass(*r, f, "a", "b"); r.Members[2].RenewedAt = f.Now.Add(-renewEvery) }, Place},
	} {
		record, facts := awaitingChecks(damageC)
		c.change(&record, facts)

		if got := Decide(record, facts).Record.Members[2].Order.Action; got != c.want {
			t.Errorf("%s: got the order %s, want %s", name, got, c.want)
		}
		if member := Members("rows", record, facts)[2]; member.Complete || !strings.Contains(member.Reason, "a bad page") {
			t.Errorf("%s: got %+v, want an incomplete member with its damage", name, member)
		}
	}
}

func TestDamagedMemberStaysActiveOnlyWithoutASoundOne(t *testing.T) {
	for damaged, want := range map[string]wire.NodeName{"a": "b", "ab": "c", "abc": "a"} {
		record, facts := whole()
		for _, node := range damaged {
			changeReport(facts, wire.NodeName(node), func(r *Report) { r.Damage = "a bad page" })
		}

		if got := Decide(record, facts).Record.Active; got != want {
			t.Errorf("with damage on %s: got %s as active, want %s", damaged, got, want)
		}
	}
}

func TestMemberThatWasVotedOutWaitsForBothChecks(t *testing.T) {
	for _, isCramped := range []bool{false, true} {
		record, facts := awaitingChecks(func(f Facts) {
			stop(f, "c")
			changeReport(f, "c", func(r *Report) { r.NeedsCopy = true })
			f.Cramped["c"] = isCramped
		})

		pass(record, facts, "a")
		if got := Decide(record, facts).Record.Members[2]; got.Order.Action != Keep || got.MayDiscard {
			t.Errorf("after one check: got %+v, want no change", got)
		}

		pass(record, facts, "b")
		record = Decide(Decide(record, facts).Record, facts).Record
		want := map[bool]Action{false: Join, true: Place}[isCramped]
		if got := record.Members[2]; got.Order.Action != want || got.MayDiscard != isCramped {
			t.Errorf("after both: got %+v, want the order %s, and MayDiscard only without room", got, want)
		}
	}
}

func TestMemberDiscardsItsDatabaseOnlyAfterTwoChecksAndWithADonor(t *testing.T) {
	for name, c := range map[string]struct {
		passed []wire.NodeName
		donors galera.Version
		want   bool
	}{
		"one check":    {[]wire.NodeName{"a"}, "10.11", false},
		"two checks":   {[]wire.NodeName{"a", "b"}, "10.11", true},
		"newer donors": {[]wire.NodeName{"a", "b"}, "11.8", false},
	} {
		record, facts := whole()
		stop(facts, "c")
		setVersions(facts, c.donors, c.donors, "10.11")
		record.Members[2].Ticket, facts.Cramped = "", map[wire.NodeName]bool{"c": true}

		record = Decide(record, facts).Record
		pass(record, facts, c.passed...)
		if got := Decide(record, facts).Record.Members[2].MayDiscard; got != c.want {
			t.Errorf("%s: got MayDiscard %v, want %v", name, got, c.want)
		}
	}
}

func TestMemberWaitsForADonorThatIsNotNewer(t *testing.T) {
	for b, want := range map[galera.Version]Action{"10.11": Join, "11.8": Keep} {
		record, facts := whole()
		setVersions(facts, "11.8", b, "10.11")
		if _, err := Move(record, facts, wire.MoveStorage{From: "c", To: "c"}, time.Now()); errors.Is(err, wire.ErrConflict) != (want == Keep) {
			t.Errorf("beside %s: got %v for a new copy, want a refusal only without a donor", b, err)
		}

		stop(facts, "c")
		facts.Reports["c"] = Report{Order: 1, State: Stopped, Version: "10.11"}
		record = Decide(record, facts).Record
		reason := Members("rows", record, facts)[2].Reason
		if got := record.Members[2].Order.Action; got != want || strings.Contains(reason, "upgrade it to 11.8 on c") != (want == Keep) {
			t.Errorf("beside %s: got the order %s and the reason %q, want %s", b, got, reason, want)
		}
	}
}

func TestOldestServerBeginsTheHistory(t *testing.T) {
	record, facts := New("id", "", threeNodes, ""), Facts{Reports: map[wire.NodeName]Report{}, Alive: map[wire.NodeName]bool{}}
	for _, m := range record.Members {
		facts.Alive[m.Node], facts.Reports[m.Node] = true, Report{Order: m.Order.Number, State: Stopped}
	}
	setVersions(facts, "11.8", "10.11", "11.4")

	if got := Decide(record, facts).Record.Active; got != "b" {
		t.Errorf("got %s as the first, want b", got)
	}
}

func TestMemberWithATableThatGaleraSkipsIsNotComplete(t *testing.T) {
	record, facts := whole()
	changeReport(facts, "b", func(r *Report) { r.Uncopied = "data_table" })

	if got := Members("rows", record, facts)[1]; got.Complete || !strings.Contains(got.Reason, "data_table") {
		t.Errorf("got %+v, want an incomplete member with the table", got)
	}
}

func TestMemberThatIsGoneIsReplacedBesideADamagedOneAndADonor(t *testing.T) {
	fail := func(f Facts) { changeReport(f, "b", func(r *Report) { r.State = Failed }) }
	damageA := func(f Facts) { changeReport(f, "a", func(r *Report) { r.Damage = "a bad page" }) }

	for name, c := range map[string]struct {
		change    func(Facts)
		isRefused bool
	}{
		"it is intact":      {func(Facts) {}, true},
		"it is restarting":  {func(f Facts) { stop(f, "b") }, true},
		"it has failed":     {fail, false},
		"its agent is dead": {func(f Facts) { f.Alive["b"] = false }, false},
		"there is no donor": {func(f Facts) { fail(f); damageA(f) }, true},
	} {
		record, facts := awaitingChecks(damageC)
		facts.Free = []wire.NodeName{"d"}
		c.change(facts)

		for _, to := range []wire.NodeName{"b", "d"} {
			if _, err := Move(record, facts, wire.MoveStorage{From: "b", To: to}, time.Now()); (err != nil) != c.isRefused {
				t.Errorf("%s: got %v for a move to %s, want a refusal: %v", name, err, to, c.isRefused)
			}
		}
	}
}
