package copies

import (
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// recovered returns an instance whose record has noticed a recovery, and a way to report in the new term.
func recovered() (Record, Facts, func(wire.NodeName, Report)) {
	record, facts := whole()
	facts.Recoveries, facts.WithoutPrimary = 1, time.Hour
	record = Decide(record, facts).Record

	return record, facts, func(node wire.NodeName, report Report) {
		report.Term = record.Term
		facts.Reports[node] = report
	}
}

func TestRecoveryMakesAColdStartWaitForAllAndTakeTheHighestEra(t *testing.T) {
	record, facts, report := recovered()
	report("a", stoppedAt("a", 2, 9))
	report("b", stoppedAt("b", 2, 9))
	facts.Alive["c"] = false

	decision := Decide(record, facts)
	if reason := Describe("rows", decision, facts).Reason; !strings.Contains(reason, "recovery of Raft") || !strings.Contains(reason, "--from c --force") {
		t.Fatalf("got %q, want that it waits for c", reason)
	}

	facts.Alive["c"] = true
	report("c", stoppedAt("unknown to Raft", 3, 4))
	got := Decide(decision.Record, facts).Record
	if got.Active != "c" || got.Members[0].Ticket != "" || got.isUnsure() {
		t.Errorf("got %+v, want that c begins, and that a needs a full copy", got)
	}
	if got.MayDelete(4) || !got.MayDelete(got.Era) {
		t.Errorf("got the era %d with %d as the last kept one, want that the databases of all lost eras are kept", got.Era, got.ForcedEra)
	}
}

func TestRecoveryRepeatsNoNumberOfALostRecovery(t *testing.T) {
	lost, _, _ := recovered()
	record, facts := whole()
	facts.Recoveries = 2

	if got := Decide(record, facts).Record; got.Term <= lost.Term || got.Orders <= lost.Orders {
		t.Errorf("got the term %d and the order %d, want more than %d and %d", got.Term, got.Orders, lost.Term, lost.Orders)
	}
}

func TestRecoveryStopsNoMembersThatRunTogether(t *testing.T) {
	record, facts, report := recovered()
	facts.Alive["c"] = false
	for _, node := range threeNodes[:2] {
		running := facts.Reports[node]
		running.View, running.TakenOver = threeNodes[:2], record.Term
		report(node, running)
	}

	got := Decide(record, facts).Record
	if got.Era != 2 || got.isUnsure() || len(got.Writers) != 1 || got.Members[0].Order.Action != Keep {
		t.Errorf("got %+v, want that the era goes on with one writer", got)
	}
}
