package pool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/lib/serverid"
	"github.com/framedb/framedb/internal/persistent/sqlconn"
)

// relocatePause is the minimum time between two calls of Config.Relocate for one instance.
const relocatePause = time.Second

// IsGone reports whether a Locator's error says that the instance was removed, or is being removed.
func IsGone(err error) bool {
	return errors.Is(err, wire.ErrNotFound) || errors.Is(err, wire.ErrConflict)
}

// guardOf returns the guard for the connections to a database, or nil for an external one.
func (p *Pool) guardOf(o *instance, place Place) *sqlconn.Guard {
	if !place.managed {
		return nil
	}

	identity := ""
	if place.bucket != nil {
		identity = place.bucket.Identity
	}
	return &sqlconn.Guard{
		Check: func(datadir string) error {
			return cmp.Or(serverid.CheckDatabase(datadir, place.ID, identity), p.checkUnmoved(place))
		},
		Missed: func() error { return p.missed(o) },
	}
}

// checkUnmoved refuses a connection to a call that began before its bucket moved. The database may return to its
// former address, and a put would then commit a body that was deleted with the old folder.
func (p *Pool) checkUnmoved(place Place) error {
	if place.bucket == nil {
		return nil
	}

	now, err := p.cfg.BucketOf(place.ID)
	if err == nil && now != nil && now.CreateIndex != place.bucket.CreateIndex {
		return fmt.Errorf("bucket %s has been moved or adopted during the call", place.ID)
	}
	return nil
}

// follower is the redismaster.Follower of one open cluster.
type follower struct {
	frames.Directory
	pool *Pool
	open *instance
}

func (f follower) Missed() error { return f.pool.missed(f.open) }

func (p *Pool) directoryOf(o *instance) frames.Directory {
	if p.cfg.Relocate == nil {
		return p.cfg.Directory
	}
	return follower{p.cfg.Directory, p, o}
}

// missed is called when an instance is not at its place. It looks for the instance in the background,
// because the retries of a call must not wait for an agent that is down. An error ends those retries.
func (p *Pool) missed(o *instance) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if o.gone != nil {
		// A backend would take ErrNotFound for an answer about its object; see causeOf.
		return wire.Errorf(wire.CodeUnavailable, "instance %q was removed", o.place.name())
	}
	if p.cfg.Relocate == nil || p.closed || o.relocating {
		return nil
	}

	o.relocating = true
	name := o.place.name()
	p.work.Go(func() {
		p.relocate(o, name)
		retry.Sleep(p.ctx, relocatePause)

		p.mu.Lock()
		defer p.mu.Unlock()
		o.relocating = false
	})
	return nil
}

// relocate leads the calls in progress to the instance that has the name now.
func (p *Pool) relocate(o *instance, name wire.FrameDBID) {
	ctx, cancel := context.WithTimeout(p.ctx, followTimeout)
	defer cancel()
	place, err := p.cfg.Relocate(ctx, name)

	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case IsGone(err):
		o.gone = err
		p.retireLocked(o)
	case err != nil, place.key() != o.key:
	case place.Kind == wire.KindMemory:
		p.updateMembersLocked(o, place)
	case place.managed && o.route.Move(place.Address):
		p.retireLocked(o) // later calls open the new place
	}
}

// causeOf returns the Locator's error for a call that has failed because its instance is gone, and otherwise err.
func (p *Pool) causeOf(o *instance, err error) error {
	if wire.CodeOf(err) != wire.CodeUnavailable {
		return err
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if o.gone != nil {
		return o.gone
	}
	return err
}
