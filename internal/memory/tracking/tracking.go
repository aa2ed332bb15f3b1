// Package tracking implements Redis client-side caching (CLIENT TRACKING): it reads values
// from one master and reports when they change.
//
// The whole package is meant for the agent, whose shared memory it keeps current. Programs
// get that cache through client.FrameDB.ViewFrames.
//
// A [Tracker] has one connection that listens for changes and a few that read.
// Redis remembers each key that was read, and tells the listener once when it
// changes. That lets a cache keep values without asking for them again.
//
// # How old a value may be
//
// On the listening connection, Redis sends the invalidations for all earlier writes before
// it answers a PING. The answer thus proves that all changes up to the time of the PING
// are known. That time is [Tracker.Confirmed].
package tracking

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redisdial"
	"github.com/framedb/framedb/internal/memory/resp"
)

const (
	// dialTimeout bounds connecting to the master.
	dialTimeout = time.Second
	// pingTimeout is how long a PING may go unanswered before the tracker stops.
	pingTimeout = 5 * time.Second
	// maxReaders bounds the connections that read. Redis serves one at a time, so a
	// few are enough to keep it busy.
	maxReaders = 4
	// channel carries the invalidations on a RESP2 connection.
	channel = "__redis__:invalidate"
	// maxKeyBytes bounds the length of an invalidated key.
	maxKeyBytes = 1 << 20
)

// errPingTimeout ends a tracker whose server does not answer.
var errPingTimeout = errors.New("the master does not answer")

// Config configures a Tracker.
type Config struct {
	Network  string // "tcp" or "unix"
	Address  string // host:port, or the socket's path
	Password string
	Dialer   redisdial.Dialer
	// Cluster is optional. With it, a server of another cluster is refused.
	Cluster wire.ClusterName
	// Changed is called with keys that were read through the tracker and have
	// changed since, in the order of the changes; nil stands for all keys. It must
	// not block, nor call the tracker.
	Changed func(keys []string)
}

// Tracker reads from one master. It stops when any of its connections fails, because it
// could then miss invalidations. Safe for concurrent use.
type Tracker struct {
	cfg       Config
	listener  *resp.Conn
	id        string // CLIENT ID of the listening connection
	slots     chan struct{}
	work      sync.WaitGroup
	done      chan struct{}
	epoch     time.Time    // base time for confirmed
	confirmed atomic.Int64 // nanoseconds since epoch

	mu      sync.Mutex
	err     error            // guarded by mu: why the tracker ended
	readers map[*reader]bool // guarded by mu: all open readers
	idle    []*reader        // guarded by mu: readers that are not in use
	pings   []time.Time      // guarded by mu: send times of unanswered PINGs
	waiters []waiter         // guarded by mu
}

// waiter is a pending Confirm call. ready is closed when Confirmed reaches since.
type waiter struct {
	since time.Time
	ready chan struct{}
}

// Open connects to a master and begins to listen.
//
// Errors: ErrUnavailable (the server is unreachable or is not a master), ctx.Err().
func Open(ctx context.Context, cfg Config) (*Tracker, error) {
	t := &Tracker{
		cfg: cfg, epoch: time.Now(), slots: make(chan struct{}, maxReaders), done: make(chan struct{}),
		readers: map[*reader]bool{},
	}
	l, replies, err := t.dial(ctx, []string{"ROLE"}, []string{"CLIENT", "ID"}, []string{"SUBSCRIBE", channel})
	if err != nil {
		return nil, fmt.Errorf("track %s: %w: %w", cfg.Address, wire.ErrUnavailable, err)
	}
	id, _ := replies[1].(int64)
	if resp.Role(replies[0]) != wire.RoleMaster || id == 0 {
		l.Close()
		return nil, wire.Errorf(wire.CodeUnavailable, "track %s: not a master", cfg.Address)
	}
	l.Deadline(time.Time{})
	t.listener, t.id = l.Conn, strconv.FormatInt(id, 10)
	t.work.Go(t.listen)
	return t, nil
}

// Done is closed when the tracker has ended.
func (t *Tracker) Done() <-chan struct{} { return t.done }

// Err returns the error that ended the tracker, or nil while it runs.
func (t *Tracker) Err() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.err
}

// Close ends the tracker and waits for its goroutine. Reads under way fail.
func (t *Tracker) Close() {
	t.end(net.ErrClosed)
	t.work.Wait()
}

// end closes all connections. Only the first error is kept.
func (t *Tracker) end(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.endLocked(err)
}

func (t *Tracker) endLocked(err error) {
	if t.err != nil {
		return
	}
	t.err = err
	t.listener.Close()
	for r := range t.readers {
		r.Close()
	}
	close(t.done)
}
