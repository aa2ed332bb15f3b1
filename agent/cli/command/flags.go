package command

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/units"
)

// ByteSize is a flag in bytes: 1048576, 64MiB, 2GB, 1.5Gi.
type ByteSize int64

// String is empty for 0, so that the help shows no default.
func (b *ByteSize) String() string {
	if *b == 0 {
		return ""
	}
	return FormatBytes(int64(*b))
}

func (b *ByteSize) Type() string { return "bytes" }

func (b *ByteSize) Set(s string) error {
	n, err := units.ParseSize(s)
	if err == nil {
		*b = ByteSize(n)
	}
	return err
}

func FormatBytes(n int64) string {
	switch {
	case n >= 1<<30:
		return trimZero(float64(n)/(1<<30)) + " GiB"
	case n >= 1<<20:
		return trimZero(float64(n)/(1<<20)) + " MiB"
	case n >= 1<<10:
		return trimZero(float64(n)/(1<<10)) + " KiB"
	}
	return strconv.FormatInt(n, 10) + " B"
}

func trimZero(f float64) string { return strings.TrimSuffix(strconv.FormatFloat(f, 'f', 1, 64), ".0") }

// OwnTag returns the first tag of the agent's node.
func (s *Session) OwnTag(ctx context.Context) (wire.NodeTag, error) {
	status, err := s.Client.Status(ctx)
	if err != nil {
		return "", err
	}
	for _, m := range status.Members {
		if m.Name == status.Node && len(m.Tags) > 0 {
			return m.Tags[0], nil
		}
	}
	return "", Usagef(s.Cmd, "node %s has no tag: give --node-tag", status.Node)
}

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

// KeepText spells how long a recording is kept as people type it, without rounding.
func KeepText(ms int64) string {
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

// WithFlagName rewrites an error about a field to name its flag, if flags has one.
func WithFlagName(err error, flags map[string]string) error {
	e := wire.AsError(err)
	flag, found := flags[e.Field]
	if !found {
		return err
	}
	named := *e
	named.Field, named.Message = flag, flag+": "+strings.TrimPrefix(e.Message, e.Field+": ")
	return &named
}

// kindFlag is the value of --kind.
type kindFlag wire.FileKind

func (k *kindFlag) String() string { return string(*k) }
func (k *kindFlag) Type() string   { return "kind" }

func (k *kindFlag) Set(text string) error {
	*k = kindFlag(text)
	return wire.FileKind(text).Validate()
}

// AddKindFlag adds --kind. action begins its help, as in "process only".
func AddKindFlag(cmd *cobra.Command, kind *wire.FileKind, action string) {
	cmd.Flags().Var((*kindFlag)(kind), "kind", action+" the files of this kind, by their extensions: image, video, audio or table")

	kinds := []cobra.Completion{string(wire.KindImage), string(wire.KindVideo), string(wire.KindAudio), string(wire.KindTable)}
	Must(cmd.RegisterFlagCompletionFunc("kind", cobra.FixedCompletions(kinds, cobra.ShellCompDirectiveNoFileComp)))
}

// DefaultWait is the default of --wait.
const DefaultWait = 2 * time.Minute
