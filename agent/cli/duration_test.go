package cli

import (
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/framedb/framedb/agent/cli/command"
)

func TestDurationFlagsAllTakeDays(t *testing.T) {
	t.Parallel()
	for commands := []*cobra.Command{NewRoot("test")}; len(commands) > 0; commands = commands[1:] {
		cmd := commands[0]
		commands = append(commands, cmd.Commands()...)

		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if f.Value.Type() != "duration" {
				return
			}
			if err := f.Value.Set("7d"); err != nil || f.Value.String() != "168h0m0s" {
				t.Errorf("%s --%s 7d: got %s, %v, want 168h", cmd.CommandPath(), f.Name, f.Value, err)
			}
		})
	}
}

func TestKeepIsShownAsTyped(t *testing.T) {
	t.Parallel()
	const hour = 3_600_000
	for ms, want := range map[int64]string{168 * hour: "7d", 24 * hour: "24h", 36 * hour: "36h", 90_000: "1m30s"} {
		if got := command.KeepText(ms); got != want {
			t.Errorf("%d ms: got %s, want %s", ms, got, want)
		}
	}
}
