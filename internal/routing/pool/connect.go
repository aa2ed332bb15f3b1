package pool

import (
	"context"
	"errors"
	"os"
	"slices"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redisstore"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

// connect opens an instance and wakes its waiters. On failure it removes the entry from
// the pool, so that the next call retries.
func (p *Pool) connect(o *instance, place Place) {
	ctx, cancel := context.WithTimeout(p.ctx, p.openTimeout)
	defer cancel()
	var err error
	if place.Kind == wire.KindMemory {
		p.openMemory(o, place)
	} else {
		err = p.openStorage(ctx, o, place)
	}

	switch {
	case err != nil && p.ctx.Err() != nil:
		err = wire.Errorf(wire.CodeUnavailable, "the connection pool is closed")
	case err != nil && ctx.Err() != nil: // this deadline is not the caller's, who may wait longer
		err = wire.Errorf(wire.CodeUnavailable, "instance %q does not answer: it could not be opened within %v", place.ID, p.openTimeout)
	}

	o.err = err
	p.mu.Lock()
	defer p.mu.Unlock()
	close(o.ready)
	if err != nil {
		if !p.closed {
			p.retireLocked(o)
		}
		return
	}
	if o.members != nil {
		o.members(o.place.Members) // the members may have changed while connecting
	}
}

// updateMembersLocked keeps an open cluster up to date.
func (p *Pool) updateMembersLocked(o *instance, place Place) {
	if slices.Equal(o.place.Members, place.Members) {
		return
	}
	o.place.Members = place.Members
	select {
	case <-o.ready:
		if o.members != nil {
			o.members(place.Members)
		}
	default: // connect will pass them on
	}
}

// openMemory sets up a cluster's backend, which dials on first use.
func (p *Pool) openMemory(o *instance, place Place) {
	password := ""
	if len(place.Passwords) > 0 {
		password = place.Passwords[0]
	}
	cfg := frames.Config{
		Password: password, Sentinels: p.cfg.Sentinels, Authority: p.cfg.Authority, Directory: p.directoryOf(o), Logger: p.cfg.Logger,
	}
	if len(place.Members) >= wire.MinAcrossNodes { // a smaller cluster holds no election after a node's death
		cfg.RetryFor = redisstore.FailoverWait
	}
	cluster := frames.New(cfg, place.Cluster, place.Members)

	o.backend = redisstore.New(redisstore.Config{Master: cluster, Exclusive: place.Exclusive, Logger: p.cfg.Logger})
	o.members = cluster.SetMembers
	o.close = cluster.Close
}

// openStorage logs in with the first password that works. It prefers the unix socket.
func (p *Pool) openStorage(ctx context.Context, o *instance, place Place) error {
	if place.File != "" && p.cfg.Embedded == nil {
		return wire.Errorf(wire.CodeForbidden, "instance %q is in SQLite: reach it through an agent", place.ID)
	}
	if place.File != "" {
		return p.login(ctx, o, p.cfg.Embedded(place.File).Server(), place)
	}

	server := sqlstore.Server{Address: place.Address, User: place.User, Database: place.Database, TLS: place.TLS, CA: place.CA}
	if _, err := os.Stat(place.Socket); err == nil {
		server.Socket = place.Socket
	}
	var err error
	for _, server.Password = range place.Passwords {
		err = p.login(ctx, o, server, place)
		if !errors.Is(err, wire.ErrForbidden) {
			return err
		}
	}
	if err == nil {
		return wire.Errorf(wire.CodeForbidden, "no password is available for instance %q", place.ID)
	}
	return err
}

func (p *Pool) login(ctx context.Context, o *instance, server sqlstore.Server, place Place) error {
	cfg := sqlstore.Config{
		PoolSize: p.cfg.MaxConns, Exclusive: place.Exclusive, Patience: p.cfg.Patience, Logger: p.cfg.Logger,
		Route: o.route, Guard: p.guardOf(o, place), Bucket: place.bucket,
	}
	b, err := sqlstore.OpenServer(ctx, server, cfg)
	if err != nil && server.Socket != "" && !errors.Is(err, wire.ErrForbidden) && ctx.Err() == nil {
		p.cfg.Logger.Info("cannot use the unix socket; falling back to TCP", "socket", server.Socket, "err", err)
		server.Socket = ""
		b, err = sqlstore.OpenServer(ctx, server, cfg)
	}
	if err != nil {
		return err
	}
	o.backend, o.sql, o.catalog, o.close = b, b, sqlstore.CatalogOf(b), b.Close
	if place.bucket != nil && place.bucket.Overlay != nil {
		o.backend, o.catalog = place.bucket.Overlay(b, o.catalog)
	}
	return nil
}
