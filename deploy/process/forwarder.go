package process

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/forward"
	"github.com/framedb/framedb/deploy/sockets"
)

// ForwardCommand is the first argument of Config.Forwarder.
const ForwardCommand = "forward"

// forwarderFile is the content of forwarder.conf. The port in Listen stays the same until
// the cluster is removed.
type forwarderFile struct {
	Listen wire.Endpoint `json:"listen"`
	forward.Config
}

// ServeMaster implements deploy.Driver. It links the cluster's socket and starts
// the forwarder if that does not run or is frozen. The forwarder finds the master by itself.
func (d *Driver) ServeMaster(ctx context.Context, master wire.FrameDBID) (wire.Endpoint, error) {
	name, _, ok := master.SplitMember()
	if !ok {
		return wire.Endpoint{}, wire.InField("framedb_id", wire.Errorf(wire.CodeInvalidArgument, "%q is not the ID of a member", master))
	}
	t, err := d.take(ctx, name)
	if err != nil {
		return wire.Endpoint{}, err
	}
	defer d.release(t)
	var at wire.Endpoint
	linkErr := d.linkCluster(name, master)
	if d.cfg.Forwarder != "" {
		at, err = d.ensureForwarder(ctx, t, name, nil, true)
	}
	return at, errors.Join(err, linkErr)
}

// ensureForwarder runs the forwarder for the cluster's members here and for others. probe is
// true if the master answers.
func (d *Driver) ensureForwarder(ctx context.Context, t *dirLock, name wire.ClusterName, others []deploy.Address, probe bool) (wire.Endpoint, error) {
	c, running, err := d.observeForwarder(name)
	if err != nil {
		return wire.Endpoint{}, err
	}
	if len(c.members) == 0 {
		return wire.Endpoint{}, wire.Errorf(wire.CodeNotFound, "cluster %s has no members on this node", name)
	}
	c.others = slices.DeleteFunc(slices.Clone(others), func(m deploy.Address) bool { return c.member(m.Ordinal) != nil })
	if running && probe && t.frozen(ctx, d.cfg.localDialer(), c.forwarder.Endpoint) {
		d.log.Warn("a forwarder does not answer and is replaced", "cluster", name, "log", c.forwarder.log())
		if err := d.end(ctx, c.forwarder, 0); err != nil {
			return wire.Endpoint{}, fmt.Errorf("forwarder: %w", err)
		}
		running, t.silentProbes = false, 0
	}
	if host := c.members[0].file.Host; running && c.forwarder.Host == host && !d.forwarderPredatesTLS(c) {
		err = d.updateForwarder(c, c.members)
	} else {
		err = d.startForwarder(ctx, c, host)
	}
	if err != nil {
		return wire.Endpoint{}, fmt.Errorf("forwarder: %w", err)
	}
	return c.forwarder.Endpoint, nil
}

// observeForwarder loads a cluster and reports whether its forwarder runs. It scans the
// process table only if the files do not identify a running forwarder.
func (d *Driver) observeForwarder(name wire.ClusterName) (*cluster, bool, error) {
	c, err := d.loadObserved(name)
	if err != nil {
		return nil, false, err
	}
	_, running, reason, err := d.find(c.forwarder)
	if err != nil || running && c.forwarder.Port != 0 {
		return c, running, err
	}
	if reason != "" {
		d.log.Warn("a forwarder ended", "cluster", name, "why", reason, "log", c.forwarder.log())
	}
	procs, err := d.scan()
	if err != nil {
		return nil, false, err
	}
	if c, err = d.load(name, procs); err != nil {
		return nil, false, err
	}
	id, running, _, err := d.find(c.forwarder)
	if running {
		err = writeJSON(c.forwarder.pidFile(), id)
	}
	return c, running, err
}

// startForwarder starts the forwarder on host. A new forwarder takes the next free Redis
// port, because firewalls already allow those ports.
func (d *Driver) startForwarder(ctx context.Context, c *cluster, host string) (err error) {
	s := &c.forwarder
	if err := d.end(ctx, *s, stopGrace); err != nil { // it may still listen on the node's previous address
		return err
	}
	fresh := s.Port == 0
	if fresh {
		if s.Port, err = d.takePort(ctx, d.cfg.Host, d.cfg.BasePort); err != nil {
			return err
		}
	}
	s.Host, s.program = host, d.cfg.Forwarder
	s.responds = func(ctx context.Context) bool {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address(s.Endpoint))
		return err == nil && conn.Close() == nil
	}
	if err = d.start(ctx, *s, d.forwarderConf(c, c.members)); err != nil && fresh && !s.hasPIDFile() {
		// No client knows the port yet, so the next attempt may choose another.
		d.ports.release(s.Port)
		return errors.Join(err, sockets.Remove(s.conf()))
	}
	return err
}

// updateForwarder rewrites the forwarder's file if members or password changed.
func (d *Driver) updateForwarder(c *cluster, members []*member) error {
	if c.forwarder.Port == 0 {
		return nil
	}
	want := d.forwarderConf(c, members)
	if current, err := os.ReadFile(c.forwarder.conf()); err == nil && bytes.Equal(current, want) {
		return nil
	}
	return writeFile(c.forwarder.conf(), want)
}

func (d *Driver) forwarderConf(c *cluster, members []*member) []byte {
	f := forwarderFile{Listen: c.forwarder.Endpoint, Config: forward.Config{Password: d.Password(), Cluster: c.name}}
	f.TLS, f.CA = d.forwarderTLS(c.name)
	for _, m := range members {
		f.Members = append(f.Members, m.redis(d).Endpoint)
		f.Sentinels = append(f.Sentinels, m.sentinel().Endpoint)
	}
	for _, m := range c.others {
		f.Members, f.Sentinels = append(f.Members, m.Redis), append(f.Sentinels, m.Sentinel)
	}
	text, _ := json.Marshal(f) // strings and numbers always marshal
	return append(text, '\n')
}

// readForwarder reads the forwarder's address from its file or, if the file is lost, from
// the process table. The address stays zero if the cluster never had a forwarder.
func (c *cluster) readForwarder(procs table) error {
	s := server{kind: forwarderServer, dir: c.dir}
	s.procs = procs[s.conf()]
	var f forwarderFile
	switch err := readJSON(s.conf(), &f); {
	case err == nil:
		s.Endpoint = f.Listen
	case !isLost(err):
		return err
	case len(s.procs) > 0:
		s.Endpoint = s.procs[0].Endpoint
	}
	c.forwarder = s
	return nil
}

// forwarderOf recognizes the command line of a forwarder of this driver.
func (d *Driver) forwarderOf(argv []string) (server, bool) {
	if len(argv) != 4 || argv[1] != ForwardCommand {
		return server{}, false
	}
	at, err := netip.ParseAddrPort(argv[3])
	name := wire.ClusterName(filepath.Base(filepath.Dir(argv[2])))
	s := server{kind: forwarderServer, dir: d.clusterDir(name), Endpoint: wire.Endpoint{Host: at.Addr().String(), Port: int(at.Port())}}
	return s, err == nil && name.Validate() == nil && s.conf() == argv[2]
}
