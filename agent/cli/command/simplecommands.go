package command

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client"
)

// SimpleCommand describes a command that lists, shows or removes something and needs no flags
// of its own.
type SimpleCommand struct {
	Group, Use, Aliases  string
	Short, Long, Example string
	Complete             Completion
	Run                  Action
	// Question is asked before run, with %s standing for the arguments. It adds --yes.
	Question string
	// HasWait adds --wait, which RemoveAll reads.
	HasWait bool
	// CanKeepData adds --keep-data.
	CanKeepData bool
	// Force adds --force, with this help.
	Force string
}

const RemovalHelp = `If one removal fails, the others continue. If --wait expires, the removal continues
and the exit code is 5.`

// AddSimpleCommands adds each command to its group below root.
func (a *App) AddSimpleCommands(root *cobra.Command, commands []SimpleCommand) {
	for _, e := range commands {
		a.addSimpleCommand(root, e)
	}
}

// addSimpleCommand adds the command of e to its group.
func (a *App) addSimpleCommand(root *cobra.Command, e SimpleCommand) {
	cmd := &cobra.Command{Use: e.Use, Aliases: strings.Fields(e.Aliases), Short: e.Short, Example: e.Example, ValidArgsFunction: e.Complete}
	if e.Long != "" {
		cmd.Long = e.Short + ".\n\n" + e.Long
	}
	if e.HasWait {
		cmd.Flags().Duration("wait", DefaultWait, "how long to wait for each removal")
	}
	if e.CanKeepData {
		cmd.Flags().Bool("keep-data", false, "leave its folder, its store and an external database as they are, for bucket adopt; also ends a removal that cannot reach them")
	}
	if e.Force != "" {
		cmd.Flags().Bool("force", false, e.Force)
	}
	var yes bool
	if e.Question != "" {
		cmd.Long += ConfirmHelp
		cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	}
	run := a.Run
	if e.Group == "job" {
		run = a.RunOnTarget
	}
	cmd.RunE = run(func(ctx context.Context, s *Session, args []string) error {
		if e.Question != "" && !yes {
			question := e.Question
			if KeepsData(cmd) {
				question = "Remove %s, and leave its files and an external database behind?"
			}
			if err := s.Confirm(ctx, fmt.Sprintf(question, Join(args))); err != nil {
				return err
			}
		}
		return e.Run(ctx, s, args)
	})
	parent, _, err := root.Find(strings.Fields(e.Group))
	Must(err)
	parent.AddCommand(cmd)
}

// ListAll returns an action that prints the result of a client method.
func ListAll[T any](call func(*client.Client, context.Context) ([]T, error), table func(*Session, []T)) Action {
	return func(ctx context.Context, s *Session, _ []string) error {
		all, err := call(s.Client, ctx)
		return s.Result(NotNil(all), err, func() { table(s, all) })
	}
}

// ByName returns an action that passes its argument to a client method and prints the result.
func ByName[N ~string, T any](call func(*client.Client, context.Context, N) (T, error), text func(*Session, *T)) Action {
	return func(ctx context.Context, s *Session, args []string) error {
		v, err := call(s.Client, ctx, N(Argument(args, 0, "")))
		return s.Result(v, err, func() { text(s, &v) })
	}
}

// OneRow adapts the printer of a table to a single value.
func OneRow[T any](table func(*Session, []T)) func(*Session, *T) {
	return func(s *Session, v *T) { table(s, []T{*v}) }
}

// KeepsData is false for a command that has no --keep-data.
func KeepsData(cmd *cobra.Command) bool {
	keeps, _ := cmd.Flags().GetBool("keep-data")
	return keeps
}
