package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/textfile"
)

func addTokenCommands(a *command.App, root *cobra.Command) {
	root.AddCommand(command.Group("token", "Create, list and remove API tokens", createTokenCommand(a)))

	a.AddSimpleCommands(root, []command.SimpleCommand{
		{Group: "token", Use: "list", Aliases: "ls", Short: "List the tokens, without their values",
			Run: command.ListAll((*client.Client).Tokens, tokenTable)},
		{Group: "token", Use: "remove NAME", Aliases: "rm delete", Short: "Remove a token",
			Long:     "All agents refuse it from then on, and disconnect the consumers and streams that use it.",
			Complete: a.CompleteFrom(1, tokenNames, nil), Question: "Remove the token %s?",
			Run: command.ByName((*client.Client).RemoveToken, printRemovedToken)},
	})
}

func createTokenCommand(a *command.App) *cobra.Command {
	var in wire.TokenWithValue
	var file string

	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a token, and print it once",
		Long: `Create a token, and print it once. All agents accept it at once.

Programs read it from the file that ` + client.EnvTokenFile + ` names, or from an address of the
form http://NAME:TOKEN@host:5000. For S3, NAME is the access key and the token is the secret key.

With --instances or --sources, the token reaches only what they match. Patterns may have
* ? and [a-z]. A pattern that matches a set covers its members. A consumer with gate-*
may ask for gate-1?, but not for *. To list its sources, it gives the prefix gate-.
Such a token cannot write the keys of other sources' queues and recordings.

A line in a file of tokens replaces a created token with the same name or value.`,
		Example: `  (umask 077; sudo framedb token create ada --role admin > ada.token)
  framedb token create trainer --role reader --instances 'corpus,models'
  framedb token create detector --role consumer --sources 'gate-*' --groups detector`,
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			in.Name = wire.TokenName(args[0])
			return createToken(ctx, s, in, file)
		}),
	}

	flags := cmd.Flags()
	flags.StringVar(&in.Role, "role", "", "reader, writer or admin; or consumer, with --sources")
	flags.StringSliceVar(&in.Instances, "instances", nil, "allow only the objects of these instances and sets")
	flags.StringSliceVar(&in.Sources, "sources", nil, "allow only the frames of these sources")
	flags.StringSliceVar(&in.Groups, "groups", nil, "with --sources, allow only these consumer groups")
	flags.StringVar(&file, "from-file", "", "take the token's value from this file, and print nothing")
	return cmd
}

func createToken(ctx context.Context, s *command.Session, in wire.TokenWithValue, file string) error {
	if in.Role == "" {
		return command.Usage(s.Cmd, errors.New("--role is missing: give reader, writer, admin or consumer"))
	}

	// An unset shell variable must not make a token without limits.
	for _, flag := range []string{"instances", "sources", "groups"} {
		if patterns, _ := s.Cmd.Flags().GetStringSlice(flag); s.Cmd.Flags().Changed(flag) && len(patterns) == 0 {
			return command.Usage(s.Cmd, fmt.Errorf("--%s is empty: give a pattern, or leave the flag out", flag))
		}
	}

	if file != "" {
		text, err := textfile.Read(file)
		if in.Value = strings.TrimSpace(string(text)); in.Value == "" {
			return command.Usage(s.Cmd, fmt.Errorf("--from-file: %w", cmp.Or(err, errors.New("the file is empty: give one that has only the token"))))
		}
	}

	created, err := s.Client.CreateToken(ctx, in)
	if err != nil {
		return err
	}

	if file != "" {
		return s.Print(created.Token, func() {})
	}
	return s.PrintLine(created, "%s", created.Value)
}

func tokenTable(s *command.Session, tokens []wire.ListedToken) {
	t := command.NewTable(s.Out, "NAME", "ROLE", "INSTANCES", "SOURCES", "GROUPS", "FROM")
	for _, row := range tokens {
		from := "command"
		if row.InFile {
			from = "file"
		}
		t.Row(row.Name, row.Role, command.Join(row.Instances), command.Join(row.Sources), command.Join(row.Groups), from)
	}
	t.Flush()
}

func printRemovedToken(s *command.Session, removed *wire.Token) {
	fmt.Fprintf(s.Out, "removed the token %s\n", removed.Name)
}

func tokenNames(ctx context.Context, c *client.Client, _ string) ([]string, error) {
	tokens, err := c.Tokens(ctx)
	return command.NamesOf(tokens, func(t wire.ListedToken) wire.TokenName { return t.Name }), err
}
