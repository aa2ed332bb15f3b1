package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/shell"
	"github.com/framedb/framedb/internal/transfer/backup"
)

// progressBar returns functions that draw and erase a progress bar.
func progressBar(s *command.Session, label string) (draw func(wire.BackupProgress), done func()) {
	bar := s.Progress(label)
	return func(p wire.BackupProgress) {
		bar.SetBytes(p.Bytes, max(p.TotalBytes, p.Bytes), fmt.Sprintf("%d/%d objects", p.Objects, p.TotalObjects))
	}, bar.Finish
}

func backupCreate(a *command.App) *cobra.Command {
	var in wire.CreateBackup
	cmd := withTarget(a, &cobra.Command{
		Use:   "create ID",
		Short: "Back up an instance, or some of its objects",
		Long: `Back up an instance, or some of its objects. Each object is saved in a consistent
state from some moment during the backup. Data that earlier backups already hold is
not uploaded again. Repeat an interrupted backup to resume it.

A damaged object fails the backup, unless an earlier backup has its intact bytes.`,
		Example: "  framedb backup create archive\n  framedb backup create corpus --name before-upgrade --prefix crops/",
	}, func(ctx context.Context, s *command.Session, target wire.BackupTargetName, args []string) error {
		in.Target = target
		s.NoteOutages(ctx, wire.FrameDBID(args[0]))

		draw, done := progressBar(s, "backing up")
		report, err := s.Client.CreateBackup(ctx, wire.FrameDBID(args[0]), in, draw)
		done()
		if err != nil {
			return err
		}

		defer warnOfFindings(ctx, s, wire.FrameDBID(args[0]))
		return s.Print(report, func() {
			backupTable(s, []wire.Backup{report.Backup}, false)
			s.Note("%s uploaded; any other data was already stored", command.FormatBytes(report.Sent))
			if report.Links > 0 {
				s.Note("the files of %s are not in the backup: back them up where they are", command.Plural(report.Links, "link"))
			}
		})
	})
	cmd.Flags().StringVar((*string)(&in.Name), "name", "", "name of the backup (default: derived from the time)")
	selectionFlags(cmd, &in.Prefixes, &in.Keys)
	cmd.Flags().BoolVar(&in.SkipDamaged, "skip-damaged", false, "skip damaged objects instead of failing")
	return cmd
}

// warnOfFindings follows a backup, which can succeed although it has met damage: it takes the bytes of a
// damaged object from an earlier backup, and lists around a damaged page.
func warnOfFindings(ctx context.Context, s *command.Session, id wire.FrameDBID) {
	all, _ := s.Client.Findings(ctx) // the backup exists, with or without them
	for _, f := range all {
		if f.Storage == id && !f.Notice {
			s.Note("warning: %s. %s", command.Printable(f.What), command.Printable(findings.Advice(&f)))
		}
	}
}

func backupRestore(a *command.App) *cobra.Command {
	var in wire.RestoreBackup
	cmd := withTarget(a, &cobra.Command{
		Use:   "restore ID NAME",
		Short: "Restore a backup into any instance",
		Long: `Restore the objects of a backup into their original instance, or with --to into any
other. Existing objects that differ are kept unless --overwrite is given; objects
that are not in the backup stay as they are. Repeat an interrupted restore to resume
it. Objects that are damaged in the backup are named, and the command fails after it
has restored all others. The NAME latest stands for the newest complete backup,
and is refused if that choice is in doubt.

Objects keep their expiry times. A restore cannot write into a link. Link the same files
to the same folder again, and the results of their jobs count again. A row that another
program has changed by SQL is replaced only with --overwrite.`,
		Example: "  framedb backup restore archive before-upgrade\n  framedb backup restore archive before-upgrade --to corpus --prefix crops/ --overwrite",
	}, func(ctx context.Context, s *command.Session, target wire.BackupTargetName, args []string) error {
		in.Target = target
		if command.NamesDirectory(string(in.To)) {
			directory, err := command.WholeTarget(s.LinkedTarget(ctx, string(in.To)))
			if err != nil {
				return wire.InField("to", err)
			}
			in.To = directory.Bucket
		}

		name, err := resolveBackup(ctx, s, wire.FrameDBID(args[0]), target, wire.BackupName(args[1]))
		if err != nil {
			return err
		}
		s.NoteOutages(ctx, cmp.Or(in.To, wire.FrameDBID(args[0])))

		draw, done := progressBar(s, "restoring")
		report, err := s.Client.RestoreBackup(ctx, wire.FrameDBID(args[0]), name, in, draw)
		done()
		if err != nil && report.Lost == 0 {
			return err
		}
		return errors.Join(err, s.Print(report, func() { printRestored(s, report) }))
	})
	cmd.Flags().StringVar((*string)(&in.To), "to", "", "the instance to restore into, or a directory for jobs (default: ID)")
	selectionFlags(cmd, &in.Prefixes, &in.Keys)
	cmd.Flags().BoolVar(&in.Overwrite, "overwrite", false, "replace existing objects that differ")
	cmd.Flags().BoolVar(&in.IgnoreExpiry, "ignore-expiry", false, "also restore expired objects, and restore all without expiry")
	return cmd
}

func printRestored(s *command.Session, r wire.RestoreReport) {
	fmt.Fprintf(s.Out, "%s restored, %s", command.Plural(int(r.Objects), "object"), command.FormatBytes(r.Bytes))
	if r.Same > 0 {
		fmt.Fprintf(s.Out, "; %d there already", r.Same)
	}
	if r.Expired > 0 {
		fmt.Fprintf(s.Out, "; %d skipped because they have expired", r.Expired)
	}
	if r.Lost > 0 {
		fmt.Fprintf(s.Out, "; %d lost", r.Lost)
	}
	fmt.Fprintln(s.Out)

	for _, lost := range r.FirstLost {
		fmt.Fprintln(s.Out, command.Printable(fmt.Sprintf("lost: %s: %s", lost.Key, lost.Why)))
	}
	if r.Lost > int64(len(r.FirstLost)) && len(r.FirstLost) > 0 {
		s.Note("the agent's log names all lost objects whose keys are known")
	}
	if r.Kept > 0 {
		s.Note("%s kept with different content, the first is %s: they may be newer than the backup, and --overwrite replaces them", command.Plural(int(r.Kept), "object"), r.FirstKept[0])
	}
}

func backupVerify(a *command.App) *cobra.Command {
	return withTarget(a, &cobra.Command{
		Use:   "verify ID NAME",
		Short: "Read a whole backup and verify its checksums",
		Long: `Read a whole backup and verify its checksums.

Data also counts as damaged if the target keeps answering it with an error such as 503,
so repeat the command after such a fault. A damaged backup is still reported after a
new backup has made it restorable. If its list of objects is damaged, the keys in that
part are unknown, and count as lost.`,
	}, func(ctx context.Context, s *command.Session, target wire.BackupTargetName, args []string) error {
		draw, done := progressBar(s, "verifying")
		report, err := s.Client.VerifyBackup(ctx, wire.FrameDBID(args[0]), wire.BackupName(args[1]), target, draw)
		done()
		if err != nil && report.Damaged == 0 {
			return err
		}
		printed := s.Print(report, func() {
			fmt.Fprintf(s.Out, "%s intact, %s\n", command.Plural(int(report.Objects), "object"), command.FormatBytes(report.Bytes))
			for _, d := range report.FirstDamaged {
				fmt.Fprintf(s.Out, "damaged: %s: %s\n", d.Key, d.Why)
			}
		})
		return errors.Join(err, printed)
	})
}

// suggestOtherBackups helps a directory that has no backup in a target of the personal agent. The name of its
// bucket depends on its path and on the host name, so after a move its backups are under a name that nobody knows.
func suggestOtherBackups(ctx context.Context, s *command.Session, directory command.JobTarget, target wire.BackupTargetName) {
	if own, err := s.Client.Backups(ctx, directory.Bucket, target); err != nil || len(own) > 0 {
		return
	}

	var commands []string
	for _, id := range backup.InstancesInDirectory(string(target)) {
		if newest, found := newestOfAbsentBucket(ctx, s, id, target); found {
			commands = append(commands,
				shell.Join("framedb", "backup", "restore", string(id), string(newest), "--to", directory.Path, "--target", string(target)))
		}
	}
	if len(commands) == 0 {
		return
	}

	s.Note("this directory has no backup. If it had another path or host name, one of these restores its newest:")
	for _, line := range commands {
		s.Note("  %s", command.Printable(line))
	}
}

// newestOfAbsentBucket finds nothing for a bucket of this agent, which belongs to another directory.
func newestOfAbsentBucket(ctx context.Context, s *command.Session, id wire.FrameDBID, target wire.BackupTargetName) (_ wire.BackupName, found bool) {
	if _, err := s.Client.PersistentInstance(ctx, id); !errors.Is(err, wire.ErrNotFound) {
		return "", false
	}

	all, err := s.Client.Backups(ctx, id, target)
	if err != nil || len(all) == 0 {
		return "", false
	}
	return slices.MaxFunc(all, func(a, b wire.Backup) int { return a.Created.Compare(b.Created) }).Name, true
}
