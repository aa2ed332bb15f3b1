package storage

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/transfer/backup"
)

func backupCommand(a *command.App) *cobra.Command {
	cmd := command.Group("backup", "Back up instances to a directory or to S3, and restore them",
		backupInit(a), backupCreate(a), backupList(a), backupRestore(a), backupVerify(a), backupDelete(a))
	cmd.Long = `Back up instances, in memory or persistent, to a directory or to S3-compatible storage,
and restore them into any instance. ID may also be a directory that jobs run on.

An agent does the work; its configuration names the targets. Repeat an interrupted
command to resume it. For a schedule, use framedb bucket update --backup, or
framedb storage update --backup for another persistent instance.`
	return cmd
}

// withTarget sets up a command whose first argument is an instance, or a directory that jobs run on. It
// adds --target and passes the chosen target to run.
func withTarget(a *command.App, cmd *cobra.Command, run func(context.Context, *command.Session, wire.BackupTargetName, []string) error) *cobra.Command {
	given := cmd.Flags().String("target", "", "a backup target from the agents' configuration, or a path for a personal agent (default: the only one)")
	command.Must(cmd.RegisterFlagCompletionFunc("target", a.CompleteFrom(-1, command.TargetNames, nil)))
	cmd.ValidArgsFunction = a.CompleteFrom(1, command.InstanceNames, nil)

	withBucket := func(ctx context.Context, s *command.Session, args []string) error {
		target, err := backupTarget(ctx, s, *given)
		if err != nil {
			return err
		}

		// After the loss of all data, a directory has backups but no bucket.
		find := s.Target
		mayBeNew := command.NamesDirectory(args[0]) && (cmd.Name() == "list" || cmd.Name() == "restore")
		if mayBeNew {
			find = s.LinkedTarget
		}
		found, err := command.WholeTarget(find(ctx, args[0]))
		if err != nil {
			return err
		}

		err = run(ctx, s, target, append([]string{string(found.Bucket)}, args[1:]...))
		if mayBeNew && s.UsesPersonal() {
			suggestOtherBackups(ctx, s, found, target)
		}
		return err
	}

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		to, _ := cmd.Flags().GetString("to") // only restore has it
		if command.NamesDirectory(command.Argument(args, 0, "")) || command.NamesDirectory(to) {
			return a.NamedOrPersonal().Run(withBucket)(cmd, args)
		}
		return a.Run(withBucket)(cmd, args)
	}
	return cmd
}

// backupTarget returns the value of --target, or its default.
func backupTarget(ctx context.Context, s *command.Session, given string) (wire.BackupTargetName, error) {
	if given != "" {
		target, err := absoluteTarget(given)
		return wire.BackupTargetName(target), err
	}

	all, err := command.TargetNames(ctx, s.Client, "")
	switch {
	case err != nil:
		return "", err
	case len(all) == 0 && s.UsesPersonal():
		return "", command.Usagef(s.Cmd, "give --target DIRECTORY. A new one needs framedb backup init DIRECTORY first")
	case len(all) == 0:
		return "", wire.InField("target", wire.Errorf(wire.CodeNotFound, "the agent has no backup targets: add one to backup_targets in its configuration"))
	case len(all) > 1:
		return "", command.Usagef(s.Cmd, "give --target, one of %s", strings.Join(all, ", "))
	}
	return wire.BackupTargetName(all[0]), nil
}

// absoluteTarget makes a path absolute, and leaves the name of a target as it is.
func absoluteTarget(target string) (string, error) {
	if !command.NamesDirectory(target) && !strings.Contains(target, "/") {
		return target, nil
	}

	path, err := command.ExpandHome(target)
	if err != nil {
		return "", err
	}
	return filepath.Abs(path)
}

func backupInit(a *command.App) *cobra.Command {
	return &cobra.Command{
		Use:   "init DIRECTORY",
		Short: "Prepare a directory on this machine as a backup target",
		Long: `Prepare a directory as a backup target: create the folder framedb-backups in it, with
a marker. An agent writes nothing to a directory without that marker, because its
disk may not be mounted. So mount the disk first.

Backups leave 64 MiB of the disk free, or 5 % if that is less, so that you can still
delete them. If nodes mount different disks there, a backup can be restored only
through the agent that has made it.

Run it on the agent's machine. It needs no agent, and can be repeated.`,
		Example: "  framedb backup init /mnt/backup",
		RunE: func(cmd *cobra.Command, args []string) error {
			path, err := command.ExpandHome(args[0])
			if err == nil {
				err = refuseLinkedDirectory(a, cmd, path)
			}
			if err == nil {
				err = backup.InitDirectory(path)
			}
			if err == nil {
				fmt.Fprintln(cmd.OutOrStdout(), command.Printable(path), "is ready for backups")
			}
			return err
		},
	}
}

// selectionFlags adds the flags that select objects.
func selectionFlags(cmd *cobra.Command, prefixes, keys *[]string) {
	cmd.Flags().StringArrayVar(prefixes, "prefix", nil, "objects with this key prefix; repeatable (default: all objects)")
	cmd.Flags().StringArrayVar(keys, "key", nil, "the object with this key; repeatable")
}

func targetTable(s *command.Session, all []wire.BackupTarget) {
	t := command.NewTable(s.Out, "TARGET", "ENDPOINT", "BUCKET", "PREFIX")
	for _, b := range all {
		t.Row(b.Name, cmp.Or(b.Endpoint, b.Directory), b.Bucket, b.Prefix)
	}
	t.Flush()
}

func backupList(a *command.App) *cobra.Command {
	return withTarget(a, &cobra.Command{
		Use:     "list ID",
		Aliases: []string{"ls"},
		Short:   "List the backups of an instance, even a removed one",
		Long:    "List the backups of an instance, even a removed one. For a set of buckets, it lists those\nof the present members. The other commands take the member's name.",
	}, func(ctx context.Context, s *command.Session, target wire.BackupTargetName, args []string) error {
		id := wire.FrameDBID(args[0])
		all, err := s.Client.Backups(ctx, id, target)

		_, _, isClusterMember := id.SplitMember()
		isSet := !isClusterMember && slices.ContainsFunc(all, func(b wire.Backup) bool { return b.FrameDB != id })
		return s.Result(command.NotNil(all), err, func() { backupTable(s, all, isSet) })
	})
}

// backupTable has a column for the bucket if withBucket is set.
func backupTable(s *command.Session, all []wire.Backup, withBucket bool) {
	first := 1
	if withBucket {
		first = 0
	}

	t := command.NewTable(s.Out, []string{"BUCKET", "BACKUP", "CREATED", "TOOK", "OBJECTS", "SIZE", "OF", "NOTE"}[first:]...)
	for i := range all {
		t.Row(backupCells(&all[i])[first:]...)
	}
	t.Flush()
}

func backupCells(b *wire.Backup) []any {
	if b.Damaged != "" {
		return []any{b.FrameDB, b.Name, "", "", "", "", "", "cannot be read: " + b.Damaged}
	}

	note := ""
	if b.Skipped > 0 {
		note = fmt.Sprintf("%d skipped, the first is %q: %s", b.Skipped, b.FirstSkipped[0].Key, b.FirstSkipped[0].Why)
	}

	note = command.JoinSet("; ", foreignNote(b), note)

	took := b.Finished.Sub(b.Created).Round(time.Second)
	return []any{b.FrameDB, b.Name, formatTime(b.Created), took, b.Objects, command.FormatBytes(b.Bytes), selected(b), note}
}

// foreignNote marks a backup that the schedule of the present instance never deletes.
func foreignNote(b *wire.Backup) string {
	switch {
	case !b.Foreign:
		return ""
	case b.Identity == "":
		return "names no identity, so it stays until you delete it"
	}
	return fmt.Sprintf("of another instance (%s), so it stays until you delete it", b.Identity)
}

// selected summarizes which objects a backup covers.
func selected(b *wire.Backup) string {
	var parts []string
	for _, p := range b.Prefixes {
		parts = append(parts, p+"*")
	}
	parts = append(parts, b.Keys...)
	switch {
	case len(parts) == 0:
		return "all"
	case len(parts) > 3:
		return fmt.Sprintf("%s and %d more", parts[0], len(parts)-1)
	}
	return strings.Join(parts, ",")
}

func backupDelete(a *command.App) *cobra.Command {
	return withTarget(a, &cobra.Command{
		Use:     "delete ID NAME",
		Aliases: []string{"rm", "remove"},
		Short:   "Delete a backup",
		Long:    "Delete a backup. Data that other backups share is kept; the rest is freed an hour later,\nwhen another backup of the instance is created or deleted." + command.ConfirmHelp,
	}, func(ctx context.Context, s *command.Session, target wire.BackupTargetName, args []string) error {
		if err := s.Confirm(ctx, fmt.Sprintf("Delete the backup %s of %s?", args[1], args[0])); err != nil {
			return err
		}
		if err := s.Client.DeleteBackup(ctx, wire.FrameDBID(args[0]), wire.BackupName(args[1]), target); err != nil {
			return err
		}
		return s.PrintLine(wire.Backup{Name: wire.BackupName(args[1]), FrameDB: wire.FrameDBID(args[0])}, "%s  deleted", args[1])
	})
}
