package personal

import (
	"strings"
	"testing"
)

// In these texts, @ stands for a flag that is missing.
func TestAdviceAddressesEachCommandThatNeedsIt(t *testing.T) {
	for _, text := range []string{
		"framedb@ status",
		"the agent's job: framedb@ job list shows the user's jobs",
		"run `framedb@ bucket check a` (framedb@ backup list a), and then framedb bucket repair a --addr personal",
		"see framedb@ status. Others take --addr too",
		"framedb@ job run a/b/ words -- wc",
		"framedb job status '/a b' words, framedb job status . words, framedb job move OLD NEW",
		"framedb --addr personal status, framedb agent stop, framedb open, /opt/framedb status",
		`the key "a \" framedb status" is damaged: framedb@ object rm 'a/my framedb status'`,
	} {
		given, want := strings.ReplaceAll(text, "@", ""), strings.ReplaceAll(text, "@", " --addr personal")
		if got := Advice(true).Address(given); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		if got := Advice(false).Address(given); got != given {
			t.Errorf("got %s for another agent, want no change", got)
		}
	}
}

func FuzzAdviceAddsOnlyTheFlag(f *testing.F) {
	f.Add(`"a": framedb status; framedb job list`)
	f.Fuzz(func(t *testing.T, text string) {
		without := strings.NewReplacer(AddrFlag(true), "").Replace
		if got := Advice(true).Address(text); without(got) != without(text) {
			t.Errorf("got %q for %q", got, text)
		}
	})
}
