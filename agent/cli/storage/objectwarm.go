package storage

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/objectdir"
)

func objectWarm(a *command.App) *cobra.Command {
	var opts client.WarmOptions
	cmd := &cobra.Command{
		Use:   "warm BUCKET/KEY",
		Short: "Fetch objects into the cache of this node, or of each node of a tag",
		Long: `Fetch an object, or with a key that ends with a slash all objects below it, into the
cache of a node. Gets on that node then use the cache. A node fetches only what it
lacks. The command fails with the nodes that still lack something afterwards.

The agent's setting object_cache sizes the cache, which evicts the least recently used
objects. Small objects, of up to 128 KiB, stay remote: each get asks their bucket.
If the objects exceed a node's cache, that node fetches nothing. Warm an object again
after its metadata has changed. Only buckets can be warmed; for a set, name a member.`,
		Example:           "  framedb object warm models/llm/\n  framedb object warm models/llm/ --node-tag gpu",
		ValidArgsFunction: completeObjects(a, 1, nil),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			n, err := objectdir.Parse(args[0])
			if err != nil {
				return command.Usage(s.Cmd, err)
			}

			draw, done := progressBar(s, "warming")
			opts.Progress = draw
			reports, err := s.Client.Warm(ctx, n.ID, n.Key, opts)
			done()
			if reports == nil {
				return err
			}
			return errors.Join(err, s.Print(reports, func() { warmTable(s, reports) }))
		}),
	}

	cmd.Flags().StringVar((*string)(&opts.NodeTag), "node-tag", "", "warm each node that has this tag")
	cmd.Flags().StringVar((*string)(&opts.Node), "node", "", "warm this node (default: the one that runs the command)")
	return cmd
}

func warmTable(s *command.Session, reports []wire.WarmReport) {
	var small int64
	t := command.NewTable(s.Out, "NODE", "OBJECTS", "BYTES", "FETCHED", "STATE")
	for _, r := range reports {
		state := "warm"
		if !r.IsWarm() {
			state = "incomplete"
		}

		t.Row(r.Node, r.Objects, command.FormatBytes(r.Bytes), command.FormatBytes(r.FetchedBytes), state)
		small = max(small, r.Small)
	}
	t.Flush()

	if small > 0 {
		s.Note("not cached: %s of up to 128 KiB; small objects stay remote", command.Plural(int(small), "object"))
	}
}
