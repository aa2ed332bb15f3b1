package client

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
)

const (
	// maxWatchPause is the longest backoff between reconnects.
	maxWatchPause = 5 * time.Second
	// maxSilence is the time without data after which a stream with heartbeats counts as dead.
	// Agents send one every 15 s.
	maxSilence = 45 * time.Second
	// indexMessage ends the events of one index on the stream.
	indexMessage = "index"
)

// Watch yields the changes after index to the given tables, or to all tables if none are
// given. If index is 0 or too old, it starts with OpReset followed by all current rows.
//
// It reconnects automatically without missing or repeating events. OpReset may come at any
// time and means that all rows follow again. To resume in a new Watch, pass an index below
// that of the last event received, because more events with that index may follow.
//
// It leaves an agent that is cut off from the leader, if another agent has one.
//
// The iteration ends by yielding the context's error or a permanent error, such as
// ErrInvalidArgument for an unknown table.
func (c *Client) Watch(ctx context.Context, index uint64, tables ...wire.Table) iter.Seq2[wire.Event, error] {
	return func(yield func(wire.Event, error) bool) {
		w := &watch{client: c, tables: tables, index: index, yield: yield}
		if err := w.run(ctx); err != nil {
			yield(wire.Event{}, err)
		}
	}
}

// watch holds the state of one Watch call across reconnects.
type watch struct {
	client *Client
	tables []wire.Table
	yield  func(wire.Event, error) bool
	// index is the last index whose events were all yielded.
	index uint64
	// begun counts the events of a later index that were yielded already.
	begun run
	// skip counts the already yielded events that this connection will repeat.
	skip run
	// progressed is set once this connection has delivered a message.
	progressed bool
	// next, if not nil, is the agent for the next connection, because the last one had no leader.
	next *agent
}

// run counts consecutive events with the same index.
type run struct {
	index uint64
	n     int
}

// run follows the event stream and reconnects after temporary failures. It returns nil
// when the caller stops iterating.
func (w *watch) run(ctx context.Context) error {
	pauses := newBackoff(forever, maxWatchPause)
	for {
		tries, after := 1, time.Duration(0)
		isDetour := w.next != nil
		agent, err := w.chooseAgent(ctx)
		if errors.Is(err, errOlderAgent) {
			return err
		}
		if err == nil {
			w.progressed, w.skip = false, w.begun
			if err = w.follow(ctx, agent); err == nil {
				return nil
			}
			if w.next != nil {
				w.client.log.Info("watch leaves an agent without a leader", "from", agent.addr, "to", w.next.addr)
				continue
			}

			w.client.detour.forget(agent)

			// Another agent may refuse what the program's own allows on its socket.
			var shouldRetry bool
			if shouldRetry, after = retryable(err); !shouldRetry && !isDetour && ctx.Err() == nil {
				return err
			}
			failed := err
			if w.progressed { // healthy agents also disconnect slow readers
				failed, pauses = nil, newBackoff(forever, maxWatchPause)
			}
			tries = w.client.agents.markFailed(ctx, agent, failed)
		}
		w.client.log.Info("watch interrupted", "index", w.index, "err", err)
		if !pauses.next(ctx, tries, after) {
			return ctx.Err()
		}
	}
}

func (w *watch) chooseAgent(ctx context.Context) (*agent, error) {
	if next := w.next; next != nil {
		w.next = nil
		return next, nil
	}
	return w.client.agents.current(ctx)
}

// follow yields the events of one connection. It returns nil when the caller stops
// iterating.
func (w *watch) follow(ctx context.Context, a *agent) error {
	var leaderCheck sync.WaitGroup
	defer leaderCheck.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ctx, release := w.client.agents.guard(ctx, a, watchGuardInterval)
	defer release()
	dead := time.AfterFunc(w.client.cfg.Timeout, cancel)
	defer dead.Stop()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, w.request().url(a.base), nil)
	if err != nil {
		return wire.Errorf(wire.CodeInvalidArgument, "%v", err)
	}
	req.Header.Set("Accept", "text/event-stream")
	res, err := a.do(req)
	if err != nil {
		return newTransportError(a.addr, cause(ctx, err))
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return errorOfResponse(a, res)
	}

	leaderCheck.Go(func() {
		w.next = w.client.detour.awaitBetter(ctx, a)
		cancel()
	})

	stream := newMessages(res.Body)
	for {
		dead.Stop() // no timeout during yield, or before the first heartbeat
		if stream.alive {
			dead.Reset(w.client.maxSilence)
		}
		msg, ok, err := stream.next()
		dead.Stop()
		if err != nil {
			return &transportError{addr: a.addr, err: cause(ctx, err)}
		}
		if !ok {
			continue
		}
		w.progressed = true
		if more, err := w.take(msg); !more || err != nil {
			return err
		}
	}
}

func (w *watch) request() request {
	r := newRequest(http.MethodGet, "/v1/events").with("index", strconv.FormatUint(w.index, 10))
	for _, t := range w.tables {
		r.query["table"] = append(r.query["table"], string(t))
	}
	return r
}

// take yields a message's event unless it was yielded before.
func (w *watch) take(msg message) (more bool, err error) {
	if msg.event == indexMessage {
		index, err := strconv.ParseUint(msg.id, 10, 64)
		if err != nil {
			return false, wire.Errorf(wire.CodeInternal, "the event stream's index %q is not a number", msg.id)
		}
		w.index, w.begun, w.skip = index, run{}, run{}
		return true, nil
	}
	var e wire.Event
	if err := json.Unmarshal(msg.data, &e); err != nil {
		return false, wire.Errorf(wire.CodeInternal, "cannot read an event: %v", err)
	}
	switch {
	case e.Op == wire.OpReset:
		w.index, w.begun, w.skip = 0, run{}, run{}
	case e.Index == w.skip.index && w.skip.n > 0:
		w.skip.n--
		return true, nil
	case e.Index != w.begun.index:
		w.begun = run{e.Index, 1}
	default:
		w.begun.n++
	}
	return w.yield(e, nil), nil
}
