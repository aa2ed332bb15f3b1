package redisstore

import (
	"context"
	"encoding/hex"
	"log/slog"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/buffers"
)

// Master returns a client for the current master; frames.Cluster implements it. The client
// may be closed when the master changes, so every attempt asks again. With any other Master, a
// write waits only for the replicas that its options name.
type Master interface {
	Redis(ctx context.Context) (*redis.Client, error)
}

// Config says which Redis holds the objects and how it is used.
type Config struct {
	Master Master
	// Exclusive declares that no other program writes the keys of objects. A changed value is
	// then reported as ErrCorrupt. Otherwise it is served as Foreign.
	Exclusive bool
	// UploadTTL is how long an upload may be idle before its parts expire. Default 1 h.
	UploadTTL time.Duration
	// ReadGrace is how long a replaced or deleted object stays in memory for its readers,
	// counted from the last block read. An object up to PartSize without readers is freed at
	// once. Default 1 min.
	ReadGrace time.Duration
	// PartSize is the maximum size of one Redis value in bytes, a multiple of BlockSize.
	// Larger objects are split. Default 64 MiB.
	PartSize int64
	Logger   *slog.Logger // nil is silent
	// Waiting has further connections to the same master, for commits that wait for replicas. A
	// slow replica then delays no other call. By default, a frames.Cluster opens such connections,
	// and any other Master shares its own.
	Waiting Master
}

// BlockSize is how much is sent, read and checked at once, in bytes.
const BlockSize = 4 << 20

// sliceSize is the unit in which a range is read and checked, in bytes. Each block of an
// object above this size has a field in the metadata, "slices:<block>", with the xxh3-64
// of each slice, most significant byte first. Objects from older versions lack these fields.
const (
	sliceSize = 64 << 10
	sliceSum  = 8 // bytes per checksum
)

const defaultPartSize = 64 << 20

// Backend keeps objects in one Redis. It starts no goroutine.
type Backend struct {
	cfg   Config
	space keyspace
	bufs  *buffers.Pool
	// opening has an element for each first block that is being fetched.
	opening chan struct{}
	// previousBuffer is the size of the buffer that the latest first block needed, in bytes.
	previousBuffer atomic.Int64
}

var _ objects.Backend = (*Backend)(nil)

// New makes the backend; it does not dial. It panics when PartSize is not a
// multiple of BlockSize.
func New(cfg Config) *Backend {
	if cfg.Waiting == nil {
		cfg.Waiting = waitingOf(cfg.Master)
	}
	if cfg.UploadTTL == 0 {
		cfg.UploadTTL = time.Hour
	}
	if cfg.ReadGrace == 0 {
		cfg.ReadGrace = time.Minute
	}
	if cfg.PartSize == 0 {
		cfg.PartSize = defaultPartSize
	}
	if cfg.PartSize < 0 || cfg.PartSize%BlockSize != 0 {
		panic("redisstore: PartSize is not a multiple of BlockSize")
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	return &Backend{cfg: cfg, space: keyspace{meta: wire.ObjectPrefix, index: reserved + "index"}, bufs: new(buffers.Pool), opening: make(chan struct{}, maxOpening)}
}

// Hidden returns the backend of the hidden key space.
func (b *Backend) Hidden(context.Context) (objects.Backend, error) { return b.hidden(), nil }

func (b *Backend) hidden() *Backend {
	space := keyspace{value: reserved + "hidden:", meta: reserved + "hidden-object:", index: reserved + "hidden-index"}
	return &Backend{cfg: b.cfg, space: space, bufs: b.bufs, opening: b.opening}
}

// Close does nothing, because Config.Master owns the connections.
func (b *Backend) Close() error { return nil }

// Key prefixes. An object up to PartSize is a string under its own key, where other
// programs can read it.
const (
	reserved   = "framedb:"
	partPrefix = reserved + "part:" // + version:n: string, bytes of an upload or of a large object
	donePrefix = reserved + "done:" // + version: the result of its commit
	// readingPrefix + version exists while that version is being read.
	readingPrefix = reserved + "reading:"
)

// keyspace names the Redis keys of the visible or the hidden objects.
type keyspace struct {
	value string // + key: string, the bytes of an object up to PartSize
	meta  string // + key: hash, the object's metadata
	index string // sorted set of the objects' keys
}

func (k keyspace) hidden() bool { return k.value != "" }

func (k keyspace) valueKey(key objects.Key) string { return k.value + string(key) }

func (k keyspace) metaKey(key objects.Key) string { return k.meta + string(key) }

// keys returns the first KEYS of most scripts.
func (k keyspace) keys(key objects.Key) []string {
	return []string{k.valueKey(key), k.metaKey(key), k.index}
}

func partKey(version string, n int) string { return partPrefix + version + ":" + strconv.Itoa(n) }

// checkKey rejects keys with the reserved prefix, which this package uses internally.
func checkKey(key objects.Key) error {
	if strings.HasPrefix(string(key), reserved) {
		return wire.InField("key", wire.Errorf(wire.CodeInvalidArgument, "keys that begin with %q are reserved in Redis", reserved))
	}
	return nil
}

func notFound(key objects.Key) error {
	return wire.Errorf(wire.CodeNotFound, "there is no object %q", key)
}

func notBytes(key objects.Key) error {
	return wire.Errorf(wire.CodeConflict, "the key %q holds a Redis value that is not a string", key)
}

func hexSum(s string) (sum objects.Sum, ok bool) {
	b, err := hex.DecodeString(s)
	copy(sum[:], b)
	return sum, err == nil && len(b) == len(sum)
}
