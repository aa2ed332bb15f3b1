package httpapi

import (
	"context"
	"net/url"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/internal/routing/pool"
	"github.com/framedb/framedb/raftstore/state"
)

// Locator resolves FrameDB IDs for an object pool, using the local agent's store.
type Locator struct {
	Node     wire.NodeName
	Password string // the deployment's password
	View     func() *state.View
}

var _ pool.Locator = Locator{}

// Locate resolves a member ID, the ID of a persistent instance or a cluster name, in that
// order. Any member resolves to its cluster's master, because replicas reject writes and
// may lag.
//
// Errors: see pool.Locator.
func (l Locator) Locate(_ context.Context, id wire.FrameDBID) (pool.Place, error) {
	if err := web.Check("framedb_id", id); err != nil {
		return pool.Place{}, err
	}
	v := l.View()
	if member, found := v.Instance(id); found {
		return l.memory(v, id, member.Cluster)
	}
	if p, found := v.Persistent(id); found {
		return l.storage(v, p)
	}
	if _, found := v.Cluster(wire.ClusterName(id)); found {
		return l.memory(v, id, wire.ClusterName(id))
	}
	if err := control.RefuseAnySet(v, id); err != nil {
		return pool.Place{}, err
	}
	e := wire.Errorf(wire.CodeNotFound, "instance %q is unknown: see framedb bucket list, or create a bucket with framedb bucket create", id)
	e.Field = "framedb_id"
	return pool.Place{}, e
}

func (l Locator) memory(v *state.View, id wire.FrameDBID, name wire.ClusterName) (pool.Place, error) {
	if row, found := v.Cluster(name); found && row.Status.Phase == wire.PhaseRemoving {
		return pool.Place{}, removingError(id)
	}
	members := web.RowsOf(v.InstancesOf(name))
	if len(members) == 0 {
		return pool.Place{}, web.RetryableError(wire.CodeUnavailable, "instance %q does not run yet", id)
	}
	return pool.Place{ID: id, Kind: wire.KindMemory, Cluster: name, Members: members, Passwords: []string{l.Password}}, nil
}

func (l Locator) storage(v *state.View, p *wire.PersistentInstance) (pool.Place, error) {
	u, err := url.Parse(p.Status.URL)
	isEmbedded := err == nil && u.Scheme == string(wire.EngineSQLite)
	switch {
	case p.Status.Phase == wire.PhaseRemoving:
		return pool.Place{}, removingError(p.ID)
	case p.Move.IsPaused() || (p.Move != nil && p.Move.Stage == wire.MoveChecking && p.Status.Phase == wire.PhaseCreating):
		return pool.Place{}, pool.Converting(web.RetryableError(wire.CodeUnavailable, "bucket %s pauses for its move to node %s", p.ID, p.Move.To))
	case copies.IsGrowing(v, p):
		return pool.Place{}, pool.Converting(web.RetryableError(wire.CodeUnavailable, "bucket %s pauses to get its three copies", p.ID))
	case err != nil || (u.Host == "" && !isEmbedded):
		return pool.Place{}, web.RetryableError(wire.CodeUnavailable, "instance %q does not run yet: %s", p.ID, p.Status.Reason)
	case isEmbedded && u.Path == "":
		return pool.Place{}, pool.Converting(web.RetryableError(wire.CodeUnavailable, "bucket %s must wait: %s", p.ID, p.Status.Reason))
	case isEmbedded && p.Status.Node != l.Node:
		return pool.Place{}, web.RetryableError(wire.CodeUnavailable, "bucket %s is in SQLite, so only the agent on node %s serves it. "+
			"To see what delays its conversion to MariaDB, run framedb status", p.ID, p.Status.Node)
	}
	place := pool.Place{
		ID: p.ID, Kind: wire.KindStorage, Address: u.Host, Exclusive: p.Exclusive, Passwords: control.StoragePasswords(v, p.ID, l.Password),
		User: wire.DefaultStorageUser, Database: wire.DefaultDatabase,
	}
	pool.SetManaged(&place, p.External == nil)
	if p.External != nil {
		place.User, place.Database, place.TLS, place.CA = p.External.User, p.External.Database, p.External.TLS, p.External.CA
	}
	place.Addresses = p.Addresses()
	if isEmbedded {
		place.File = u.Path
	}
	if p.Status.Node == l.Node && !p.Layout().HasCopies { // a member takes over the port of a single copy, but not its socket
		place.Socket = p.Status.Socket
	}
	return place, nil
}

// BackupIdentity returns the identity that the backups of an instance record.
func BackupIdentity(v *state.View, deployment string, id wire.FrameDBID) string {
	return control.BackupIdentity(v, deployment, id)
}

func removingError(id wire.FrameDBID) error {
	e := wire.Errorf(wire.CodeConflict, "instance %q is being removed", id)
	e.Field = "framedb_id"
	return e
}
