package config

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/actors/ingest/spool"
	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore"
)

const (
	defaultDataDir        = "/var/lib/framedb"
	defaultStorageMinFree = 256 << 20
	// DefaultSharedMemory is the default of shared_memory_bytes.
	DefaultSharedMemory = 1 << 30
	// MinSharedMemory is the smallest useful size. Less would hold only a few frames.
	MinSharedMemory = 64 << 20
)

// applyDefaults fills in the keys that have no value. isGiven tells false from a missing key.
func (c *Config) applyDefaults(isGiven func(key string) bool) {
	if c.Dev {
		c.extra.Temporary = c.DataDir == ""
		if !isGiven("stop_processes_on_exit") {
			c.StopProcessesOnExit = c.extra.Temporary
		}
		fill(&c.Advertise, "127.0.0.1")
		fill(&c.Listen, net.JoinHostPort(c.Advertise, "5000"))
		if len(c.NodeTags) == 0 {
			c.NodeTags = []wire.NodeTag{"node-1", "node-a"}
		}
	} else {
		fill(&c.DataDir, defaultDataDir)
		c.extra.LocalOnly = c.Advertise == "" && isOnLoopback(c.Listen)
		fill(&c.Advertise, ownAddress())
		fill(&c.Listen, ":5000")
	}
	fill(&c.Namespace, "framedb")
	fill(&c.Driver, ProcessDriver)
	c.fillMembership()
	fill(&c.GossipLabel, "framedb")
	c.fillIngest()
	c.fillTokensFile()
	fill(&c.AnonymousRole, noRole)
	fill(&c.LogLevel, "info")
	fill(&c.LogFormat, "text")
	if c.DataDir != "" {
		c.fillPaths()
	}
}

// IsStandalone reports whether the agent accepts no others.
func IsStandalone(c *Config) bool { return len(c.Join) == 0 && c.Expect <= 1 }

// PrefersSQLite reports whether a new bucket gets SQLite while its node is the only one.
// An installed MariaDB counts only if the setting mariadbd names it.
func PrefersSQLite(c *Config, hasMariaDB bool) bool {
	namesServer := (c.MariaDB != "" && hasMariaDB) || c.TiDBServer != ""
	return c.Personal || (IsStandalone(c) && c.Driver != KubernetesDriver && !namesServer)
}

// fillMembership sets the defaults that depend on whether the agent is standalone.
func (c *Config) fillMembership() {
	fill(&c.MaxVoters, raftstore.DefaultMaxVoters)
	if IsStandalone(c) {
		fill(&c.Expect, 1)
		fill(&c.RaftBind, "127.0.0.1:0")
		fill(&c.GossipBind, "127.0.0.1:0")
		return
	}
	fill(&c.RaftBind, net.JoinHostPort(c.Advertise, "5001"))
	fill(&c.GossipBind, net.JoinHostPort(c.Advertise, "5002"))
}

func (c *Config) fillIngest() {
	fill(&c.IngestMemoryBytes, ingest.DefaultMemoryBytes)
	fill(&c.IngestSpoolBytes, ingest.DefaultSpoolBytes)
	fill(&c.IngestSpoolAge, ingest.DefaultSpoolAge)
	fill(&c.IngestSpoolMinFree, spool.DefaultMinFree)
	fill(&c.StorageMinFree, defaultStorageMinFree)
	fill(&c.IngestSpillAfter, ingest.DefaultSpillAfter)
}

// fillTokensFile accepts a folder for api_tokens_file. A container must mount a folder to see a file
// that is replaced, and one compose.yaml has to serve those who have a single file too.
func (c *Config) fillTokensFile() {
	if info, err := os.Stat(c.APITokensFile); err == nil && info.IsDir() {
		c.APITokensFile = filepath.Join(c.APITokensFile, "tokens")
	}
}

// fillPaths sets the paths that follow from DataDir.
func (c *Config) fillPaths() {
	if abs, err := filepath.Abs(c.DataDir); err == nil {
		c.DataDir = abs
	}
	fill(&c.Socket, filepath.Join(c.DataDir, "agent.sock"))
	fill(&c.SocketDir, filepath.Join(c.DataDir, datadir.SocketsDir))
	fill(&c.BodiesDir, filepath.Join(c.DataDir, datadir.BodiesDir))
	fill(&c.SecretFile, filepath.Join(c.DataDir, datadir.SecretFile))
	fill(&c.PasswordFile, filepath.Join(c.DataDir, datadir.PasswordFile))
}

func fill[T comparable](to *T, value T) {
	var zero T
	if *to == zero {
		*to = value
	}
}

// MakeTemporary creates the data directory of a dev agent that has none configured.
func MakeTemporary(c *Config) error {
	if !c.extra.Temporary || c.DataDir != "" {
		return nil
	}
	dir, err := os.MkdirTemp("", "framedb-")
	if errors.Is(err, fs.ErrPermission) {
		return wire.InField("data_dir", wire.Errorf(wire.CodeInvalidArgument, "%v: give a directory that you may write to", err))
	}
	if err != nil {
		return err
	}
	c.DataDir = dir
	c.fillPaths()
	return c.Validate()
}

// isOnLoopback reports whether only this machine can reach a host:port.
func isOnLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address) // Validate names a bad address
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// TemporaryWarning returns what to tell the user of an agent that deletes its data, and "" for any other.
func TemporaryWarning(c *Config) string {
	if !c.extra.Temporary {
		return ""
	}
	return "this agent deletes all its data and results when it stops: to keep them, start it with --data-dir DIRECTORY"
}

// ownAddress returns this machine's first global unicast IPv4 address, or loopback if
// there is none.
func ownAddress() string {
	all, _ := net.InterfaceAddrs()
	for _, a := range all {
		if n, ok := a.(*net.IPNet); ok && n.IP.IsGlobalUnicast() && n.IP.To4() != nil {
			return n.IP.String()
		}
	}
	return "127.0.0.1"
}
