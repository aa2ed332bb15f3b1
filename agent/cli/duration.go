package cli

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/framedb/framedb/internal/text/units"
)

// durationFlag lets a duration flag of pflag take all that units.ParseDuration does.
type durationFlag struct{ pflag.Value }

func (f durationFlag) Set(text string) error {
	d, err := units.ParseDuration(text)
	if err != nil {
		return err
	}
	return f.Value.Set(d.String())
}

// extendDurations makes each duration flag of cmd and its subcommands a durationFlag.
func extendDurations(cmd *cobra.Command) {
	extend := func(f *pflag.Flag) {
		if _, extended := f.Value.(durationFlag); extended || f.Value.Type() != "duration" {
			return
		}

		f.Value = durationFlag{f.Value}
		if f.DefValue == "0s" { // the help would show it as a default
			f.DefValue = "0"
		}
	}

	cmd.Flags().VisitAll(extend)
	cmd.PersistentFlags().VisitAll(extend)
	for _, sub := range cmd.Commands() {
		extendDurations(sub)
	}
}

// keepText spells how long a recording is kept as people type it, without rounding.
func keepText(ms int64) string {
	const day = 24 * time.Hour
	d := time.Duration(ms) * time.Millisecond
	switch {
	case d > day && d%day == 0:
		return fmt.Sprintf("%dd", d/day)
	case d%time.Hour == 0:
		return fmt.Sprintf("%dh", d/time.Hour)
	}
	return d.String()
}
