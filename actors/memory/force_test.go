package memory

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/actors/round"
	"github.com/framedb/framedb/client/wire"
)

func TestForceIsAdvisedOnlyWithoutAnActingMaster(t *testing.T) {
	for _, masterRuns := range []bool{true, false} {
		in := backedUp(10)
		in.Handover = &Handover{To: "x-redis-node-1"}
		in.Seen.Members[1].Says.Err, in.Seen.Members[2].Says.Err = errUnobserved, errUnobserved
		if !masterRuns {
			killMaster(in)
		}

		err := MakePlan(*in).Handover.Err
		if err == nil || strings.Contains(err.Error(), "--force") == masterRuns {
			t.Errorf("got %v, want a refusal that advises --force: %v", err, !masterRuns)
		}
	}
}

func TestForceIsNotAdvisedWhileTheMasterOfARemovedNodeAnswers(t *testing.T) {
	for flags, want := range map[string]bool{"master": false, "master,s_down,o_down": true} {
		in := backedUp(10)
		in.Handover = &Handover{To: "x-redis-node-1"}
		in.Seen.Members = in.Seen.Members[1:]
		for i := range in.Seen.Members {
			in.Seen.Members[i].Says.Flags = flags
		}

		err := MakePlan(*in).Handover.Err
		if err == nil || strings.Contains(err.Error(), "--force") != want {
			t.Errorf("%s: got %v, want a refusal that advises --force: %v", flags, err, want)
		}
	}
}

// forceSilentMember returns a cluster without a master, and its record with a request to force a member that does not answer.
func forceSilentMember() (*Input, *Record, <-chan error) {
	in, record := backedUp(10), NewRecord("", round.NewTurn())
	killMaster(in)
	in.Seen.Members[1].InfoErr = errUnobserved

	answer, _ := record.ForceMaster("x-redis-node-1")
	return in, record, answer
}

// decideRound decides the pending request once, and returns the forced member.
func decideRound(t *testing.T, in *Input, record *Record) wire.FrameDBID {
	t.Helper()
	request := record.pendingHandover()
	if request == nil {
		t.Fatal("got an answer, want the request to be pending")
	}
	in.Handover = new(request.Handover)

	plan := MakePlan(*in)
	record.setDecision(request, plan.Handover)
	return plan.Report.Status.ForcedMaster
}

func TestForceRefusesAMemberThatRunsButDoesNotAnswer(t *testing.T) {
	in, record, answer := forceSilentMember()

	for range maxMissedRounds {
		if forced := decideRound(t, in, record); forced != "" {
			t.Fatalf("got the choice %q, want none", forced)
		}
	}
	if len(answer) == 0 || wire.CodeOf(<-answer) != wire.CodeConflict {
		t.Error("got no conflict, want a refusal")
	}
}

func TestForceOutlastsALateAnswerOfTheMembersNode(t *testing.T) {
	in, record, _ := forceSilentMember()
	decideRound(t, in, record)

	in.Seen.Members[1].Redis.Running = false
	if forced := decideRound(t, in, record); forced != "x-redis-node-1" {
		t.Errorf("got the choice %q, want the stopped member", forced)
	}
}
