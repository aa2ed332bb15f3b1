package storage

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
)

func bucketCheck(a *command.App) *cobra.Command {
	var isQuick bool
	cmd := &cobra.Command{
		Use:   "check NAME",
		Short: "Read all objects of a bucket, and name those that are damaged",
		Long: `Read all objects of a bucket, or of each member of a set, on the node that has
their files. The command fails if an object is damaged or could not be checked.
A damaged object stays marked until it is restored, replaced or deleted, or until
a check finds it whole again. Files that belong to no object are named and kept.
Of three copies, each checks its own files, and replaces bad ones from the others.

The exit code is 1 for damage. It is 5 if a disk, a store or a node does not answer,
or if a member has not caught up with the other copies.
The check bypasses all caches, skips keys that are created meanwhile, and rewrites the
records that a rebuild needs. It does not look for unknown files in an S3 store.`,
		Example:           "  framedb bucket check corpus",
		ValidArgsFunction: a.CompleteFrom(1, command.BucketNames, nil),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			check := s.Client.CheckBucket
			if isQuick {
				check = s.Client.CheckBucketQuickly
			}

			draw, done := progressBar(s, "checking")
			reports, err := check(ctx, wire.FrameDBID(args[0]), draw)
			done()
			if reports == nil {
				return err
			}

			printed := s.Print(reports, func() {
				for _, report := range reports {
					bucketReport(s, report)
				}
			})
			return errors.Join(err, printed)
		}),
	}

	cmd.Flags().BoolVar(&isQuick, "quick", false, "only look whether each file is there with its size, and mark nothing")
	return cmd
}

func bucketReport(s *command.Session, r wire.BucketCheck) {
	line := func(format string, args ...any) {
		fmt.Fprintf(s.Out, "%s: %s\n", command.JoinSet(" on ", string(r.Bucket), string(r.Node)), command.Printable(fmt.Sprintf(format, args...)))
	}
	rest := func(total int64, named int, what string) {
		if more := total - int64(named); more > 0 {
			line("%d more %s", more, s.Advice(what))
		}
	}

	state := "intact"
	if r.Quick {
		state = "present"
	}

	if r.Incomplete == "" || r.Objects > 0 {
		line("%s %s, %s", command.Plural(int(r.Objects), "object"), state, command.FormatBytes(r.Bytes))
	}
	if r.Mended > 0 {
		line("%s whole again", command.Plural(int(r.Mended), "object"))
	}
	if r.Replaced > 0 {
		line("replacing %s from the other copies", command.Plural(int(r.Replaced), "bad file"))
	}
	if r.Records > 0 {
		line("wrote %s again", command.Plural(int(r.Records), "record"))
	}
	if r.RecordsUnwritten != "" {
		line("a rebuild would miss objects: %s", r.RecordsUnwritten)
	}
	if r.Correction != 0 {
		line("corrected its count of bytes by %+d", r.Correction)
	}

	for _, o := range r.FirstDamaged {
		line("damaged: %s: %s", o.Key, o.Why)
	}
	rest(r.Damaged, len(r.FirstDamaged), "are damaged; framedb object list shows all")

	for _, o := range r.FirstUnchecked {
		line("not checked: %s: %s", o.Key, o.Why)
	}
	rest(r.Unchecked, len(r.FirstUnchecked), "were not checked")
	for _, folder := range r.Links {
		line("not checked: %s is a link, whose files have no checksums", folder)
	}

	for _, path := range r.FirstStrays {
		line("stray: %s", path)
	}
	if r.Strays > 0 {
		line("kept %s without an object, %s", command.Plural(int(r.Strays), "file"), command.FormatBytes(r.StrayBytes))
	}
	if r.StraysUnchecked != "" {
		line("not checked for strays: %s", r.StraysUnchecked)
	}
	if r.Incomplete != "" {
		line("the check is incomplete: %s", r.Incomplete)
	}
}
