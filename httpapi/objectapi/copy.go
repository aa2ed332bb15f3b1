package objectapi

import (
	"context"
	"errors"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/memory/replicawait"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/transfer/backup"
)

// copy is like objects.Copy. A copy onto its own key writes no bytes if the bucket can link them.
func (s *Service) copy(ctx context.Context, to, from objectRef, opts objects.CopyOptions) (objects.Info, error) {
	if to.id == from.id && to.key == from.key && opts.Replicas <= 0 {
		if info, err := s.relink(ctx, to, opts); !errors.Is(err, bodies.ErrNotRelinked) {
			return info, err
		}
	}
	return objects.Copy(ctx, to.store, to.key, from.store, from.key, opts)
}

func (s *Service) relink(ctx context.Context, at objectRef, opts objects.CopyOptions) (objects.Info, error) {
	original, err := at.store.Stat(ctx, at.key)
	if err != nil {
		return objects.Info{}, err
	}

	put := objects.PutOptions{ContentType: original.ContentType, User: original.User, Expires: original.Expires, Condition: opts.Condition}
	return s.cfg.Buckets.Relink(ctx, at.id, original, put, func(n int64) {
		if opts.Progress != nil {
			opts.Progress(int(n))
		}
	})
}

// copyWithProgress answers with lines, unless the copy ends before the first of them is due.
func (s *Service) copyWithProgress(c *gin.Context, to, from objectRef, opts objects.CopyOptions) (web.Reply, error) {
	ctx, cancel := context.WithCancelCause(c.Request.Context())
	defer cancel(nil)

	out := &workStream{c: c, interval: s.ProgressEvery, last: wire.BackupProgress{Name: wire.BackupName(to.id)}}
	var copied backup.Progress
	opts.Progress = func(n int) {
		copied.Bytes += int64(n)
		out.progress(copied)
	}

	info, err := withProgress(out, cancel, func() (objects.Info, error) { return s.copy(ctx, to, from, opts) })
	if !out.begun {
		return objectStored(c, replicawait.Wait{}, info, err)
	}

	if err != nil {
		failure := wire.FailureOf(s.cfg.Web.ToWire(c, objectError(err)))
		return web.Reply{Written: true}, out.write(wire.BackupLine[objects.Info]{Failure: &failure})
	}
	c.Set(web.Changed, true)
	return web.Reply{Written: true}, out.write(wire.BackupLine[objects.Info]{Result: &info})
}
