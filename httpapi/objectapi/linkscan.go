package objectapi

import (
	"context"
	"slices"
	"strings"

	"github.com/gin-gonic/gin"
	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/transfer/backup"
)

// maxScans limits the concurrent scans requested from an agent.
const maxScans = 16

// ScanLinks scans the links in a folder of a bucket, or of all members of a set. One that cannot be
// scanned does not fail the others: its status says why.
func (s *Service) ScanLinks(c *gin.Context, in *wire.ScanLinks) (web.Reply, error) {
	name, err := web.PathName[wire.FrameDBID](c, "name")
	if err != nil {
		return web.Reply{}, err
	}
	members, err := s.cfg.Control.BucketsNamed(c, name)
	if err != nil {
		return web.Reply{}, err
	}
	if in.Folder != "" && !strings.HasSuffix(in.Folder, "/") {
		in.Folder += "/"
	}

	hasLinks := func(p *wire.PersistentInstance) bool { return s.cfg.Buckets.Links().Has(p.ID, in.Folder) }
	switch {
	case in.Force && s.cfg.Web.RoleOf(c) < web.Admin:
		return web.Reply{}, wire.InField("force", wire.Errorf(wire.CodeForbidden, "it needs a token with the role admin"))
	case s.cfg.Buckets == nil || !slices.ContainsFunc(members, hasLinks):
		return web.Reply{}, wire.InField("folder", wire.Errorf(wire.CodeNotFound,
			"%.300q has no link: framedb bucket list shows the links", string(name)+"/"+in.Folder))
	}

	return streamWork(s, s.scans, c, wire.BackupName(name), func(ctx context.Context, show func(backup.Progress)) ([]wire.LinkStatus, error) {
		statuses := make([][]wire.LinkStatus, len(members))
		sum := progressSum{show: show}

		var group errgroup.Group
		group.SetLimit(parallelMembers)
		for i, p := range members {
			group.Go(func() (err error) {
				progress := sum.part()
				statuses[i], err = s.cfg.Buckets.Links().Scan(ctx, p.ID, *in, func(files, bytes int64) {
					progress(wire.BackupProgress{Objects: files, Bytes: bytes})
				})
				return err
			})
		}

		err := group.Wait()
		return slices.Concat(statuses...), err
	})
}
