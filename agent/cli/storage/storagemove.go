package storage

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
)

// moveFlags are the flags that storage move and bucket move share.
type moveFlags struct {
	wire.MoveStorage
	wait time.Duration
}

func (fl *moveFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar((*string)(&fl.From), "from", "", "the node whose member is replaced")
	f.StringVar((*string)(&fl.To), "to", "", "the node that gets the new copy, which may be the same")
	f.BoolVar(&fl.Force, "force", false, "move without two other complete copies, and give up the writes that only this member has")
	f.DurationVar(&fl.wait, "wait", command.DefaultWait, "how long to wait until the move has ended")
}

// run moves an instance. group is the word before "move".
func (fl *moveFlags) run(ctx context.Context, s *command.Session, group string, id wire.FrameDBID) error {
	p, err := s.Client.MoveStorage(ctx, id, fl.MoveStorage, fl.wait)
	if err != nil {
		return err
	}

	err = s.Print(p, func() {
		if p.Layout().HasCopies {
			printMembers(s, &p)
		} else {
			fmt.Fprintf(s.Out, "%s is %s: %s\n", p.ID, placeOfBodies(&p), command.Printable(bucketState(&wire.Bucket{PersistentInstance: p})))
		}
	})

	isUnfinished := func(m wire.StorageMember) bool { return m.MoveTo != "" || !m.Complete }
	if err == nil && (p.Move != nil || slices.ContainsFunc(p.Members, isUnfinished)) {
		return fmt.Errorf("%w: the move goes on; see framedb %s info %s", command.ErrNotYet, group, p.ID)
	}
	return err
}

func storageMove(a *command.App) *cobra.Command {
	var fl moveFlags
	cmd := &cobra.Command{
		Use:   "move ID --from NODE [--to NODE] [--force]",
		Short: "Make one of an instance's three copies again, on another node or the same",
		Long: `Replace one member of a persistent instance with three copies. The instance serves meanwhile.

Without --to, the new copy goes to a free node of the instance's tag. The old one is deleted once
all three are complete. A move needs two other complete copies. If --wait expires, the move
continues and the exit code is 5.

The new node must be neither draining nor ephemeral, and needs room for the copy plus 256 MiB.
After --force, the replaced database may stay in storage/.copies of the data directory.`,
		Example:           "  framedb storage move rows --from n2\n  framedb storage move rows --from n2 --to n2",
		ValidArgsFunction: a.CompleteStorage(1),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			if fl.From == "" {
				return command.Usagef(s.Cmd, "give --from NODE; framedb storage info %s lists the members", args[0])
			}
			return fl.run(ctx, s, "storage", wire.FrameDBID(args[0]))
		}),
	}

	fl.add(cmd)
	return cmd
}

func bucketMove(a *command.App) *cobra.Command {
	var fl moveFlags
	cmd := &cobra.Command{
		Use:   "move NAME",
		Short: "Move a bucket to another node, or make one of its three copies again",
		Long: `Move a bucket with one copy to the node of --to. It serves while its files are copied,
and pauses for its database. The old folder is deleted after the new one has passed
a check. To give a move up, run the command with the node that still has the bucket.

A call waits up to 15s for the end of the pause. The move resumes after a crash of either
node. Links stay on their nodes. Unless the new node has the bucket's tag, the bucket takes
that node's first tag. If it does not start there, stop that agent, and run bucket adopt
with the old node. To change the S3 store, create another bucket, and use object cp.

Of three copies, --from names the one to replace, as for framedb storage move.
If --wait expires, the move continues and the exit code is 5.`,
		Example:           "  framedb bucket move archive --to n3\n  framedb bucket move corpus --from n2\n  framedb bucket move corpus --from n2 --to n2",
		ValidArgsFunction: a.CompleteFrom(1, command.BucketNames, nil),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			name := wire.FrameDBID(args[0])
			return explainUnknown(ctx, s, name, fl.run(ctx, s, "bucket", name))
		}),
	}

	fl.add(cmd)
	cmd.Flags().BoolVar(&fl.Single, "single", false, "take the bucket out of its set, whose jobs and results then lack its objects")
	return cmd
}

func printMembers(s *command.Session, p *wire.PersistentInstance) {
	t := command.NewTable(s.Out, "NODE", "ADDRESS", "ROLE", "COPY")
	for _, m := range p.Members {
		role := "standby"
		if m.Active {
			role = "active"
		}

		state := "complete"
		if !m.Complete {
			state = m.Reason
		}
		if m.MoveTo != "" {
			state += "; it moves to " + string(m.MoveTo)
		}
		t.Row(m.Node, m.Address, role, state)
	}
	t.Flush()
}
