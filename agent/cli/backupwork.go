package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client/wire"
)

// What takes long, with a bar.

// showWork draws progress; done takes the bar away.
func (s *session) showWork(label string) (draw func(wire.BackupProgress), done func()) {
	bar := s.progress(label)
	return func(p wire.BackupProgress) {
		bar.setBytes(p.Bytes, max(p.TotalBytes, p.Bytes), fmt.Sprintf("%d/%d objects", p.Objects, p.TotalObjects))
	}, bar.finish
}

func (a *app) backupCreate() *cobra.Command {
	var o backupFlags
	var in wire.CreateBackup
	var name string
	cmd := &cobra.Command{
		Use:   "create ID",
		Short: "Back up an instance, or some of its objects",
		Long: `Back up an instance, or some of its objects. Each object is in the backup whole, as
it was at some moment while the command ran. What S3 has from earlier backups is not
sent again; a backup that was interrupted is completed by the same command.`,
		Example:           "  framedb backup create archive\n  framedb backup create corpus --name before-upgrade --prefix crops/",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: a.completeInstances,
		RunE: a.run(func(ctx context.Context, s *session, args []string) error {
			var err error
			if in.Target, err = s.targetOf(ctx, &o); err != nil {
				return err
			}
			in.Name = wire.BackupName(name)
			draw, done := s.showWork("backing up")
			report, err := s.client.CreateBackup(ctx, wire.FrameDBID(args[0]), in, draw)
			done()
			if err != nil {
				return err
			}
			return s.print(report, func() {
				s.backupTable([]wire.Backup{report.Backup})
				s.note("%s sent, the rest was there", formatBytes(report.Sent))
			})
		}),
	}
	o.add(cmd, a)
	cmd.Flags().StringVar(&name, "name", "", "name of the backup (default: derived from the time)")
	selectionFlags(cmd, &in.Prefixes, &in.Keys)
	cmd.Flags().BoolVar(&in.SkipDamaged, "skip-damaged", false, "skip damaged objects instead of failing")
	return cmd
}

func (a *app) backupRestore() *cobra.Command {
	var o backupFlags
	var in wire.RestoreBackup
	var to string
	cmd := &cobra.Command{
		Use:   "restore ID NAME",
		Short: "Restore a backup into any instance",
		Long: `Restore the objects of a backup into their original instance, or with --to into any
other. Existing objects that differ are kept unless --overwrite is given; objects
that are not in the backup stay as they are. Repeat an interrupted restore to resume
it.`,
		Example:           "  framedb backup restore archive before-upgrade\n  framedb backup restore archive before-upgrade --to corpus --prefix crops/ --overwrite",
		Args:              cobra.ExactArgs(2),
		ValidArgsFunction: a.completeInstances,
		RunE: a.run(func(ctx context.Context, s *session, args []string) error {
			var err error
			if in.Target, err = s.targetOf(ctx, &o); err != nil {
				return err
			}
			in.To = wire.FrameDBID(to)
			draw, done := s.showWork("restoring")
			report, err := s.client.RestoreBackup(ctx, wire.FrameDBID(args[0]), wire.BackupName(args[1]), in, draw)
			done()
			if err != nil {
				return err
			}
			return s.print(report, func() { s.restored(report) })
		}),
	}
	o.add(cmd, a)
	cmd.Flags().StringVar(&to, "to", "", "the instance to restore into (default: ID)")
	selectionFlags(cmd, &in.Prefixes, &in.Keys)
	cmd.Flags().BoolVar(&in.Overwrite, "overwrite", false, "replace existing objects that differ")
	cmd.Flags().BoolVar(&in.IgnoreExpiry, "ignore-expiry", false, "also restore expired objects, and restore all without expiry")
	return cmd
}

func (s *session) restored(r wire.RestoreReport) {
	fmt.Fprintf(s.out, "%s restored, %s", plural(int(r.Objects), "object"), formatBytes(r.Bytes))
	if r.Same > 0 {
		fmt.Fprintf(s.out, "; %d there already", r.Same)
	}
	if r.Expired > 0 {
		fmt.Fprintf(s.out, "; %d skipped because they have expired", r.Expired)
	}
	fmt.Fprintln(s.out)
	if r.Kept > 0 {
		s.note("%s there with other bytes and stayed, the first is %s: --overwrite replaces them", plural(int(r.Kept), "object"), r.FirstKept[0])
	}
}

func (a *app) backupVerify() *cobra.Command {
	var o backupFlags
	cmd := &cobra.Command{
		Use:               "verify ID NAME",
		Short:             "Read all bytes of a backup and compare them with what was stored",
		Args:              cobra.ExactArgs(2),
		ValidArgsFunction: a.completeInstances,
		RunE: a.run(func(ctx context.Context, s *session, args []string) error {
			target, err := s.targetOf(ctx, &o)
			if err != nil {
				return err
			}
			draw, done := s.showWork("verifying")
			report, err := s.client.VerifyBackup(ctx, wire.FrameDBID(args[0]), wire.BackupName(args[1]), target, draw)
			done()
			if err != nil && report.Damaged == 0 {
				return err
			}
			printed := s.print(report, func() {
				fmt.Fprintf(s.out, "%s right, %s\n", plural(int(report.Objects), "object"), formatBytes(report.Bytes))
				for _, d := range report.FirstDamaged {
					fmt.Fprintf(s.out, "damaged: %s: %s\n", d.Key, d.Why)
				}
			})
			return errors.Join(err, printed)
		}),
	}
	o.add(cmd, a)
	return cmd
}
