// Package redisconf writes configuration files for Redis and Sentinel. It defines the
// settings that all drivers give to every member.
package redisconf

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// Defaults of Buffers.
const (
	DefaultBacklog       = 256 << 20
	DefaultReplicaBuffer = 1 << 30
)

// minBacklog is Redis' own default.
const minBacklog = 1 << 20

// Buffers limits the memory used for replication, in bytes.
type Buffers struct {
	// Backlog is how much of the write stream a replica may miss and still catch
	// up without a full copy. It must hold several frames.
	Backlog int64
	// Replica is the hard limit of a master's output buffer for one replica. The soft limit is
	// half of it for a minute.
	Replica int64
}

// File is a configuration file that is built line by line. The zero File is
// empty.
type File struct{ b strings.Builder }

// Set appends one directive. The caller must apply Quoted to arguments that may contain
// spaces.
func (f *File) Set(directive string, args ...any) {
	f.b.WriteString(directive)
	for _, a := range args {
		f.b.WriteByte(' ')
		fmt.Fprint(&f.b, a)
	}
	f.b.WriteByte('\n')
}

// Bytes returns the content of the file.
func (f *File) Bytes() []byte { return []byte(f.b.String()) }

// String returns the content of the file.
func (f *File) String() string { return f.b.String() }

// Frames appends the settings for storing frames: disabled commands, persistence, memory
// limits and replication.
func (f *File) Frames(spec *wire.ClusterSpec, b Buffers) {
	f.Set("rename-command", "FLUSHALL", `""`)
	f.Set("rename-command", "FLUSHDB", `""`)
	f.Set("databases", 16)

	f.Set("save", `""`)
	f.Set("appendonly", yesNo(spec.Backup))
	f.Set("appendfsync", "everysec")
	// An RDB file left by a full sync would bring long-deleted frames back at the next start without backup.
	f.Set("rdb-del-sync-files", "yes")
	f.Set("maxmemory", spec.MaxMemory)
	f.Set("maxmemory-policy", spec.MaxMemoryPolicy)
	if spec.MaxMemory > 0 {
		clientMemory, outputBuffer := ClientLimits(spec.MaxMemory)
		f.Set(ClientMemory, clientMemory)
		f.Set(OutputBuffer, outputBuffer)
	}

	f.Set("repl-diskless-sync", "yes")
	f.Set("repl-diskless-sync-delay", 0)
	f.Set("repl-diskless-load", "on-empty-db")
	// Until its first sync completes, a member answers MASTERDOWN, which clients retry.
	// Otherwise it would report existing frames as missing. actors/memory enables stale
	// reads after that sync.
	f.Set("replica-serve-stale-data", "no")
	f.Set("repl-backlog-size", Backlog(b.Backlog, spec.MaxMemory))
	f.Set(OutputBuffer, "replica", b.Replica, b.Replica/2, 60)
	for _, name := range slices.Sorted(maps.Keys(spec.Settings)) {
		f.Set(name, Quoted(spec.Settings[name])) // overrides an earlier line
	}
	// On shutdown a master waits this many seconds for its replicas to catch up. That is less
	// than its grace period before SIGKILL.
	f.Set("shutdown-timeout", 3)
}

// Backlog returns the size of the replication backlog. Redis counts the backlog towards
// maxmemory, so if maxMemory is set, the size is capped at a quarter of it. The capped
// size is at least Redis' default of 1 MiB.
func Backlog(configured, maxMemory int64) int64 {
	if maxMemory == 0 {
		return configured
	}
	return max(minBacklog, min(configured, maxMemory/4))
}

// Quoted quotes a string for Redis' configuration parser, sdssplitargs.
func Quoted(s string) string {
	var b strings.Builder
	b.WriteByte('"')
	for _, c := range []byte(s) {
		switch {
		case c == '"' || c == '\\':
			b.WriteByte('\\')
			b.WriteByte(c)
		case c < ' ' || c > '~':
			fmt.Fprintf(&b, `\x%02x`, c)
		default:
			b.WriteByte(c)
		}
	}
	b.WriteByte('"')
	return b.String()
}

// CheckPassword rejects an empty password, and one that Sentinel could not read back from
// its file, where it writes passwords without quotes.
//
// Errors: ErrInvalidArgument.
func CheckPassword(password string) error {
	if password == "" {
		return wire.Errorf(wire.CodeInvalidArgument, "is empty: Redis would let everyone in")
	}
	for _, b := range []byte(password) {
		if b <= ' ' || b > '~' || strings.IndexByte(`"'\`, b) >= 0 {
			return wire.Errorf(wire.CodeInvalidArgument, "use printable ASCII without spaces, quotes and backslashes")
		}
	}
	if len(password) > 512 {
		return wire.Errorf(wire.CodeInvalidArgument, "has %d characters: at most 512 are allowed", len(password))
	}
	return nil
}

func yesNo(yes bool) string {
	if yes {
		return "yes"
	}
	return "no"
}
