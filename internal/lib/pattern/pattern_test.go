package pattern

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/framedb/framedb/client/wire"
)

func TestCheckRefusesWhatNoNameMatches(t *testing.T) {
	for _, p := range []string{"gate-*, door-*", "gate-*,door-*", "gate-* ", "“gate-*”", "'gate-*'", "{a,b}*", "-*", "[-_]a", "a__*", "a[_]_?", "tür-*", "a[^ -~]"} {
		if err := Check([]string{"cam", p}); wire.CodeOf(err) != wire.CodeInvalidArgument {
			t.Errorf("%q: %v", p, err)
		}
	}
}

// checkAccepts requires that a pattern is accepted if it matches a valid name.
func checkAccepts(t rapid.TB, p, name string) {
	valid := (&wire.CreateGroup{Name: "g", Sources: []string{p}}).Validate() == nil
	if err := Check([]string{p}); valid && err != nil && wire.SourceID(name).Validate() == nil && wire.SourceID(name).Matches(p) {
		t.Fatalf("%q matches %q: %v", p, name, err)
	}
}

func TestCheckAcceptsWhatANameMatches(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.StringMatching(`[aZ7][aZ7_.:@]{0,6}`).Draw(t, "name")
		var p strings.Builder
		for _, c := range strings.Split(name, "") {
			p.WriteString(rapid.SampledFrom([]string{c, "?", "*", "*" + c, "[_," + c + "]", "[^b]"}).Draw(t, "part"))
		}
		checkAccepts(t, p.String(), name)
	})
}

func FuzzCheck(f *testing.F) {
	f.Add("gate-[0-9]*", "gate-12")
	f.Add("*_*_", "a_b_")
	f.Fuzz(func(t *testing.T, p, name string) { checkAccepts(t, p, name) })
}
