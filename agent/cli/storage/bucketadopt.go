package storage

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
)

func bucketAdopt(a *command.App) *cobra.Command {
	var adopt wire.AdoptBucket
	var size, passwordFile string
	var wait time.Duration

	cmd := &cobra.Command{
		Use:   "adopt NAME",
		Short: "Make a bucket of its folder, after a loss or a move",
		Long: `Make a bucket of its folder NAME.IDENTITY below a node's bodies_dir: after the loss
of the Raft log, in a new deployment, or when its disk or a copy is in another
server. Its objects, results, recordings, links and size are as before. A bucket
that is live on another node is refused.

The command then names each object whose file is missing, and fails if there is one.
It is safe to repeat. A bucket keeps its name: if a new bucket has taken that name,
remove the new one with --keep-data. A bucket on TiDB cannot be adopted.

Before you adopt a copy, stop the previous agent, whose programs could still put
objects. If that agent returns and sees the adopted folder, it serves nothing from it:
run bucket remove --keep-data there, or stop the adopter and adopt the bucket back.
Links move along if their node is down or the bucket is in a set.

--rebuild keeps the former database, and makes a new one from the record that each
file has, and from the rows that can still be read. Objects up to 128 KiB have no
file: framedb backup restore adds those that are lost. framedb bucket repair does both.
On a terminal, it asks before it rebuilds a healthy bucket.

During a rebuild, the bucket answers no call, and a repeated command only waits.
rebuild.json in the folder lists the files that were left out. With an external
database, first rename or drop the bucket's tables. A bucket in a store has no records.
To undo a rebuild, run bucket remove --keep-data, put .set-aside-NAME-TIME in place of
the folder database (or sqlite), and adopt the bucket. That loses all later changes.

If --wait expires, the adoption continues and the exit code is 5.`,
		Example: "  framedb bucket adopt corpus\n  framedb bucket adopt corpus --node n4\n  framedb bucket adopt corpus --rebuild",
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) (err error) {
			if s.Cmd.Flags().Changed("size") {
				adopt.Size = &size
			}
			if passwordFile != "" {
				if adopt.Password, err = readPassword(s.Cmd, passwordFile); err != nil {
					return err
				}
			}
			return adoptBucket(ctx, s, wire.FrameDBID(args[0]), adopt, wait)
		}),
	}

	f := cmd.Flags()
	f.StringVar((*string)(&adopt.Node), "node", "", "the node that has the folder, if it is not the agent's")
	f.StringVar(&adopt.Identity, "identity", "", "which of several folders of that name to take")
	f.StringVar(&size, "size", "", "another limit for the bytes of all objects, such as 500Gi, or none")
	command.MarkSize(f, "size")
	f.StringVar(&passwordFile, "password-file", "", "a file with the password of an external database's user, - for stdin")
	f.BoolVar(&adopt.Single, "single", false, "take the bucket out of its set")
	f.BoolVar(&adopt.Rebuild, "rebuild", false, "make a new database from the files, because the bucket's is lost or damaged")
	f.DurationVar(&wait, "wait", command.DefaultWait, "how long to wait until it is ready")
	return cmd
}

func adoptBucket(ctx context.Context, s *command.Session, name wire.FrameDBID, adopt wire.AdoptBucket, wait time.Duration) error {
	if adopt.Rebuild {
		if err := confirmRebuild(ctx, s, name); err != nil {
			return err
		}
	}

	adopted, err := s.Client.AdoptBucket(ctx, name, adopt, 0)
	if err != nil {
		return err
	}
	noteFormerRules(s, &adopted)
	if adopt.Rebuild {
		return awaitRebuild(ctx, s, adopted, wait)
	}

	s.Note("adopting %s on node %s", adopted.Folder, adopted.Bucket.Bodies.Node)
	if err := printBuckets(ctx, s, "adopting", name, []wire.Bucket{adopted.Bucket}, wait); err != nil {
		return err
	}
	return nameMissingFiles(ctx, s, name)
}

// nameMissingFiles tells an operator that a copy of a folder is incomplete, before the original is deleted.
func nameMissingFiles(ctx context.Context, s *command.Session, name wire.FrameDBID) error {
	draw, done := progressBar(s, "looking for missing files")
	reports, err := s.Client.CheckBucketQuickly(ctx, name, draw)
	done()
	if len(reports) != 1 || reports[0].Damaged == 0 {
		return err
	}

	report := reports[0]
	for _, object := range report.FirstDamaged {
		s.Note("%s: %s", command.Printable(object.Key), command.Printable(object.Why))
	}
	return wire.Errorf(wire.CodeCorrupt, "bucket %s is adopted, but %d of its %d objects cannot be read. "+
		"Copy the missing files into its folder or restore a backup, and run framedb bucket check %[1]s",
		name, report.Damaged, report.Objects+report.Damaged+report.Unchecked)
}

// WarnOfFolders names the folders of former buckets that have the name of a new one. isCreated is false
// if the new buckets are only planned.
func WarnOfFolders(ctx context.Context, s *command.Session, names []wire.FrameDBID, isCreated bool) {
	if len(names) == 0 {
		return
	}

	all, _ := s.Client.Findings(ctx) // a bucket is created with or without them
	for _, f := range all {
		for _, name := range names {
			if !findings.OffersAdoption(&f, name) {
				continue
			}

			steps := "first run " + f.Command
			if isCreated {
				steps = fmt.Sprintf("run framedb bucket remove %s --keep-data, and then %s", name, f.Command)
			}
			s.Note("warning: %s. A new bucket %s has none of its objects. To get them back, %s", f.What, name, steps)
		}
	}
}
