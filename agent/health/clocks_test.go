package health

import (
	"fmt"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/clocks"
)

func TestWitnessesAreTheNextLiveAgents(t *testing.T) {
	var members []wire.Member
	for _, name := range "abcdefghijkl" {
		members = append(members, wire.Member{Name: wire.NodeName(name), Alive: name != 'k'})
	}

	var got string
	for _, m := range witnesses(members, "i") {
		got += string(m.Name)
	}
	if want := "jlabcdef"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestClockThatDiffersIsAProblemAndAJumpANotice(t *testing.T) {
	for doubt, want := range map[clocks.Doubt]string{
		{Ahead: -2 * time.Hour, Jump: time.Hour}: "false the clock of node n1 is 2h0m0s behind the other agents",
		{Database: "archive", Jump: time.Hour}:   "true the clock of the database of archive has jumped 1h0m0s forward",
	} {
		f := clockFindings("n1", []clocks.Doubt{doubt})[0]
		if got := fmt.Sprint(f.Notice, " ", f.What); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
