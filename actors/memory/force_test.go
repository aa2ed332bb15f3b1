package memory

import (
	"strings"
	"testing"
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

func TestForceRefusesAMemberThatRunsButDoesNotAnswer(t *testing.T) {
	in := backedUp(10)
	killMaster(in)
	in.Seen.Members[1].InfoErr = errUnobserved
	in.Handover = &Handover{To: "x-redis-node-1", force: true}

	plan := MakePlan(*in)
	if plan.Handover.Err == nil || plan.Report.Status.ForcedMaster != "" {
		t.Errorf("got %v and the choice %q, want a refusal", plan.Handover.Err, plan.Report.Status.ForcedMaster)
	}
}
