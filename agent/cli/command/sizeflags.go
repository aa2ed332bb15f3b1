package command

import (
	"errors"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/framedb/framedb/internal/lib/units"
)

// sizeFlag refuses a size whose unit was probably forgotten.
type sizeFlag struct {
	pflag.Value
}

func (f sizeFlag) Set(text string) error {
	if refusal := units.MissingUnit(text); refusal != "" {
		return errors.New(refusal)
	}
	return f.Value.Set(text)
}

// watchSizes makes each flag of cmd and its subcommands that counts bytes a sizeFlag.
func watchSizes(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() == "bytes" || f.Annotations[sizeAnnotation] != nil {
			f.Value = sizeFlag{f.Value}
		}
	})

	for _, sub := range cmd.Commands() {
		watchSizes(sub)
	}
}

const sizeAnnotation = "size"

// MarkSize says that a flag of the type string counts bytes, as a ByteSize does.
func MarkSize(flags *pflag.FlagSet, name string) {
	Must(flags.SetAnnotation(name, sizeAnnotation, []string{"bytes"}))
}
