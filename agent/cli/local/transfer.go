package local

import (
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/internal/persistent/galera"
)

// AddTransfer adds the hidden command that copies a database between two members. MariaDB starts this
// program through a symlink with the command's name, and gives it only flags.
func AddTransfer(root *cobra.Command) {
	root.AddCommand(&cobra.Command{
		Use:                galera.TransferProgram,
		Short:              "Copy a database between two members of an instance (started by MariaDB)",
		Hidden:             true,
		DisableFlagParsing: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			return galera.Transfer(cmd.Context(), args, cmd.OutOrStdout())
		},
	})

	if filepath.Base(os.Args[0]) == galera.TransferProgram {
		root.SetArgs(append([]string{galera.TransferProgram}, os.Args[1:]...))
	}
}
