package storage

import (
	"context"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/personal"
)

// refuseLinkedDirectory keeps backup init from writing among the files of a link. Without an answer it
// refuses nothing, because the command needs no agent, and each agent checks its targets itself.
func refuseLinkedDirectory(a *command.App, cmd *cobra.Command, dir string) error {
	asked := a.NamedOrPersonal()
	if asked.UsesPersonal() && !hasPersonalData() {
		return nil
	}

	var buckets []wire.PersistentInstance
	_ = asked.Run(func(ctx context.Context, s *command.Session, _ []string) (err error) {
		buckets, err = s.Client.PersistentInstances(ctx)
		return err
	})(cmd, nil)

	for _, bucket := range buckets {
		for _, link := range bucket.Links {
			if _, _, isS3 := link.S3(); !isS3 && (isWithin(dir, link.Origin) || isWithin(link.Origin, dir)) {
				return wire.InField("directory", wire.Errorf(wire.CodeInvalidArgument,
					"%q overlaps %q, whose files bucket %s shows: give a directory beside it", dir, link.Origin, bucket.ID))
			}
		}
	}
	return cmd.Context().Err()
}

func hasPersonalData() bool {
	home, err := personal.FindHome()
	if err == nil {
		_, err = os.Stat(string(home))
	}
	return err == nil
}

// isWithin reports whether a path leads to a directory or below it. Both must exist on this machine.
func isWithin(path, dir string) bool {
	outer, errOuter := os.Stat(dir)
	path, errPath := filepath.Abs(path)
	path, errReal := filepath.EvalSymlinks(path)
	if errOuter != nil || errPath != nil || errReal != nil {
		return false
	}

	for {
		if info, err := os.Stat(path); err == nil && os.SameFile(info, outer) {
			return true
		}
		if path == filepath.Dir(path) {
			return false
		}
		path = filepath.Dir(path)
	}
}
