package agent

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli"
	"github.com/framedb/framedb/internal/test/testkit"
)

// TestCommandReferenceMatchesHelp keeps docs/reference/commands.md equal to the help of the commands.
func TestCommandReferenceMatchesHelp(t *testing.T) {
	root := cli.NewRoot("")
	AddCommands(root)
	var page strings.Builder
	page.WriteString("# Commands\n\nThis page is generated from the commands' `--help`; `make docs` updates it.\n\n| Command | Purpose |\n|---|---|\n")
	for _, cmd := range root.Commands() {
		if cmd.IsAvailableCommand() {
			fmt.Fprintf(&page, "| [%s](#framedb-%[1]s) | %s |\n", cmd.Name(), cmd.Short)
		}
	}
	describeCommand(&page, root)
	testkit.CheckGolden(t, "../docs/reference/commands.md", page.String())
}

func describeCommand(page *strings.Builder, cmd *cobra.Command) {
	level := "##"
	if cmd.HasParent() && cmd.Parent().HasParent() {
		level = "###"
	}
	fmt.Fprintf(page, "\n%s %s\n\n%s.\n", level, cmd.CommandPath(), cmd.Short)
	var parts []string
	if !cmd.HasAvailableSubCommands() || cmd.HasAvailableLocalFlags() {
		parts = append(parts, cmd.UseLine())
	}
	for _, part := range [][2]string{{"", cmd.Long}, {"Flags:\n", cmd.LocalFlags().FlagUsages()}, {"Examples:\n", cmd.Example}} {
		if part[1] != "" {
			parts = append(parts, part[0]+strings.TrimRight(part[1], "\n"))
		}
	}
	if len(parts) > 0 {
		fmt.Fprintf(page, "\n```text\n%s\n```\n", strings.Join(parts, "\n\n"))
	}
	for _, child := range cmd.Commands() {
		if child.IsAvailableCommand() {
			describeCommand(page, child)
		}
	}
}
