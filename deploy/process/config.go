package process

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/newest"
	"github.com/framedb/framedb/deploy/redisacl"
	"github.com/framedb/framedb/deploy/redisconf"
	"github.com/framedb/framedb/deploy/sockets"
)

// Defaults of Config.
const (
	DefaultHost             = "127.0.0.1"
	DefaultBasePort         = 6379
	DefaultBaseSentinelPort = 26379
	DefaultBaseStoragePort  = 4000
)

const (
	// longestMember is the maximum length of a member's socket file name.
	longestMember = wire.MaxClusterName + len("-redis-node-99.sock")
	// oldestRedis is the first major version with functions and a replication
	// backlog that takes memory only as it fills.
	oldestRedis = 7
)

// Config says how the driver runs Redis.
type Config struct {
	// Dir holds the clusters' settings, logs and append-only files. Only one driver may use it
	// at a time.
	Dir string
	// SocketDir holds the Redis sockets. Its permissions decide who can connect; clients still
	// need a password. It is created with mode 0755 if missing. The path has at most 47 bytes,
	// because socket paths are limited to 107. Default: <Dir>/.sockets.
	SocketDir string
	// StorageDir holds the files and data of persistent instances. Only one driver may use it
	// at a time. Default: <Dir>/.storage.
	StorageDir string
	// FoldersDir holds the folders of buckets, which may have their databases. Default: <Dir>/.buckets.
	FoldersDir string
	// Password is the administrative password, with which the driver and the servers
	// log in. To change it, list the previous one in Passwords. It must pass
	// redisconf.CheckPassword.
	Password string
	// Passwords returns further passwords that the servers accept; nil means none.
	// Observe notices a change, and Apply passes it to the running servers.
	Passwords redisacl.Source
	// CreateIndex returns the create index of a cluster, which is part of the login between its servers.
	// While ok is false, a cluster on one node that lacks such a login gets none. New does not call it.
	// Nil means the index 0 for all clusters.
	CreateIndex func(wire.ClusterName) (index uint64, ok bool)
	// Records is set only by FrameDB's agent. Without it, the stamps of backups are not compared.
	Records newest.Records
	// TLS is nil if the agent has no certificates.
	TLS *deploy.TLS
	// Host is the IP address that the processes listen on and announce. An existing cluster
	// keeps its address until all its servers have stopped. Default 127.0.0.1.
	Host string
	// LoopbackBuckets reports whether the databases of buckets listen on 127.0.0.1 instead of Host. Its
	// result may change, and New does not call it. Nil means never.
	LoopbackBuckets func() bool
	// Node is the node that members are reported to be on.
	Node wire.NodeName
	// RedisServer is the executable for Redis. Default: redis-server in PATH.
	RedisServer string
	// RedisSentinel is the executable for Sentinels. Default: redis-sentinel in PATH, or else
	// RedisServer, which is the same program.
	RedisSentinel string
	// Forwarder is the program that runs forward.Serve when it is started as
	// "<Forwarder> forward <file> <host:port>". If it is empty, clusters have no
	// stable address.
	Forwarder string
	// BasePort and BaseSentinelPort are the first ports tried for a Redis and a Sentinel. The
	// defaults are 6379 and 26379. A member keeps its ports until it is removed.
	BasePort         int
	BaseSentinelPort int
	// TiDBServer and MariaDB are the executables for persistent instances. A new one gets TiDB
	// only if TiDBServer is set. By default, they are looked up in PATH, and where TiUP and
	// distributions install them. ApplyStorage does that, not New.
	TiDBServer string
	MariaDB    string
	// BaseStoragePort is the first port tried for a persistent instance. The default is 4000.
	// An instance keeps its port until it is removed.
	BaseStoragePort int
	// AnyPort makes the driver ignore the base ports and start its search at a random port
	// below the kernel's range for outgoing connections. It is meant for parallel tests.
	AnyPort bool
	// ReplBacklog is Redis' repl-backlog-size in bytes: how much of the write stream a replica
	// may miss without needing a full sync. It must hold several frames. Each member of a
	// cluster with replicas may use this much extra memory, which is allocated as writes
	// arrive. Redis counts it towards the spec's MaxMemory, so it is capped at a quarter of
	// that. Default: the smaller of 256 MiB and 1/32 of the machine's memory.
	ReplBacklog int64
	// ReplicaBuffer is the hard limit, in bytes, of a master's output buffer for one replica.
	// The soft limit is half of it for a minute. A small value makes full syncs fail
	// repeatedly; a large one lets a stuck replica use that much memory. Default 1 GiB.
	ReplicaBuffer int64
	// StorageOnly makes a driver that needs no Redis. Only its methods for persistent instances and
	// Close may be called.
	StorageOnly bool
	// LazyRedis looks for Redis only when a server must start, so New succeeds without it.
	LazyRedis bool
	// StopOnClose makes Close stop all processes. Otherwise they keep running, and the next
	// driver that uses Dir adopts them.
	StopOnClose bool
	// DieWithParent makes the kernel kill the processes when this program exits for any
	// reason. It is meant for tests, so that a crash leaves no process behind.
	DieWithParent bool
	Logger        *slog.Logger // nil is silent
}

// complete sets defaults and validates the configuration.
func (c *Config) complete() error {
	if runtime.GOOS != "linux" {
		return wire.Errorf(wire.CodeInvalidArgument, "the process driver needs Linux, this is %s", runtime.GOOS)
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	for _, check := range []func() error{c.completeDirs, c.checkPassword, c.completeNumbers, c.completePrograms} {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

func (c *Config) completeDirs() error {
	if c.Dir == "" {
		return wire.InField("dir", wire.Errorf(wire.CodeInvalidArgument, "is empty: name the data directory"))
	}
	dir, err := filepath.Abs(c.Dir)
	if err != nil {
		return wire.InField("dir", err)
	}
	c.Dir = dir
	if c.StorageDir == "" {
		c.StorageDir = filepath.Join(c.Dir, ".storage") // not a valid cluster name
	}
	if c.StorageDir, err = filepath.Abs(c.StorageDir); err != nil {
		return wire.InField("storage_dir", err)
	}
	if c.FoldersDir == "" {
		c.FoldersDir = filepath.Join(c.Dir, ".buckets") // not a valid cluster name
	}
	if c.FoldersDir, err = filepath.Abs(c.FoldersDir); err != nil {
		return wire.InField("bodies_dir", err)
	}
	if c.SocketDir == "" {
		c.SocketDir = filepath.Join(c.Dir, ".sockets") // not a valid cluster name
	}
	if c.SocketDir, err = filepath.Abs(c.SocketDir); err != nil {
		return wire.InField("socket_dir", err)
	}
	if longest := sockets.MaxPath - 1 - longestMember; len(c.SocketDir) > longest && !c.StorageOnly {
		return wire.InField("socket_dir", wire.Errorf(wire.CodeInvalidArgument,
			"%s has %d bytes: unix socket paths end at %d bytes, so choose a directory of at most %d",
			c.SocketDir, len(c.SocketDir), sockets.MaxPath, longest))
	}
	if parent, base := filepath.Split(c.SocketDir); filepath.Clean(parent) == c.Dir && wire.ClusterName(base).Validate() == nil {
		return wire.InField("socket_dir", wire.Errorf(wire.CodeInvalidArgument, "%s is where a cluster named %q has its files: choose another directory", c.SocketDir, base))
	}
	if strings.ContainsAny(c.Dir, "*?[") { // Redis would start without its configuration, hence without a password
		return wire.InField("dir", wire.Errorf(wire.CodeInvalidArgument,
			"%s has a *, ? or [, which Redis reads as a pattern: choose another directory", c.Dir))
	}
	if strings.ContainsAny(c.Dir+c.StorageDir+c.FoldersDir+c.SocketDir, "\n\r") {
		return wire.InField("dir", wire.Errorf(wire.CodeInvalidArgument, "the path holds a line break"))
	}
	return nil
}

func (c *Config) checkPassword() error {
	if err := redisconf.CheckPassword(c.Password); err != nil {
		return wire.InField("password", err)
	}
	return nil
}

func (c *Config) completeNumbers() error {
	if c.Host == "" {
		c.Host = DefaultHost
	}
	if ip := net.ParseIP(c.Host); ip == nil || ip.IsUnspecified() {
		return wire.InField("host", wire.Errorf(wire.CodeInvalidArgument, "%q is not an address that clients can connect to: give an IP address of this machine", c.Host))
	}
	orDefault(&c.BasePort, DefaultBasePort)
	orDefault(&c.BaseSentinelPort, DefaultBaseSentinelPort)
	orDefault(&c.BaseStoragePort, DefaultBaseStoragePort)
	orDefault(&c.ReplBacklog, defaultBacklog(MachineMemory()))
	orDefault(&c.ReplicaBuffer, redisconf.DefaultReplicaBuffer)
	switch {
	case c.BasePort < 1 || c.BasePort > maxPort:
		return wire.InField("base_port", wire.Errorf(wire.CodeInvalidArgument, "%d is out of range: give 1 to %d", c.BasePort, maxPort))
	case c.BaseSentinelPort < 1 || c.BaseSentinelPort > maxPort:
		return wire.InField("base_sentinel_port", wire.Errorf(wire.CodeInvalidArgument, "%d is out of range: give 1 to %d", c.BaseSentinelPort, maxPort))
	case c.BaseStoragePort < 1 || c.BaseStoragePort > maxPort:
		return wire.InField("base_storage_port", wire.Errorf(wire.CodeInvalidArgument, "%d is out of range: give 1 to %d", c.BaseStoragePort, maxPort))
	case c.ReplBacklog < 0:
		return wire.InField("repl_backlog", wire.Errorf(wire.CodeInvalidArgument, "%d bytes is out of range", c.ReplBacklog))
	case c.ReplicaBuffer < 0:
		return wire.InField("replica_buffer", wire.Errorf(wire.CodeInvalidArgument, "%d bytes is out of range", c.ReplicaBuffer))
	}
	return nil
}

func defaultBacklog(memory int64) int64 {
	if memory == 0 {
		return redisconf.DefaultBacklog
	}
	return min(redisconf.DefaultBacklog, memory/32)
}

func orDefault[T int | int64](field *T, value T) {
	if *field == 0 {
		*field = value
	}
}

func (c *Config) completePrograms() error {
	if c.StorageOnly || c.LazyRedis {
		return nil
	}

	server, err := findProgram(c.RedisServer, "redis-server")
	if err != nil {
		return wire.InField("redis_server", wire.Errorf(wire.CodeUnavailable, "%v: install Redis (apt-get install redis-server) or set redis_server to the program", err))
	}
	c.RedisServer = server
	sentinel, err := findProgram(c.RedisSentinel, "redis-sentinel")
	switch {
	case err == nil:
		c.RedisSentinel = sentinel
	case c.RedisSentinel == "":
		c.RedisSentinel = server
	default:
		return wire.InField("redis_sentinel", wire.Errorf(wire.CodeUnavailable, "%v: install it (apt-get install redis-sentinel) or leave redis_sentinel empty", err))
	}
	return checkVersion(c.RedisServer)
}

// Programs resolves the values of Config.RedisServer and Config.RedisSentinel to
// executables.
//
// Errors: ErrUnavailable, with the configuration key as Field.
func Programs(server, sentinel string) (redisServer, redisSentinel string, err error) {
	c := Config{RedisServer: server, RedisSentinel: sentinel}
	err = c.completePrograms()
	return c.RedisServer, c.RedisSentinel, err
}

func findProgram(path, name string) (string, error) {
	found, err := exec.LookPath(cmp.Or(path, name))
	switch {
	case err == nil:
		return filepath.Abs(found)
	case path == "":
		return "", fmt.Errorf("%s is not in PATH", name)
	}
	return "", fmt.Errorf("%s is not an executable program", path)
}

// checkVersion runs `redis-server --version`, which says "Redis server
// v=7.0.15 sha=…".
func checkVersion(program string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 45*time.Second) // an overloaded machine needs many seconds
	defer cancel()
	output, err := exec.CommandContext(ctx, program, "--version").Output()
	_, rest, found := strings.Cut(string(output), "v=")
	if err != nil || !found {
		return wire.InField("redis_server", wire.Errorf(wire.CodeUnavailable, "%s --version does not print a Redis version: set redis_server to the program", program))
	}
	version, _, _ := strings.Cut(rest, " ")
	var major int
	if _, err := fmt.Sscanf(version, "%d.", &major); err != nil || major < oldestRedis {
		return wire.InField("redis_server", wire.Errorf(wire.CodeUnavailable, "%s is Redis %s: install version %d or newer, such as from https://packages.redis.io/deb or conda-forge", program, version, oldestRedis))
	}
	return nil
}
