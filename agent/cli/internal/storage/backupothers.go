package storage

import (
	"context"
	"errors"
	"slices"

	"github.com/framedb/framedb/agent/cli/internal/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/storage/backup"
	"github.com/framedb/framedb/internal/text/shell"
)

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
