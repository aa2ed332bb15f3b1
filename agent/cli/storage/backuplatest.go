package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
)

// latestName stands for the newest complete backup, unless a backup has that name.
const latestName wire.BackupName = "latest"

// resolveBackup returns the name of the backup that an argument stands for.
func resolveBackup(ctx context.Context, s *command.Session, id wire.FrameDBID, target wire.BackupTargetName, name wire.BackupName) (wire.BackupName, error) {
	if name != latestName {
		return name, nil
	}

	all, err := s.Client.BackupsOfAllNodes(ctx, id, target)
	if errors.Is(err, wire.ErrConflict) {
		return "", fmt.Errorf("%w: choose one with framedb backup list %s, and give its name", err, id)
	}
	if err != nil {
		return "", err
	}
	latest, err := chooseLatest(id, all)
	if err != nil {
		return "", err
	}
	if latest.Node != "" {
		return "", wire.Errorf(wire.CodeConflict,
			"the backup %s is only in the directory of node %s: repeat the command with that node's agent", latest.Name, latest.Node)
	}

	s.Note("restoring the backup %s of %s", latest.Name, formatTime(latest.Created))
	return latest.Name, nil
}

// chooseLatest refuses to guess where an older backup, or another bucket's, would look like the right one.
func chooseLatest(id wire.FrameDBID, all []wire.Backup) (wire.Backup, error) {
	if i := slices.IndexFunc(all, func(b wire.Backup) bool { return b.Name == latestName }); i >= 0 {
		return all[i], nil
	}

	refuse := func(format string, args ...any) (wire.Backup, error) {
		return wire.Backup{}, wire.Errorf(wire.CodeConflict, format+": choose one with framedb backup list %s, and give its name", append(args, id)...)
	}

	var newest *wire.Backup
	for i := range all {
		switch b := &all[i]; {
		case b.Damaged != "":
			return refuse("the backup %s cannot be read, and may be the latest", b.Name)
		case b.Identity != all[0].Identity || b.FrameDB != all[0].FrameDB:
			return refuse("the backups %s and %s may be of different instances that had this name", all[0].Name, b.Name)
		case len(b.Prefixes)+len(b.Keys) > 0:
		case newest == nil || b.Created.After(newest.Created):
			newest = b
		}
	}

	switch {
	case newest == nil:
		return wire.Backup{}, wire.Errorf(wire.CodeNotFound, "this target has no backup of all objects of %s: see framedb backup list %[1]s", id)
	case newest.Skipped > 0:
		return refuse("the newest backup, %s, lacks %s", newest.Name, command.Plural(int(newest.Skipped), "object"))
	}
	return *newest, nil
}
