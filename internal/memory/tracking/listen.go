package tracking

import (
	"context"
	"fmt"
	"time"

	"github.com/framedb/framedb/internal/memory/resp"
)

// listen handles messages from Redis until the connection closes.
func (t *Tracker) listen() {
	for {
		reply, err := t.listener.Reply(maxKeyBytes)
		if err == nil {
			err = t.handle(reply)
		}
		if err != nil {
			t.end(fmt.Errorf("listen for changes: %w", err))
			return
		}
	}
}

// handle processes one message: an invalidation or the answer to a PING.
func (t *Tracker) handle(reply any) error {
	message, _ := reply.([]any)
	switch {
	case len(message) == 2 && message[0] == "pong":
		return t.pong()
	case len(message) == 3 && message[0] == "message" && message[1] == channel:
		return t.change(message[2])
	}
	return fmt.Errorf("%w: expected an invalidation, got %.100v", resp.ErrProtocol, reply)
}

func (t *Tracker) change(payload any) error {
	if payload == nil { // FLUSHALL, or the server has forgotten what was read
		t.cfg.Changed(nil)
		return nil
	}
	list, _ := payload.([]any)
	keys := make([]string, 0, len(list))
	for _, k := range list {
		key, ok := k.(string)
		if !ok {
			return fmt.Errorf("%w: invalid key %.100v", resp.ErrProtocol, k)
		}
		keys = append(keys, key)
	}
	if len(keys) > 0 {
		t.cfg.Changed(keys)
	}
	return nil
}

// Ping sends a PING without waiting. Its answer advances Confirmed.
func (t *Tracker) Ping() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pingLocked()
}

func (t *Tracker) pingLocked() {
	now := time.Now()
	switch {
	case t.err != nil:
		return
	case len(t.pings) > 0 && now.Sub(t.pings[0]) > pingTimeout:
		t.endLocked(errPingTimeout)
		return
	}
	t.pings = append(t.pings, now)
	// Writing while listen reads is safe, because they use separate fields.
	t.listener.Command("PING")
	if err := t.listener.Flush(); err != nil {
		t.endLocked(err)
	}
}

// pong advances Confirmed to the time of the oldest pending PING. It fails if the server
// has closed a reading connection, because Redis no longer tracks the keys read on it.
func (t *Tracker) pong() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	for r := range t.readers {
		if r.Gone() {
			return fmt.Errorf("the server has closed a reading connection")
		}
	}
	if len(t.pings) == 0 {
		return fmt.Errorf("%w: unexpected PONG", resp.ErrProtocol)
	}
	sent := t.pings[0]
	t.pings = t.pings[1:]
	t.confirmed.Store(int64(sent.Sub(t.epoch)))
	rest := t.waiters[:0]
	for _, w := range t.waiters {
		if w.since.After(sent) {
			rest = append(rest, w)
		} else {
			close(w.ready)
		}
	}
	clear(t.waiters[len(rest):])
	t.waiters = rest
	if len(rest) > 0 && len(t.pings) == 0 {
		t.pingLocked()
	}
	return nil
}

// Confirmed returns the time up to which all changes have been reported.
func (t *Tracker) Confirmed() time.Time { return t.epoch.Add(time.Duration(t.confirmed.Load())) }

// Confirm waits until the tracker has reported all changes that Redis acknowledged before
// the call. Concurrent callers share a PING.
//
// Errors: the tracker's Err, ctx.Err().
func (t *Tracker) Confirm(ctx context.Context) error {
	w := waiter{since: time.Now(), ready: make(chan struct{})}
	t.mu.Lock()
	t.waiters = append(t.waiters, w)
	if len(t.pings) == 0 { // otherwise pong sends the next one, for all waiters together
		t.pingLocked()
	}
	t.mu.Unlock()
	select {
	case <-w.ready:
		return nil
	case <-t.done:
		return t.Err()
	case <-ctx.Done():
		return ctx.Err()
	}
}
