package process

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/sockets"
	"github.com/framedb/framedb/internal/lib/atomicfile"
)

// The files of a cluster, below Dir:
//
//	<cluster>/spec.json            the spec of the last Apply
//	<cluster>/born                 present once a Redis of the cluster may have been started
//	<cluster>/part.json            deploy.Part, in a cluster across nodes
//	<cluster>/login.json           peerLogin, in a cluster on one node
//	<cluster>/passwords.stamp      see stampName
//	<cluster>/forwarder.conf       forwarderFile, with forwarder.log and forwarder.pid
//	<cluster>/<ordinal>/ports.json memberFile
//	<cluster>/<ordinal>/redis.conf, redis.log, redis.pid, appendonlydir/
//	<cluster>/<ordinal>/sentinel.conf, sentinel.log, sentinel.pid
//	.tls/                          see tlsDir
//	.used-ports.json               see usedPortsName
//	.removed-*                     directories that Remove is deleting
const (
	specName        = "spec.json"
	startedMarkName = "born"
	memberName      = "ports.json"
	removedPrefix   = ".removed-"
)

// memberFile holds the permanent properties of a member.
type memberFile struct {
	Host         string `json:"host"`
	RedisPort    int    `json:"redis_port"`
	SentinelPort int    `json:"sentinel_port"`
	// Started is true once the member has run. From then on, other servers know its address.
	Started bool `json:"started"`
}

// cluster is one cluster as its files and its processes show it.
type cluster struct {
	name    wire.ClusterName
	dir     string
	hasSpec bool // false if spec.json is missing or damaged
	spec    wire.ClusterSpec
	marked  bool      // the file "born" is there
	members []*member // by ordinal
	login   peerLogin

	// In a cluster across nodes, part identifies the first member that came here. others are the members
	// elsewhere, if the caller knows them.
	part   *deploy.Part
	others []deploy.Address

	forwarder server // its port is 0 if the cluster never had a forwarder
}

// exists reports whether the cluster has a spec or a member.
func (c *cluster) exists() bool { return c.hasSpec || len(c.members) > 0 }

// hasStarted reports whether a Redis of the cluster may have run. A cluster without members has
// no data to lose, so its "born" file is ignored.
func (c *cluster) hasStarted() bool {
	ran := func(m *member) bool { return m.file.Started || m.reconstructed || len(m.procs) > 0 }
	return len(c.members) > 0 && (c.marked || slices.ContainsFunc(c.members, ran))
}

// complete reports whether all files exist that the next driver needs to adopt or start
// the servers.
func (c *cluster) complete() bool {
	isComplete := func(ordinal int) bool { m := c.member(ordinal); return m != nil && m.filesComplete() }
	if c.acrossNodes() {
		isIncomplete := func(m *member) bool { return !m.filesComplete() }
		return c.hasSpec && c.part != nil && len(c.members) > 0 && !slices.ContainsFunc(c.members, isIncomplete)
	}
	for ordinal := range c.spec.Replicas {
		if !isComplete(ordinal) {
			return false
		}
	}
	return c.hasSpec && c.marked && !slices.ContainsFunc(c.members, func(m *member) bool { return !m.filesComplete() })
}

type member struct {
	id            wire.FrameDBID
	ordinal       int
	dir           string
	file          memberFile
	login         peerLogin       // that of its cluster
	reconstructed bool            // ports.json was missing, so file is reconstructed
	procs         map[kind][]proc // its processes, if the process table was scanned
}

// filesComplete reports whether the member's ports, pids and Sentinel state are on disk.
func (m *member) filesComplete() bool {
	_, hasState, err := readSentinelState(m.sentinel().conf())
	return !m.reconstructed && err == nil && hasState && m.sentinel().hasPIDFile() && m.server(redisServer).hasPIDFile()
}

func (m *member) redis(d *Driver) server {
	s := m.server(redisServer)
	s.socket = d.socketPath(m.id)
	return s
}

func (m *member) sentinel() server { return m.server(sentinelServer) }

func (m *member) server(kind kind) server {
	port := m.file.RedisPort
	if kind == sentinelServer {
		port = m.file.SentinelPort
	}
	return server{kind: kind, dir: m.dir, Endpoint: wire.Endpoint{Host: m.file.Host, Port: port}, procs: m.procs[kind], login: m.login}
}

func (d *Driver) clusterDir(name wire.ClusterName) string {
	return filepath.Join(d.cfg.Dir, string(name))
}

func (d *Driver) socketPath(id wire.FrameDBID) string {
	return sockets.Path(d.cfg.SocketDir, id)
}

func (c *cluster) memberDir(ordinal int) string { return filepath.Join(c.dir, strconv.Itoa(ordinal)) }

func (c *cluster) member(ordinal int) *member {
	for _, m := range c.members {
		if m.ordinal == ordinal {
			return m
		}
	}
	return nil
}

func (c *cluster) insert(m *member) {
	m.login = c.login
	c.members = append(c.members, m)
	slices.SortFunc(c.members, func(a, b *member) int { return a.ordinal - b.ordinal })
}

// memberOf is the member that a server belongs to.
func (c *cluster) memberOf(s server) *member {
	for _, m := range c.members {
		if m.dir == s.dir {
			return m
		}
	}
	return nil
}

// load reads a cluster's files; a missing cluster is not an error. Given the process
// table, it also finds running members that have lost their files.
func (d *Driver) load(name wire.ClusterName, procs table) (*cluster, error) {
	c := &cluster{name: name, dir: d.clusterDir(name)}
	if err := c.readSpec(); err != nil {
		return nil, err
	}
	if err := c.readForwarder(procs); err != nil {
		return nil, err
	}
	ordinals, err := c.ordinals(procs)
	if err != nil {
		return nil, err
	}
	for _, ordinal := range ordinals {
		m := &member{id: name.Member(ordinal), ordinal: ordinal, dir: c.memberDir(ordinal)}
		known, err := m.read(procs)
		if err != nil {
			return nil, err
		}
		if known {
			c.insert(m)
		}
	}
	return c, c.readLogin()
}

// readSpec reads the spec, the part and the "born" mark. A damaged spec counts as missing, and the
// next Apply rewrites it.
func (c *cluster) readSpec() error {
	switch err := readJSON(filepath.Join(c.dir, specName), &c.spec); {
	case err == nil:
		c.hasSpec = true
	case isLost(err):
		c.spec = wire.ClusterSpec{}
	default:
		return err
	}
	_, err := os.Stat(filepath.Join(c.dir, startedMarkName))
	c.marked = err == nil
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("inspect cluster %s: %w", c.name, err)
	}
	return c.readPart()
}

// ordinals returns the ordinals that have a directory or a process.
func (c *cluster) ordinals(procs table) ([]int, error) {
	entries, err := os.ReadDir(c.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("inspect cluster %s: %w", c.name, err)
	}
	var all []int
	for _, e := range entries {
		if ordinal, ok := parseOrdinal(e.Name()); ok {
			all = append(all, ordinal)
		}
	}
	for conf := range procs {
		dir := filepath.Dir(conf)
		if ordinal, ok := parseOrdinal(filepath.Base(dir)); ok && dir == c.memberDir(ordinal) {
			all = append(all, ordinal)
		}
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

func parseOrdinal(name string) (ordinal int, ok bool) {
	ordinal, err := strconv.Atoi(name)
	return ordinal, err == nil && ordinal >= 0 && strconv.Itoa(ordinal) == name
}

// read reads the member's ports. If their file is lost, it takes them from the running
// processes or else from the configuration files. Without any of these the member never
// ran, and known is false.
func (m *member) read(procs table) (known bool, err error) {
	m.procs = map[kind][]proc{}
	for _, k := range []kind{redisServer, sentinelServer} {
		if found := procs[m.server(k).conf()]; len(found) > 0 {
			m.procs[k] = found
		}
	}
	err = readJSON(filepath.Join(m.dir, memberName), &m.file)
	if err == nil {
		return true, nil
	}
	if !isLost(err) {
		return false, err
	}
	m.reconstructed = true
	redis, sentinel := m.server(redisServer).lastAddress(), m.sentinel().lastAddress()
	m.file = memberFile{
		Host: ifEmpty(redis.Host, sentinel.Host), RedisPort: redis.Port, SentinelPort: sentinel.Port,
		Started: redis.Port != 0 && sentinel.Port != 0,
	}
	return m.file.Host != "", nil
}

// lastAddress returns the server's current or last address, or zero if that is unknown.
func (s server) lastAddress() wire.Endpoint {
	if len(s.procs) > 0 {
		return s.procs[0].Endpoint
	}
	var e wire.Endpoint
	conf, _ := os.ReadFile(s.conf()) // an unreadable file yields no address
	for line := range strings.Lines(string(conf)) {
		switch words := strings.Fields(line); {
		case len(words) != 2:
		case words[0] == "bind":
			e.Host = strings.Trim(words[1], `"`)
		case (words[0] == "port" || words[0] == "tls-port") && words[1] != "0":
			e.Port, _ = strconv.Atoi(words[1])
		}
	}
	if e.Host == "" || e.Port == 0 {
		return wire.Endpoint{}
	}
	return e
}

var errDamaged = errors.New("is damaged")

// isLost reports whether err means that a file is missing or damaged.
func isLost(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, errDamaged) }

func readJSON(path string, dst any) error {
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(b, dst); err != nil {
		return fmt.Errorf("%s %w: %w", path, errDamaged, err)
	}
	return nil
}

func writeJSON(path string, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return writeFile(path, append(b, '\n'))
}

// writeFile replaces a file atomically. The mode is 0600, because some files hold passwords.
// The caller must hold the cluster's turn, so that no two writes of a file overlap.
func writeFile(path string, content []byte) error {
	if err := atomicfile.Write(path, content, 0o600); err != nil {
		return fileError(path, err)
	}
	return nil
}

func makeDir(path string, mode fs.FileMode) error {
	if err := os.MkdirAll(path, mode); err != nil {
		return fileError(path, err)
	}
	return nil
}

// fileError wraps a write error and turns a full disk into ErrDiskFull.
func fileError(path string, err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return fmt.Errorf("%w: %w", wire.Errorf(wire.CodeDiskFull,
			"no space is left at %s: free some there or choose another data directory", filepath.Dir(path)), err)
	}
	return fmt.Errorf("write %s: %w", path, err)
}
