package process

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/newest"
	"github.com/framedb/framedb/internal/memory/redisinfo"
)

// partName is the file that holds the deploy.Part of a cluster across nodes.
const partName = "part.json"

var _ deploy.Host = (*Driver)(nil)

// readPart reads the cluster's part. A damaged file counts as missing.
func (c *cluster) readPart() error {
	var p deploy.Part
	switch err := readJSON(filepath.Join(c.dir, partName), &p); {
	case err == nil:
		c.part = &p
	case !isLost(err):
		return err
	}
	return nil
}

// acrossNodes reports whether the cluster's other members are on other nodes.
func (c *cluster) acrossNodes() bool { return c.part != nil || c.spec.AcrossNodes }

// holds reports whether the cluster's files and processes, if any, belong to the cluster of p.
func (c *cluster) holds(p deploy.Part) bool {
	if c.part != nil {
		return c.part.Cluster == p.Cluster && c.part.Created == p.Created
	}
	return !c.hasSpec || c.spec.AcrossNodes
}

// hasEarlierMember reports whether a member is here that is neither p nor one of its neighbors.
func (c *cluster) hasEarlierMember(p deploy.Part, neighbors []int) bool {
	return slices.ContainsFunc(c.members, func(m *member) bool {
		return m.ordinal != p.Ordinal && !slices.Contains(neighbors, m.ordinal)
	})
}

// parts returns a part for each member's directory, or the first part if there is no directory.
func (c *cluster) parts() (parts []deploy.Part) {
	entries, _ := os.ReadDir(c.dir) // the next pass tries again
	for _, entry := range entries {
		if ordinal, err := strconv.Atoi(entry.Name()); err == nil {
			p := *c.part
			p.Ordinal = ordinal
			parts = append(parts, p)
		}
	}

	if len(parts) == 0 {
		return []deploy.Part{*c.part}
	}
	return parts
}

func (d *Driver) occupiedError(name wire.ClusterName) error {
	return wire.Errorf(wire.CodeConflict, "node %s still has an earlier member of a cluster named %s in %s", d.cfg.Node, name, d.clusterDir(name))
}

// Parts implements deploy.Host.
func (d *Driver) Parts(context.Context) (parts []deploy.Part, err error) {
	names, err := d.names(nil)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		c := &cluster{name: name, dir: d.clusterDir(name)}
		if err := c.readPart(); err != nil {
			return nil, err
		}
		if c.part != nil && c.part.Cluster == name {
			parts = append(parts, c.parts()...)
		}
	}
	return parts, nil
}

// Execute implements deploy.Host.
func (d *Driver) Execute(ctx context.Context, p deploy.Part, o deploy.Order) (deploy.PartState, error) {
	t, err := d.take(ctx, p.Cluster)
	if err != nil {
		return deploy.PartState{}, err
	}
	defer d.release(t)
	if o.Retire {
		return deploy.PartState{}, d.retirePart(ctx, t, p)
	}
	if o.Spec == nil {
		c, err := d.loadObserved(p.Cluster)
		if err != nil {
			return deploy.PartState{}, err
		}
		return d.partState(t, c, p)
	}
	a, err := d.begin(t, p.Cluster)
	if err != nil {
		return deploy.PartState{}, err
	}
	a.spec = *o.Spec
	failed := a.execute(ctx, p, o)
	state, err := d.partState(t, a.c, p)
	if err == nil && state.Exists {
		a.readPartState(ctx, &state)
	}
	return state, cmp.Or(failed, err)
}

// retirePart leaves the forwarder's configuration to the next ServePart.
func (d *Driver) retirePart(ctx context.Context, t *dirLock, p deploy.Part) error {
	a, err := d.begin(t, p.Cluster)
	if err != nil {
		return err
	}

	m := a.c.member(p.Ordinal)
	if m == nil || !a.c.holds(p) {
		return nil
	}
	return d.endMember(ctx, t, m)
}

func (d *Driver) partState(t *dirLock, c *cluster, p deploy.Part) (state deploy.PartState, err error) {
	m := c.member(p.Ordinal)
	if m == nil || !c.holds(p) {
		return state, nil
	}
	state.Exists, state.FilesLost = true, d.filesLost(c)
	if state.Member, err = d.observeMember(t, c, m); err != nil {
		return deploy.PartState{}, err
	}
	k, hasState, err := readSentinelState(m.sentinel().conf())
	if err != nil {
		return deploy.PartState{}, err
	}
	if hasState {
		state.Claim = &k.claim
	}
	if _, running, _, _ := d.find(c.forwarder); running {
		state.Forwarder = c.forwarder.Endpoint
	}
	return state, nil
}

// readPartState adds what the owner needs to decide which member may start or move.
func (a *clusterApply) readPartState(ctx context.Context, state *deploy.PartState) {
	m := a.c.member(state.Member.Ordinal)
	a.running[m.redis(a.Driver).conf()] = state.Member.Redis.Running // a failed order may not have observed it

	seen, info := a.inspect(ctx, m)
	if a.spec.Backup {
		state.BackedUp = lastChange(filepath.Join(m.dir, backupName))
	}
	state.BackupTorn, state.BackupIntact = seen.Files.Torn, seen.Files.Intact
	state.Copy, state.Member.Redis.Absent = seen.Copy, seen.State == newest.Absent
	if info == "" || seen.State == newest.Unknown {
		return
	}

	if master, err := a.queryMaster(ctx, seen.Addr); err == nil {
		state.Follows, state.Empty = master, seen.State == newest.Stopped
		state.Synced = redisinfo.Field(info, "master_link_status") == "up"
	}
}

// lastChange returns the time of the newest file in dir, or zero.
func lastChange(dir string) (last time.Time) {
	entries, _ := fs.ReadDir(os.DirFS(dir), ".") // a missing directory has no files
	for _, e := range entries {
		if info, err := e.Info(); err == nil && info.ModTime().After(last) {
			last = info.ModTime()
		}
	}
	return last
}

// ServePart implements deploy.Host.
func (d *Driver) ServePart(ctx context.Context, p deploy.Part, r deploy.Routes) error {
	t, err := d.take(ctx, p.Cluster)
	if err != nil {
		return err
	}
	defer d.release(t)
	if r.Master != p.ID() {
		r.Master = ""
	}
	linkErr := d.linkCluster(p.Cluster, r.Master)
	if d.cfg.Forwarder != "" {
		_, err = d.ensureForwarder(ctx, t, p.Cluster, r.Members, r.Healthy)
	}
	return errors.Join(err, linkErr)
}
