package placement

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestDrainWaitsOnlyForAnAgentThatMayTakeTheVote(t *testing.T) {
	for _, c := range []struct {
		isEphemeral, isOtherEphemeral bool
		want                          string
	}{{false, false, "a vote"}, {false, true, ""}, {true, true, "a vote"}} {
		st := wire.Status{Members: []wire.Member{
			{Name: "n1", Alive: true, Voter: true, Draining: true, Ephemeral: c.isEphemeral},
			{Name: "n2", Alive: true, Ephemeral: c.isOtherEphemeral},
		}}

		if got := RemainingWork(&st, "n1"); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestDrainOfTheLastPermanentNodeWaitsForItsVoteOnceItIsCordoned(t *testing.T) {
	st := wire.Status{Members: []wire.Member{
		{Name: "n1", Alive: true, Voter: true, Draining: true, Cordoned: true},
		{Name: "n2", Alive: true, Ephemeral: true},
	}}

	if got := RemainingWork(&st, "n1"); got != "a vote" {
		t.Errorf("got %q, want a vote", got)
	}
}
