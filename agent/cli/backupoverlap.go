package cli

import (
	"context"
	"os"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/personal"
	"github.com/framedb/framedb/internal/storage/links"
)

// refuseLinkedDirectory keeps backup init from writing among the files of a link. Without an answer it
// refuses nothing, because the command needs no agent, and each agent checks its targets itself.
func (a *app) refuseLinkedDirectory(cmd *cobra.Command, dir string) error {
	asked := a.namedOrPersonal()
	if asked.usesPersonal() && !hasPersonalData() {
		return nil
	}

	var buckets []wire.PersistentInstance
	_ = asked.run(func(ctx context.Context, s *session, _ []string) (err error) {
		buckets, err = s.client.PersistentInstances(ctx)
		return err
	})(cmd, nil)

	for _, bucket := range buckets {
		for _, link := range bucket.Links {
			if _, _, isS3 := link.S3(); isS3 {
				continue
			}
			if err := links.CheckBeside(dir, link.Origin); err != nil {
				return err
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
