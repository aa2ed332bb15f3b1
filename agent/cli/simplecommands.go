package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client"
)

// simpleCommand describes a command that lists, shows or removes something and needs no flags
// of its own.
type simpleCommand struct {
	group, use, aliases  string
	short, long, example string
	complete             completion
	run                  action
	// question is asked before run, with %s standing for the arguments. It adds --yes.
	question string
	// hasWait adds --wait, which removeAll reads.
	hasWait bool
	// canKeepData adds --keep-data.
	canKeepData bool
	// force adds --force, with this help.
	force string
}

const removalHelp = `If one removal fails, the others continue. If --wait expires, the removal continues
and the exit code is 5.`

// addSimpleCommands adds each command to its group below root.
func (a *app) addSimpleCommands(root *cobra.Command, commands []simpleCommand) {
	for _, e := range commands {
		a.addSimpleCommand(root, e)
	}
}

// addSimpleCommand adds the command of e to its group.
func (a *app) addSimpleCommand(root *cobra.Command, e simpleCommand) {
	cmd := &cobra.Command{Use: e.use, Aliases: strings.Fields(e.aliases), Short: e.short, Example: e.example, ValidArgsFunction: e.complete}
	if e.long != "" {
		cmd.Long = e.short + ".\n\n" + e.long
	}
	if e.hasWait {
		cmd.Flags().Duration("wait", defaultWait, "how long to wait for each removal")
	}
	if e.canKeepData {
		cmd.Flags().Bool("keep-data", false, "leave its folder, its store and an external database as they are, for bucket adopt; also ends a removal that cannot reach them. A bucket in a store still loses a database that FrameDB manages")
	}
	if e.force != "" {
		cmd.Flags().Bool("force", false, e.force)
	}
	var yes bool
	if e.question != "" {
		cmd.Long += confirmHelp
		cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	}
	run := a.run
	if e.group == "job" {
		run = a.runOnTarget
	}
	cmd.RunE = run(func(ctx context.Context, s *session, args []string) error {
		if e.question != "" && !yes {
			question := e.question
			if keepsData(cmd) {
				question = "Remove %s, and leave its files and an external database behind?"
			}
			if err := s.confirm(ctx, fmt.Sprintf(question, join(args))); err != nil {
				return err
			}
		}
		return e.run(ctx, s, args)
	})
	parent, _, err := root.Find(strings.Fields(e.group))
	must(err)
	parent.AddCommand(cmd)
}

// listAll returns an action that prints the result of a client method.
func listAll[T any](call func(*client.Client, context.Context) ([]T, error), table func(*session, []T)) action {
	return func(ctx context.Context, s *session, _ []string) error {
		all, err := call(s.client, ctx)
		return s.result(notNil(all), err, func() { table(s, all) })
	}
}

// byName returns an action that passes its argument to a client method and prints the result.
func byName[N ~string, T any](call func(*client.Client, context.Context, N) (T, error), text func(*session, *T)) action {
	return func(ctx context.Context, s *session, args []string) error {
		v, err := call(s.client, ctx, N(argument(args, 0, "")))
		return s.result(v, err, func() { text(s, &v) })
	}
}

// oneRow adapts the printer of a table to a single value.
func oneRow[T any](table func(*session, []T)) func(*session, *T) {
	return func(s *session, v *T) { table(s, []T{*v}) }
}
