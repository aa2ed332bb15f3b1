package command

import (
	"context"
	"fmt"
	"slices"
	"strings"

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

The agent is found by --addr, else ` + client.EnvAddr + `, else ` + client.EnvSocket + `, else its
unix socket on this machine, else ` + client.DefaultAddr + `. If agents use TLS,
` + client.EnvCACert + ` names the PEM file of their certificate authority.
` + client.EnvTokenFile + ` names the file with your token, which framedb token create prints.

Exit codes:
  0  success
  1  failure
  2  invalid command line or value
  3  there is no such cluster, instance, source, node, frame or object
  4  the resource already exists, or its state does not allow the operation
  5  the agent, leader, Redis or database is unavailable, or a timeout expired
  6  framedb status --check found something degraded`

// NewTree builds a root with the global flags, and lets add fill it.
func NewTree(a *App, version string, add func(*App, *cobra.Command)) *cobra.Command {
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
	flags.StringVar(&a.Addr, "addr", "", "the agent: http://host:port or unix:///path, several separated by commas; or personal")
	flags.VarP(&a.Output, "output", "o", "output format: table or json")
	flags.DurationVar(&a.Timeout, "timeout", 0, "give up after this long, such as 30s (default: never)")
	root.SetFlagErrorFunc(FlagError)
	Must(root.RegisterFlagCompletionFunc("output", cobra.FixedCompletions([]string{"table", "json"}, cobra.ShellCompDirectiveNoFileComp)))
	add(a, root)
	deriveArgs(root)
	extendDurations(root)
	watchSizes(root)
	return root
}

// addCompletion adds cobra's completion command and makes an unknown shell a usage error.
func addCompletion(root *cobra.Command) {
	root.InitDefaultCompletionCmd()
	if cmd, _, err := root.Find([]string{"completion"}); err == nil {
		cmd.Args, cmd.RunE = cobra.ArbitraryArgs, showHelp
	}
}

// Execute runs a tree, prints what went wrong, and returns the exit code.
func Execute(ctx context.Context, root *cobra.Command) int {
	addCompletion(root)
	groupByTask(root)
	checkArgs(root)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return ExitOK
	}
	fmt.Fprintln(root.ErrOrStderr(), "framedb: "+explain(cmd, err))
	return ExitCode(err)
}

// groupByTask sorts the commands of the top-level help under headings. What a newcomer needs comes
// first. Cobra would list a command without a heading last.
func groupByTask(root *cobra.Command) {
	root.InitDefaultHelpCmd()

	for _, task := range []struct{ title, commands string }{
		{"Store data in memory or on disk:", "cluster bucket storage instance object source ingestion"},
		{"Process files:", "job"},
		{"Process and record cameras:", "camera consume group recording ingest"},
		{"See what happens:", "open status doctor events demo"},
		{"Run a deployment:", "agent token backup node raft export apply certs deploy"},
		{"About this program:", "help completion version"},
		{"Lower-level commands:", "frame lease resolve"},
	} {
		root.AddGroup(&cobra.Group{ID: task.title, Title: task.title})
		for _, cmd := range root.Commands() {
			if slices.Contains(strings.Fields(task.commands), cmd.Name()) {
				cmd.GroupID = task.title
			}
		}
	}
}
