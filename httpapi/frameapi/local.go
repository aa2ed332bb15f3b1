package frameapi

import (
	"cmp"
	"context"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/thumbnail"
	"github.com/framedb/framedb/httpapi/web"
)

func noKey(key string) error {
	return wire.Errorf(wire.CodeNotFound, "key %s does not exist", web.Clip(key))
}

// readLocal is readValue for a key that Redis lacks, which may belong to a local source.
func (s *Service) readLocal(ctx context.Context, to destination, key string) (value thumbnail.Frame, done func(), err error) {
	frame, size, isData := wire.ParseDataKey(key)
	if !isData || s.cfg.ReadLocal == nil {
		return value, nil, noKey(key)
	}
	found, err := to.Descriptors(ctx, frame)
	if err != nil || !found[0].Has(key) {
		return value, nil, cmp.Or(err, noKey(key))
	}
	data, done, err := s.readHeld(ctx, found[0].Node, found[0].ID, key, found[0].Sizes[size])
	return thumbnail.Frame{Data: data, Size: size, Format: found[0].FormatOf(key, data)}, done, err
}

// getHeld answers a caller that has read the descriptor itself. Without a holder, only this
// agent's memory is searched, so a request is never passed on twice.
func (s *Service) getHeld(c *gin.Context, holder wire.NodeName, id, key string) (web.Reply, error) {
	if err := web.CheckOptional("holder", holder); err != nil || s.cfg.ReadLocal == nil {
		return web.Reply{}, cmp.Or(err, noKey(key))
	}
	data, done, err := s.readHeld(c.Request.Context(), cmp.Or(holder, s.cfg.Node), id, key, 0)
	if err != nil {
		return web.Reply{}, err
	}
	defer done()
	web.WriteBody(c, 0, web.ContentRaw, data)
	return web.Reply{Written: true}, nil
}

// readHeld calls ReadLocal within the frame budget. length is 0 if it is unknown.
func (s *Service) readHeld(ctx context.Context, holder wire.NodeName, id, key string, length int64) (data []byte, done func(), err error) {
	reserved, err := s.cfg.Memory.Take(min(max(length, 0), wire.MaxFrame))
	if err != nil {
		return nil, nil, err
	}
	data, release, err := s.cfg.ReadLocal(ctx, holder, id, key)
	if err == nil {
		if err = reserved.Resize(int64(len(data))); err != nil {
			release()
		}
	}
	if err != nil {
		reserved.Release()
		return nil, nil, err
	}
	return data, func() { release(); reserved.Release() }, nil
}
