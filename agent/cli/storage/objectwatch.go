package storage

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/internal/lib/objectdir"
)

func objectWatch(a *command.App) *cobra.Command {
	var opts client.WatchOptions
	var limit uint
	cmd := &cobra.Command{
		Use:   "watch BUCKET[/PREFIX]",
		Short: "Print the key of each object that is put below a prefix",
		Long: `Print the key of each object that is put below a prefix of a bucket, at least once.
Deletes and linked files are not reported. The watch outlasts restarts of the agents.

With -o json, each line has the object's metadata and a cursor. Give the last cursor
to --after, and the watch also prints what was put since. After the bucket's database was
restored, rebuilt or forced to an older copy, the watch begins again with all objects.

Only buckets can be watched; for a set, watch each member. A watch writes to the bucket's
database, so it may fail or wait on a completely full disk.`,
		Example:           "  framedb object watch inbox/uploads/\n  framedb object watch inbox/uploads/ --existing --after \"$cursor\" -o json",
		ValidArgsFunction: completeObjects(a, 1, nil),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			n, err := objectdir.Parse(args[0])
			if err != nil {
				return command.Usage(s.Cmd, err)
			}
			return printPuts(ctx, s, n, opts, limit)
		}),
	}
	cmd.Flags().StringVar(&opts.After, "after", "", "resume after the object with this cursor")
	cmd.Flags().BoolVar(&opts.Existing, "existing", false, "without a cursor, begin with the objects that exist")
	cmd.Flags().UintVar(&limit, "limit", 0, "end after this many objects")
	return cmd
}

func printPuts(ctx context.Context, s *command.Session, n objectdir.Name, opts client.WatchOptions, limit uint) error {
	entries, err := s.Client.WatchObjects(ctx, n.ID, n.Key, opts)
	if err != nil {
		return err
	}

	var printed uint
	for entry, err := range entries {
		if err != nil {
			return err
		}
		if entry.Restarted {
			s.Note("the bucket's database has been restored or replaced since the cursor, so the watch begins with the existing objects")
		}
		if err := s.PrintLine(entry, "%s", command.Printable(string(entry.Key))); err != nil {
			return err
		}

		if printed++; printed == limit {
			break
		}
	}
	return nil
}
