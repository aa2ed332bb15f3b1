// Package process runs clusters as redis-server and redis-sentinel processes on this
// machine, and persistent instances as database servers. The processes outlive the driver,
// and the next driver in the same directory adopts them. See DESIGN.md.
package process

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/memory/sentinel"
)

// Driver runs clusters on this machine.
type Driver struct {
	cfg       Config
	log       *slog.Logger
	boot      string // this machine's boot ID
	sentinels *sentinel.Client
	ports     ports

	// redis has the programs that a driver with LazyRedis has found.
	redis struct {
		sync.Mutex
		server, sentinel string
	}

	tags   sync.Mutex // held while a tag's link changes
	bundle sync.Mutex // held while tlsDir changes

	mu     sync.Mutex
	locks  map[string]*dirLock // by directory
	closed bool
	// folders has the places in buckets' folders whose database may be running, with its port.
	folders map[place]int
}

var _ deploy.Driver = (*Driver)(nil)

// New validates the configuration and reserves the ports in use. It starts nothing. The
// first Observe or Apply finds the servers that are already running.
//
// Errors: ErrInvalidArgument and ErrUnavailable (no Redis) with the field,
// ErrDiskFull.
func New(cfg Config) (*Driver, error) {
	if err := cfg.complete(); err != nil {
		return nil, err
	}
	boot, err := bootID(os.DirFS("/proc"))
	if err != nil {
		return nil, err
	}
	local := cfg.localDialer()
	d := &Driver{
		cfg:       cfg,
		log:       cfg.Logger,
		boot:      boot,
		sentinels: sentinel.New(sentinel.Config{Password: cfg.Password, Authority: local.Authority, Logger: cfg.Logger}).Using(local.TLS),
		ports:     newPorts(),
		locks:     map[string]*dirLock{},
		folders:   map[place]int{},
	}
	if err := d.openDirs(); err != nil {
		return nil, err
	}
	return d, nil
}

func (d *Driver) openDirs() error {
	if err := makeDir(d.cfg.Dir, 0o700); err != nil {
		return wire.InField("dir", err)
	}
	if err := makeDir(d.cfg.SocketDir, 0o755); err != nil {
		return wire.InField("socket_dir", err)
	}
	if err := sweepRemoved(d.cfg.Dir); err != nil {
		return err
	}
	procs, err := d.scan()
	if err != nil {
		return err
	}
	names, err := d.names(procs)
	if err != nil {
		return err
	}
	var mentioned []int
	for _, name := range names {
		c, err := d.load(name, procs)
		if err != nil {
			return err
		}
		d.ports.own(c.forwarder.Port)
		for _, m := range c.members {
			d.ports.own(m.file.RedisPort, m.file.SentinelPort)
			mentioned = append(mentioned, m.sentinel().knownPorts()...)
		}
	}
	if err := d.openStorage(); err != nil {
		return err
	}
	return d.openPortHistory(mentioned)
}

// sweepRemoved deletes the leftovers of interrupted removals.
func sweepRemoved(dir string) error {
	halfRemoved, err := fs.Glob(os.DirFS(dir), removedPrefix+"*")
	if err != nil {
		return err
	}
	for _, left := range halfRemoved {
		if err := os.RemoveAll(filepath.Join(dir, left)); err != nil {
			return err
		}
	}
	return nil
}

// Name is "process".
func (d *Driver) Name() string { return "process" }

// NodeBound is true: processes and their files are on this machine.
func (d *Driver) NodeBound() bool { return true }

// Password is Config.Password.
func (d *Driver) Password() string { return d.cfg.Password }

// SocketDir is Config.SocketDir, absolute.
func (d *Driver) SocketDir() string { return d.cfg.SocketDir }

// names returns the sorted names of the clusters that have a directory or a process.
func (d *Driver) names(procs table) ([]wire.ClusterName, error) {
	entries, err := os.ReadDir(d.cfg.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list the clusters: %w", err)
	}
	var names []wire.ClusterName
	for _, e := range entries {
		if name := wire.ClusterName(e.Name()); e.IsDir() && name.Validate() == nil {
			names = append(names, name)
		}
	}
	for conf := range procs {
		name, _, _ := strings.Cut(strings.TrimPrefix(conf, d.cfg.Dir+"/"), "/")
		names = append(names, wire.ClusterName(name))
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// List implements deploy.Driver.
func (d *Driver) List(context.Context) ([]deploy.Found, error) {
	names, err := d.names(nil)
	if err != nil {
		return nil, err
	}
	var found []deploy.Found
	for _, name := range names {
		c := &cluster{name: name, dir: d.clusterDir(name)}
		if err := c.readSpec(); err != nil {
			return nil, err
		}
		if c.hasSpec && !c.acrossNodes() {
			found = append(found, deploy.Found{Name: name, Spec: c.spec})
		}
	}
	return found, nil
}

// Observe implements deploy.Driver.
func (d *Driver) Observe(ctx context.Context, name wire.ClusterName) (deploy.Deployment, error) {
	t, err := d.take(ctx, name)
	if err != nil {
		return deploy.Deployment{}, err
	}
	defer d.release(t)
	c, err := d.loadObserved(name)
	if err != nil || !c.exists() {
		return deploy.Deployment{}, err
	}
	if c.acrossNodes() {
		return deploy.Deployment{}, d.occupiedError(name)
	}
	deployment := deploy.Deployment{Exists: true, FilesLost: d.filesLost(c)}
	for _, m := range c.members {
		seen, err := d.observeMember(t, c, m)
		if err != nil {
			return deploy.Deployment{}, err
		}
		deployment.Members = append(deployment.Members, seen)
	}
	return deployment, nil
}

func (d *Driver) filesLost(c *cluster) bool {
	return !c.complete() || !stamped(c.dir, d.accepted()) || d.isStranded(c) || d.pendingUser(c) != "" || d.hasUnusedBackups(c)
}

func (d *Driver) observeMember(t *dirLock, c *cluster, m *member) (seen deploy.Member, err error) {
	seen = deploy.Member{ID: m.id, Ordinal: m.ordinal, Node: d.cfg.Node, TLS: d.memberTLS(&c.spec)}
	if seen.Redis, err = d.observe(t, c, m.redis(d)); err != nil {
		return seen, err
	}
	seen.Sentinel, err = d.observe(t, c, m.sentinel())
	return seen, err
}

// loadObserved loads a cluster. It scans the process table only if files are missing.
func (d *Driver) loadObserved(name wire.ClusterName) (*cluster, error) {
	c, err := d.load(name, nil)
	if err != nil || c.complete() {
		return c, err
	}
	procs, err := d.scan()
	if err != nil {
		return nil, err
	}
	return d.load(name, procs)
}

func (d *Driver) observe(t *dirLock, c *cluster, s server) (deploy.Process, error) {
	id, running, err := d.checkServer(t, s)
	if err != nil {
		return deploy.Process{}, err
	}
	p := deploy.Process{Running: running, Host: s.Host, Port: s.Port, Socket: s.socket, Reason: t.reasons[s.conf()]}
	p.Absent = !running && t.backups[s.conf()].unreadable
	if !running && p.Reason == "" {
		p.Reason = "does not run, see " + s.log()
	}
	if running && s.kind == redisServer {
		checkLostFiles(&p, s, id, c.spec.Backup)
	}
	return p, nil
}

// checkServer is like find, but also logs and records why a server exited.
func (d *Driver) checkServer(t *dirLock, s server) (id identity, running bool, err error) {
	id, running, reason, err := d.find(s)
	if reason != "" {
		d.log.Warn("a server ended", "kind", s.kind, "address", address(s.Endpoint), "why", reason, "log", s.log())
		t.reasons[s.conf()] = reason
	}
	return id, running, err
}
