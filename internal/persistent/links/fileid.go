package links

import (
	"context"
	"errors"
	"fmt"
	"syscall"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/hang"
)

// FileID returns "DEVICE:INODE" of a directory that this agent may link. The spec has passed Validate.
// isGranted says that the agent's own user asks, or has linked it.
//
// Errors: ErrInvalidArgument with the reason why the agent cannot open it; ctx's.
func (s *Service) FileID(ctx context.Context, spec wire.LinkSpec, isGranted bool) (string, error) {
	l := &link{Link: wire.Link{LinkSpec: spec}, service: s}
	if isGranted {
		l.GrantedBy = s.cfg.Node
	}

	id, err := guarded(ctx, l.guard(), func(_ context.Context, w *hang.Watch) (string, error) {
		t, err := l.openTree(ctx, w)
		if err != nil {
			return "", err
		}
		defer t.close()

		d, isDirectory := t.(*directory)
		if !isDirectory {
			return "", unavailable("%s is not a directory", spec.Origin)
		}

		stat := d.info.Sys().(*syscall.Stat_t)
		return fmt.Sprintf("%d:%d", stat.Dev, stat.Ino), nil
	})

	if errors.Is(err, wire.ErrUnavailable) {
		return "", wire.Errorf(wire.CodeInvalidArgument, "%s", wire.AsError(err).Message)
	}
	return id, err
}
