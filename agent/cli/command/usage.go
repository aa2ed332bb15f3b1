package command

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/framedb/framedb/client/wire"
)

// deriveArgs sets the number of arguments of each command below parent from its usage
// line, such as "get KEY [FILE]" or "rm [KEY...]", unless the command sets Args itself.
func deriveArgs(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		use, _, _ := strings.Cut(cmd.Use, " --")
		maxArgs := strings.Count(use, " ")
		minArgs := maxArgs - strings.Count(use, " [")
		if strings.Contains(use, "...") {
			maxArgs = math.MaxInt
		}
		if cmd.Args == nil {
			cmd.Args = cobra.RangeArgs(minArgs, maxArgs)
		}
		deriveArgs(cmd)
	}
}

// checkArgs wraps the argument checks of cmd and its subcommands. A wrong number of
// arguments then causes a usage error that names the expected arguments.
func checkArgs(cmd *cobra.Command) {
	if check := cmd.Args; check != nil {
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if err := refuseExpandedPattern(cmd, args); err != nil {
				return err
			}
			if check(cmd, args) != nil {
				return wrongArgs(cmd, args)
			}
			return refuseURLAsSource(cmd, args)
		}
	}
	for _, sub := range cmd.Commands() {
		checkArgs(sub)
	}
}

// refuseURLAsSource precedes the usual check of a name, whose error would quote the URL's secrets.
func refuseURLAsSource(cmd *cobra.Command, args []string) error {
	_, synopsis, _ := strings.Cut(cmd.Use, " ")
	takesSource := strings.HasPrefix(strings.TrimPrefix(synopsis, "["), "SOURCE")
	if takesSource && len(args) > 0 && strings.Contains(args[0], "://") {
		return Usagef(cmd, "SOURCE is a name, such as gate, and not a URL")
	}
	return nil
}

func wrongArgs(cmd *cobra.Command, args []string) error {
	_, synopsis, hasArgs := strings.Cut(cmd.Use, " ")
	switch {
	case hasArgs && strings.Contains(strings.Join(args, " "), "://"): // a camera's URL is a secret
		return Usagef(cmd, "give %s, not %s", synopsis, Plural(len(args), "argument"))
	case !hasArgs:
		return Usagef(cmd, "unexpected argument %q: this command takes none", strings.Join(args, " "))
	case len(args) == 0:
		return Usagef(cmd, "give %s", synopsis)
	}
	return Usagef(cmd, "give %s, not %q", synopsis, strings.Join(args, " "))
}

// FlagError replaces the parser's message with one that says what the flag accepts.
func FlagError(cmd *cobra.Command, err error) error {
	var bad *pflag.InvalidValueError
	if !errors.As(err, &bad) {
		return Usage(cmd, err)
	}
	name, remedy := bad.GetFlag().Name, bad.Unwrap().Error()
	switch bad.GetFlag().Value.Type() {
	case "int", "int64":
		remedy = "give a whole number"
		if _, err := strconv.ParseInt(bad.GetValue(), 0, 64); errors.Is(err, strconv.ErrRange) {
			remedy = "that is out of range"
		}
	case "float64":
		remedy = "give a number, such as 5 or 0.5"
	case "uint64":
		remedy = "give a whole number that is not negative"
	case "duration":
		remedy = "give a time with its unit, such as 30s or 2m"
	case "bool":
		remedy = "give true or false"
	case "stringSlice":
		remedy = "give values separated by commas"
	}
	return Usagef(cmd, "--%s %s: %s", name, Quoted(bad.GetValue()), remedy)
}

// Quoted puts value in quotes if it is empty or contains white space.
func Quoted(value string) string {
	if value == "" || strings.ContainsAny(value, " \t\n") {
		return fmt.Sprintf("%q", value)
	}
	return value
}

// CheckSizes rejects sizes that are not of the form WxH.
func CheckSizes(cmd *cobra.Command, flag string, sizes []string) error {
	for _, size := range sizes {
		if !wire.IsSize(size) {
			return Usagef(cmd, "--%s %s: give <width>x<height>, such as 608x608", flag, Quoted(size))
		}
	}
	return nil
}

// Argument returns args[i], or the given default if there is no such argument.
func Argument(args []string, i int, fallback string) string {
	if i < len(args) {
		return args[i]
	}
	return fallback
}

// Group returns a command that only holds subcommands.
func Group(use, short string, subcommands ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, Args: cobra.ArbitraryArgs, RunE: showHelp}
	cmd.AddCommand(subcommands...)
	return cmd
}

// showHelp handles a group that is called without a known subcommand. It prints the help
// if there are no arguments, and returns a usage error otherwise.
func showHelp(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return cmd.Help()
	}
	cmd.SuggestionsMinimumDistance = 2 // cobra sets its default too late
	err := fmt.Errorf("there is no command %q", cmd.CommandPath()+" "+args[0])
	if suggestions := suggest(cmd, args[0]); len(suggestions) > 0 {
		err = fmt.Errorf("%w; did you mean %s?", err, strings.Join(suggestions, " or "))
	}
	return Usage(cmd, err)
}

// suggest prefers the commands of that name one level down, such as "bucket link" for "link".
func suggest(cmd *cobra.Command, name string) (suggestions []string) {
	if known := meantByGuess(name); known != nil && !cmd.HasParent() {
		return known
	}

	for _, group := range cmd.Commands() {
		for _, sub := range group.Commands() {
			if sub.Name() == name && sub.IsAvailableCommand() {
				suggestions = append(suggestions, group.Name()+" "+name)
			}
		}
	}

	if len(suggestions) > 0 {
		return suggestions
	}
	return cmd.SuggestionsFor(name)
}

// meantByGuess returns the commands for a word that users know from Consul, kubectl or mc.
func meantByGuess(word string) []string {
	return map[string][]string{
		"members":  {"node list"},
		"nodes":    {"node list"},
		"leader":   {"raft status"},
		"ls":       {"object ls", "instance list"},
		"put":      {"object put"},
		"get":      {"object get", "instance list"},
		"mapping":  {"source list", "source map"},
		"describe": {"cluster info", "bucket info", "node info"},
		"server":   {"agent"},
		"ui":       {"open"},
	}[word]
}

// Must panics if building the command tree fails, which is a programming error.
func Must(err error) {
	if err != nil {
		panic(err)
	}
}
