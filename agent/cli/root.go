package cli

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client"
)

const rootHelp = `FrameDB is a store that keeps videos, images and text on the node that processes them:
in memory with Redis, or on disk with TiDB, MariaDB or SQLite. Start an agent, which is
its server. Without --data-dir, this agent deletes all data when it stops:

  framedb agent --dev --data-dir ~/framedb

Create a cluster in memory or a bucket on disk, and write and read either by its name:

  framedb cluster create hot
  framedb bucket create archive
  framedb object put archive/clips/1.mp4 1.mp4
  framedb object cp archive/clips/ hot/clips/

A job runs your program on each file of a directory, and needs no setup. Your personal
agent starts by itself, and keeps the results:

  framedb job run ./texts words --content-type application/json -- wc -w
  framedb job results ./texts words
  framedb open

On any other agent, link the folder into a bucket, without a copy. The job stores its
results in that bucket:

  framedb bucket link corpus/texts/ ./texts
  framedb job run corpus/texts/ words --content-type application/json -- wc -w
  framedb job results corpus words

A camera is decoded once for all programs, and can be recorded:

  framedb camera add gate rtsp://192.0.2.7/main --record corpus
  framedb consume gate --jpeg --count 1 > now.jpg
  framedb recording get gate clip.mp4 --from -1m

In Python, one function serves the frames of videos, of a recording and of a camera:
see framedb.job with fps, and framedb.consume.

The agent is found by --addr, else ` + client.EnvAddr + `, else its unix socket on this
machine, else ` + client.DefaultAddr + `. If agents use TLS, ` + client.EnvCACert + `
names the PEM file of their certificate authority. If they require a token,
` + client.EnvTokenFile + ` names the file that holds it.

Exit codes:
  0  success
  1  failure
  2  invalid command line or value
  3  there is no such cluster, instance, source, node, frame or object
  4  the resource already exists, or its state does not allow the operation
  5  the agent, leader, Redis or database is unavailable, or a timeout expired
  6  framedb status --check found something degraded`

// NewRoot builds the command tree, without the agent's own command.
func NewRoot(version string) *cobra.Command {
	return newRoot(&app{program: os.Args[0], terminal: isTerminal}, version)
}

func newRoot(a *app, version string) *cobra.Command { return newTree(a, version, addCommands) }

// addCommands adds the four subjects, and the commands that span them.
func addCommands(a *app, root *cobra.Command) {
	addClusters(a, root)
	addStorage(a, root)
	addCameras(a, root)
	addJobs(a, root)
	root.AddCommand(statusCommand(a), exportCommand(a), applyCommand(a), demoCommand(a), openCommand(a), versionCommand())
}

// newTree builds a root with the global flags, and lets add fill it.
func newTree(a *app, version string, add func(*app, *cobra.Command)) *cobra.Command {
	root := &cobra.Command{
		Use:           "framedb",
		Short:         "Store large data on the node that processes it, and run your models there",
		Long:          rootHelp,
		Version:       version,
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          cobra.ArbitraryArgs,
		RunE:          showHelp,
	}
	flags := root.PersistentFlags()
	flags.StringVar(&a.addr, "addr", "", "the agent: http://host:port or unix:///path, several separated by commas; or personal")
	flags.VarP(&a.output, "output", "o", "output format: table or json")
	flags.DurationVar(&a.timeout, "timeout", 0, "give up after this long, such as 30s (default: never)")
	root.SetFlagErrorFunc(flagError)
	must(root.RegisterFlagCompletionFunc("output", cobra.FixedCompletions([]string{"table", "json"}, cobra.ShellCompDirectiveNoFileComp)))
	add(a, root)
	deriveArgs(root)
	extendDurations(root)
	return root
}

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Show this program's version and data format",
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Fprintln(cmd.OutOrStdout(), cmd.Root().Name(), "version", cmd.Root().Version)
			return err
		},
	}
}

// addCompletion adds cobra's completion command and makes an unknown shell a usage error.
func addCompletion(root *cobra.Command) {
	root.InitDefaultCompletionCmd()
	if cmd, _, err := root.Find([]string{"completion"}); err == nil {
		cmd.Args, cmd.RunE = cobra.ArbitraryArgs, showHelp
	}
}

// group returns a command that only holds subcommands.
func group(use, short string, subcommands ...*cobra.Command) *cobra.Command {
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
	return usage(cmd, err)
}

// suggest prefers the commands of that name one level down, such as "bucket link" for "link".
func suggest(cmd *cobra.Command, name string) (suggestions []string) {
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

// Execute runs the command line of the process, prints what went wrong to
// stderr and returns the exit code. Call it once for a root.
func Execute(ctx context.Context, root *cobra.Command) int { return execute(ctx, root) }

// execute runs a tree, prints what went wrong, and returns the exit code.
func execute(ctx context.Context, root *cobra.Command) int {
	addCompletion(root)
	groupByTask(root)
	checkArgs(root)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return exitOK
	}
	fmt.Fprintln(root.ErrOrStderr(), "framedb: "+explain(cmd, err))
	return exitCode(err)
}

// must panics if building the command tree fails, which is a programming error.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

// defaultWait is the default of --wait.
const defaultWait = 2 * time.Minute
