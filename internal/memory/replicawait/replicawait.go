// Package replicawait describes how a put, a delete, a frame or a decrement waits for the replicas
// of a cluster: how many it needs, its limits, its form in HTTP, and its errors.
package replicawait

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/wire"
)

const (
	// MasterOnly, as a number of replicas, waits for none.
	MasterOnly = -1

	// DefaultTimeout is for a caller who names a number of replicas. It outlasts a planned failover,
	// during which replicas confirm only once a second.
	DefaultTimeout = 3 * time.Second
	// MaxTimeout is for all other writes. Within it, the replicas follow a new master.
	MaxTimeout = 10 * time.Second

	// Header says that at least this many replicas have the write.
	Header = "X-Framedb-Replicas"

	// Channel gets an empty message before each WAIT. From Redis 7.2 on, WAIT covers only the
	// connection's own writes, and a deduplicated retry has none. The message is replicated behind
	// all earlier writes, and a full Redis accepts it.
	Channel = "framedb:wait"

	field = "replicas"
)

// Wait is a caller's wish. With the zero value, a decrement waits for nothing, and a [Write] for the
// replicas that its cluster needs.
type Wait struct {
	Replicas int
	Timeout  time.Duration
}

// For returns the wait for some replicas. A timeout of 0 means the default.
func For(replicas int, timeout time.Duration) Wait {
	if replicas <= 0 {
		return Wait{Replicas: replicas, Timeout: min(timeout, MaxTimeout)}
	}
	return Wait{Replicas: replicas, Timeout: cmp.Or(timeout, DefaultTimeout)}
}

// Validate returns ErrInvalidArgument with Field "replicas" or "replica_timeout".
func (w Wait) Validate() error {
	if w.Replicas < MasterOnly || w.Replicas >= wire.MaxReplicas {
		return wire.InField(field, fmt.Errorf("%d is out of range: give 0 to %d", w.Replicas, wire.MaxReplicas-1))
	}

	// Redis takes 0 ms as no limit.
	if w.Replicas > 0 && (w.Timeout < time.Millisecond || w.Timeout > MaxTimeout) {
		return wire.InField("replica_timeout", fmt.Errorf("%v is out of range: give 1ms to %v", w.Timeout, MaxTimeout))
	}
	return nil
}

// Longest returns the time that the wait may add to a decrement.
func (w Wait) Longest() time.Duration {
	if w.Replicas <= 0 {
		return 0
	}
	return w.Timeout
}

// Query returns the parameters that ask an agent to wait.
func (w Wait) Query() url.Values {
	switch {
	case w.Replicas > 0:
		return url.Values{"ack": {"replicated:" + strconv.Itoa(w.Replicas)}, "wait": {w.Timeout.String()}}
	case w.Replicas < 0:
		return url.Values{"ack": {string(wire.AckMaster)}}
	case w.Timeout > 0:
		return url.Values{"wait": {w.Timeout.String()}}
	}
	return nil
}

// Confirm sets Header in the answer to a write whose wait has succeeded.
func (w Wait) Confirm(answer http.Header) {
	if w.Replicas > 0 {
		answer.Set(Header, strconv.Itoa(w.Replicas))
	}
}

// CheckCount returns an error for IsUnconfirmed if the reply to WAIT is too low.
func (w Wait) CheckCount(confirmed int64) error {
	if confirmed >= int64(w.Replicas) {
		return nil
	}
	return wire.InField(field, wire.Errorf(wire.CodeUnavailable,
		"the master has the write, but %d of %d replicas confirmed it within %v", confirmed, w.Replicas, w.Timeout))
}

// IsUnconfirmed reports whether err says that the master has a write, and too few replicas are known to.
func IsUnconfirmed(err error) bool {
	e, ok := errors.AsType[*wire.Error](err)
	return ok && e != nil && e.Code == wire.CodeUnavailable && e.Field == field
}

// Interrupted returns the error of a wait that Redis has ended, as a demoted master does. It hides
// the reply's type, because an error reply otherwise means that nothing was written.
func Interrupted(cause error) error {
	return fmt.Errorf("the wait for replicas was interrupted: %v", cause)
}

// NotACluster returns the ErrInvalidArgument for a wait on any other store.
func NotACluster() error {
	return wire.InField(field, errors.New("only a cluster has replicas to wait for: leave it out"))
}
