package agent

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestMissedAgentIsAliveOnlyWhileItKeepsAnswering(t *testing.T) {
	const answers, want = "++--+++++-++--+", "......yyyyyyy.."

	var missed missedAgents
	got := ""
	for _, answer := range answers {
		missed.note(map[wire.NodeName]bool{"n": answer == '+'})
		got += map[bool]string{true: "y", false: "."}[missed.isAlive("n")]
	}

	if got != want {
		t.Errorf("got %s for the answers %s, want %s", got, answers, want)
	}
}
