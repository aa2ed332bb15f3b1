package cli

import (
	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client/wire"
)

// kindFlag is the value of --kind.
type kindFlag wire.FileKind

func (k *kindFlag) String() string { return string(*k) }
func (k *kindFlag) Type() string   { return "kind" }

func (k *kindFlag) Set(text string) error {
	*k = kindFlag(text)
	return wire.FileKind(text).Validate()
}

// addKindFlag adds --kind. action begins its help, as in "process only".
func addKindFlag(cmd *cobra.Command, kind *wire.FileKind, action string) {
	cmd.Flags().Var((*kindFlag)(kind), "kind", action+" the files of this kind, by their extensions: image, video, audio or table")

	kinds := []cobra.Completion{string(wire.KindImage), string(wire.KindVideo), string(wire.KindAudio), string(wire.KindTable)}
	must(cmd.RegisterFlagCompletionFunc("kind", cobra.FixedCompletions(kinds, cobra.ShellCompDirectiveNoFileComp)))
}
