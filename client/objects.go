package client

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/reach"
	"github.com/framedb/framedb/internal/routing/pool"
	"github.com/framedb/framedb/internal/transfer/reststore"
)

// Objects returns the object store of a persistent instance or a cluster. A cluster's name
// and the ID of any member both select its current master. The store connects directly to
// Redis or the database, through a unix socket if it is local, and follows failovers
// within a call. It gets the address and password from an agent, and refreshes them after
// a failure or 30 seconds. It follows the name: after a removal its calls return ErrNotFound, until
// an instance has that name again.
//
// The store of a bucket goes through an agent instead, and needs no password; see
// [Client.Transport]. So does the store of a token that is limited to some instances, and that
// of a server that only the agent reaches, as in a container beside the agent's. So does each
// store of a program that has no password and gets none from the agent, as in a pod; the client
// logs that once. Such a store refuses ListSorted, Hidden, UserAtEnd and Sweep with ErrForbidden.
//
// The store may be kept and need not be closed. Connections close after a minute of
// disuse, or with the client.
//
// Errors, which the store's methods may also return: ErrNotFound with Field "framedb_id",
// ErrUnavailable (no agent, or the instance has not started), ErrConflict (the instance is
// being removed), ErrForbidden (the token does not allow the call, or the server rejects the
// configured password), ErrInvalidArgument (also for the name of a set of buckets; see [Client.LocalMember]).
func (c *Client) Objects(ctx context.Context, id wire.FrameDBID) (*objects.Store, error) {
	place, err := c.locations.Locate(ctx, id)
	if indirect, isIndirect := errors.AsType[indirectError](err); isIndirect {
		if indirect.lacksPassword {
			c.firstWithoutPassword.Do(func() {
				c.log.Info("objects go through the agent, because this program has no password; "+
					"for direct access, set Config.Password or "+EnvPasswordFile, "framedb", id, "err", err)
			})
		}
		return c.storeThroughAgent(id), nil
	}
	if err != nil {
		return nil, err
	}

	if c.findRoute(ctx, id, &place) == reach.ThroughAgent {
		return c.storeThroughAgent(id), nil
	}
	return c.opened.Store(id), nil
}

// findRoute returns how this program reaches an instance. It remembers a direct route.
func (c *Client) findRoute(ctx context.Context, id wire.FrameDBID, place *pool.Place) reach.Route {
	at := c.locations.entry(id)
	if at.reached.Load() {
		return reach.Direct
	}

	addresses := reach.Sentinels(place.Members)
	if place.Kind == wire.KindStorage {
		if _, err := os.Stat(place.Socket); err == nil {
			return reach.Direct
		}
		addresses = []string{place.Address}
	}

	route := reach.Find(ctx, addresses, func(ctx context.Context) error {
		_, err := c.storeThroughAgent(id).Exists(ctx, reach.ProbeKey)
		return err
	})
	at.reached.Store(route == reach.Direct)
	return route
}

func (c *Client) storeThroughAgent(id wire.FrameDBID) *objects.Store {
	web := &http.Client{Transport: c.Transport()}
	return objects.New(reststore.New(reststore.Config{Base: "http://agent", HTTP: web, ID: id}))
}

// indirectError is returned when an instance has no location for this client, although an agent
// may serve its objects.
type indirectError struct {
	error
	// isBucket is false if only this client's rights are the cause. The program's own agent may give it more.
	isBucket bool
	// lacksPassword is true if the agent has told the location, but withholds the password.
	lacksPassword bool
}

func (e indirectError) Unwrap() error { return e.error }

// indirectIfWithheld takes the error of a search for a password, and turns a refusal into an indirectError.
func indirectIfWithheld(err error) error {
	if errors.Is(err, wire.ErrForbidden) {
		return indirectError{error: err, lacksPassword: true}
	}
	return err
}

const (
	// locationTTL is how long a location is cached.
	locationTTL = 30 * time.Second
	// maxLocations bounds the cached locations.
	maxLocations = 10_000
)

// locationCache caches the locations of instances.
type locationCache struct {
	client *Client

	mu      sync.Mutex
	entries map[wire.FrameDBID]*locationEntry // guarded by mu
}

// locationEntry is the cache entry of one instance. The holder of turn may refresh it.
type locationEntry struct {
	lock    chan struct{}
	reached atomic.Bool // the server has accepted a connection of this program

	mu       sync.Mutex
	location pool.Place // guarded by mu
	fetched  time.Time  // guarded by mu: time of the last refresh; zero forces one
	valid    bool       // guarded by mu: location is valid
}

var (
	_ pool.Locator = (*locationCache)(nil)
	_ pool.Doubter = (*locationCache)(nil)
)

func newLocationCache(c *Client) *locationCache {
	return &locationCache{client: c, entries: map[wire.FrameDBID]*locationEntry{}}
}

// Locate returns the cached location or refreshes it. A failed refresh keeps the location for
// another locationTTL, unless the instance is gone. Each new connection checks the server's identity.
func (p *locationCache) Locate(ctx context.Context, id wire.FrameDBID) (pool.Place, error) {
	if err := id.Validate(); err != nil {
		return pool.Place{}, wire.InField("framedb_id", err)
	}
	at := p.entry(id)
	if location, fresh := at.fresh(); fresh {
		return location, nil
	}
	select {
	case <-at.lock:
		defer func() { at.lock <- struct{}{} }()
	case <-ctx.Done():
		return pool.Place{}, callError(ctx, ctx.Err(), false)
	}
	if location, fresh := at.fresh(); fresh {
		return location, nil
	}
	location, err := p.client.locate(ctx, id)
	indirect, _ := errors.AsType[indirectError](err)

	at.mu.Lock()
	defer at.mu.Unlock()
	switch {
	case err == nil:
		at.location, at.fetched, at.valid = location, time.Now(), true
	case ctx.Err() != nil:
		return pool.Place{}, err
	case at.valid && !pool.IsGone(err) && !indirect.isBucket:
		p.client.log.Warn("cannot locate the instance; using its last known address", "framedb", id, "err", err)
		at.fetched = time.Now()
	default:
		at.valid = false
		return pool.Place{}, err
	}
	return at.location, nil
}

// Relocate asks an agent for the location, without making concurrent calls of Locate wait. If no agent
// gives an answer, the cached location stays.
func (p *locationCache) Relocate(ctx context.Context, id wire.FrameDBID) (pool.Place, error) {
	location, err := p.client.locate(ctx, id)
	if err != nil && !pool.IsGone(err) {
		return pool.Place{}, err
	}

	at := p.entry(id)
	at.mu.Lock()
	at.location, at.fetched, at.valid = location, time.Now(), err == nil
	at.mu.Unlock()

	// A member's entry would bring the former addresses back.
	for _, member := range location.Members {
		p.Doubt(member.ID)
	}
	return location, err
}

// entry returns the cache entry for id, creating it if necessary.
func (p *locationCache) entry(id wire.FrameDBID) *locationEntry {
	p.mu.Lock()
	defer p.mu.Unlock()
	at := p.entries[id]
	if at == nil {
		if len(p.entries) >= maxLocations {
			clear(p.entries) // entries are fetched again on demand
		}
		at = &locationEntry{lock: make(chan struct{}, 1)}
		at.lock <- struct{}{}
		p.entries[id] = at
	}
	return at
}

func (e *locationEntry) fresh() (pool.Place, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.location, e.valid && time.Since(e.fetched) < locationTTL
}

// Doubt marks the cached location as stale.
func (p *locationCache) Doubt(id wire.FrameDBID) {
	p.mu.Lock()
	at := p.entries[id]
	p.mu.Unlock()
	if at != nil {
		at.mu.Lock()
		at.fetched = time.Time{}
		at.mu.Unlock()
	}
}

// RefreshAddress updates the active address of a cached location. The pool calls it for an open
// database with several addresses. If no agent answers, the address stays.
func (p *locationCache) RefreshAddress(ctx context.Context, id wire.FrameDBID) {
	row, err := p.client.PersistentInstance(ctx, id)
	if err != nil {
		return
	}
	u, err := url.Parse(row.Status.URL)
	if err != nil || u.Host == "" {
		return
	}

	at := p.entry(id)
	at.mu.Lock()
	defer at.mu.Unlock()
	if slices.Contains(strings.Split(at.location.Addresses, ","), u.Host) {
		at.location.Address = u.Host
	} else {
		at.fetched = time.Time{} // the instance has other addresses now, and perhaps another login
	}
}

// locate asks an agent for the location of an instance. Like the agents, it tries id as a
// member, a persistent instance and a cluster name, in this order.
func (c *Client) locate(ctx context.Context, id wire.FrameDBID) (pool.Place, error) {
	if cluster, _, isMember := id.SplitMember(); isMember {
		return c.locateCluster(ctx, id, cluster, true)
	}
	row, err := c.PersistentInstance(ctx, id)
	if err == nil {
		return c.locateStorage(ctx, &row)
	}
	if errors.Is(err, wire.ErrForbidden) { // a narrow token may not read the row
		return pool.Place{}, indirectError{error: err}
	}
	if !errors.Is(err, wire.ErrNotFound) || wire.ClusterName(id).Validate() != nil {
		return pool.Place{}, withFrameDBField(err)
	}
	return c.locateCluster(ctx, id, wire.ClusterName(id), false)
}

func (c *Client) locateCluster(ctx context.Context, id wire.FrameDBID, name wire.ClusterName, asMember bool) (pool.Place, error) {
	found, err := c.Instances(ctx, InstanceQuery{Cluster: name})
	if err != nil {
		return pool.Place{}, err
	}
	place := pool.Place{ID: id, Kind: wire.KindMemory, Cluster: name}
	known := !asMember
	for _, i := range found {
		known = known || i.ID == id
		place.Members = append(place.Members, i.Instance)
	}
	if !known || len(found) == 0 {
		return pool.Place{}, withFrameDBField(wire.Errorf(wire.CodeNotFound,
			"instance %q is unknown or not running yet: see framedb bucket list and framedb cluster list, or create a bucket with framedb bucket create", id))
	}
	password, err := findPassword(ctx, c, c.cfg)
	place.Passwords = []string{password}
	return place, indirectIfWithheld(err)
}

func (c *Client) locateStorage(ctx context.Context, row *wire.PersistentInstance) (pool.Place, error) {
	u, err := url.Parse(row.Status.URL)
	switch {
	case row.Status.Phase == wire.PhaseRemoving:
		return pool.Place{}, withFrameDBField(wire.Errorf(wire.CodeConflict, "instance %q is being removed", row.ID))
	case row.Layout().IsBucket():
		refusal := wire.Errorf(wire.CodeForbidden, "%q is a bucket now: call Objects again", row.ID)
		return pool.Place{}, indirectError{error: refusal, isBucket: true}
	case err != nil || u.Host == "":
		e := wire.Errorf(wire.CodeUnavailable, "instance %q is not running yet: %s", row.ID, row.Status.Reason)
		e.RetryAfter = time.Second
		return pool.Place{}, e
	}
	place := pool.Place{
		ID: row.ID, Kind: wire.KindStorage, Address: u.Host, Exclusive: row.Exclusive,
		User: wire.DefaultStorageUser, Database: wire.DefaultDatabase,
	}
	pool.SetManaged(&place, row.External == nil)
	if row.External != nil {
		place.User, place.Database, place.TLS, place.CA = row.External.User, row.External.Database, row.External.TLS, row.External.CA
	}
	place.Addresses = row.Addresses()
	// A socket path is valid only on the server's own node.
	if localNode, err := c.agents.localNode(ctx); err == nil && localNode != "" && localNode == row.Status.Node {
		place.Socket = row.Status.Socket
	}
	place.Passwords, err = c.passwordsOf(ctx, row.ID)
	return place, indirectIfWithheld(err)
}

// passwordsOf returns the instance's password, and the previous one during a change. If
// the agent refuses, it falls back to the configured deployment password, which is the
// default for all instances.
func (c *Client) passwordsOf(ctx context.Context, id wire.FrameDBID) ([]string, error) {
	creds, err := c.login(ctx, id)
	switch {
	case errors.Is(err, wire.ErrForbidden) && c.cfg.hasPassword():
		creds.Password, err = findPassword(ctx, c, c.cfg)
	case err == nil && creds.Former != "":
		return []string{creds.Password, creds.Former}, nil
	}
	return []string{creds.Password}, err
}

// withFrameDBField sets Field, to distinguish a missing instance from a missing object.
func withFrameDBField(err error) error {
	var e *wire.Error
	if !errors.As(err, &e) || e.Code != wire.CodeNotFound && e.Code != wire.CodeConflict {
		return err
	}
	named := *wire.AsError(err)
	named.Field = "framedb_id"
	return &named
}
