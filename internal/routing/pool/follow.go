package pool

import (
	"context"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/persistent/sqlconn"
)

const (
	// followEvery is the pause between two questions for the active address of an open instance.
	followEvery = 500 * time.Millisecond
	// followTimeout bounds one such question.
	followTimeout = 5 * time.Second
)

// followLocked keeps the connections of an instance with several addresses on the active one, until
// the instance is closed. Calls do not move the route themselves: one that has asked the Locator a
// moment earlier would move it back.
func (p *Pool) followLocked(o *instance) {
	if o.place.Addresses == "" {
		return
	}

	ctx, cancel := context.WithCancel(p.ctx)
	o.route, o.unfollow = sqlconn.NewRoute(o.place.Address), cancel

	id, route := o.place.ID, o.route
	p.work.Go(func() {
		for retry.Sleep(ctx, followEvery) {
			p.followOnce(ctx, id, route)
		}
	})
}

func (p *Pool) followOnce(ctx context.Context, id wire.FrameDBID, route *sqlconn.Route) {
	ctx, cancel := context.WithTimeout(ctx, followTimeout)
	defer cancel()
	if p.cfg.RefreshAddress != nil {
		p.cfg.RefreshAddress(ctx, id)
	}

	place, err := p.cfg.Locator.Locate(ctx, id)
	if err == nil && place.Address != "" && route.Move(place.Address) {
		p.cfg.Logger.Info("the database has another active address", "framedb", id, "address", place.Address)
	}
}
