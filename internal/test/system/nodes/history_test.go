package nodes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

const (
	// historyClients share historyKeys mappings. Fewer keys cause more contention.
	historyClients, historyKeys = 8, 6
	// historyPace is how often a client begins an operation, historyTimeout how
	// long it waits for one answer.
	historyPace, historyTimeout = 20 * time.Millisecond, time.Second
	// historyLoad is how many operations come before a fault.
	historyLoad = 100
)

// history records client operations on a few mappings, and their results. Each operation
// goes to one arbitrary agent and is not retried.
type history struct {
	t      *testing.T
	agents []*agenttest.Agent
	prefix string
	cancel context.CancelFunc
	done   sync.WaitGroup
	start  time.Time

	mu  sync.Mutex
	ops []porcupine.Operation // guarded by mu
}

// registerOp is the input of an operation: a write of value, or a read.
type registerOp struct {
	key, value int
	writes     bool
}

// registerModel models each mapping as a register that holds the last value written.
var registerModel = porcupine.Model{
	Init: func() any { return 0 },
	Partition: func(all []porcupine.Operation) [][]porcupine.Operation {
		byKey := make([][]porcupine.Operation, historyKeys)
		for _, o := range all {
			key := o.Input.(registerOp).key
			byKey[key] = append(byKey[key], o)
		}
		return byKey
	},
	Step: func(state, input, output any) (bool, any) {
		if v := input.(registerOp); v.writes {
			return true, v.value
		}
		return state == output, state
	},
}

// record starts clients that run until finish is called.
func record(t *testing.T, w *writers, agents []*agenttest.Agent, prefix string) *history {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	h := &history{t: t, agents: agents, prefix: prefix, cancel: cancel, start: time.Now()}
	for key := range historyKeys {
		if _, err := w.client.CreateMapping(ctx, h.source(key), wire.CreateMapping{NodeTag: "node-1", Metadata: json.RawMessage(`{"v": 0}`)}); err != nil {
			t.Fatal(err)
		}
	}
	for n := range historyClients {
		h.done.Go(func() { h.work(ctx, n) })
	}
	return h
}

func (h *history) source(key int) wire.SourceID { return wire.SourceID(fmt.Sprint(h.prefix, "-", key)) }

func (h *history) work(ctx context.Context, n int) {
	tick := time.NewTicker(historyPace)
	defer tick.Stop()
	for i := 1; ctx.Err() == nil; i++ {
		<-tick.C
		v := registerOp{key: rand.IntN(historyKeys), value: i*historyClients + n, writes: rand.IntN(2) == 0}
		o := porcupine.Operation{ClientId: n, Input: v, Call: int64(time.Since(h.start))}
		value, known, done := h.perform(h.agents[rand.IntN(len(h.agents))], v)
		if !known && !v.writes || known && !done {
			continue
		}
		if o.Output, o.Return = value, int64(time.Since(h.start)); !known {
			o.Return = math.MaxInt64 // it may take effect at any later time
		}
		h.mu.Lock()
		h.ops = append(h.ops, o)
		h.mu.Unlock()
	}
}

// perform runs an operation. It returns the value read, whether the outcome is known, and
// whether the operation took effect.
func (h *history) perform(at *agenttest.Agent, v registerOp) (value int, known, done bool) {
	ctx, cancel := context.WithTimeout(context.Background(), historyTimeout)
	defer cancel()
	method, path, body := http.MethodGet, fmt.Sprintf("/v1/sources/%s?consistent", h.source(v.key)), ""
	if v.writes {
		method, path, body = http.MethodPatch, fmt.Sprintf("/v1/sources/%s/mappings/node-1", h.source(v.key)), fmt.Sprintf(`{"metadata": {"v": %d}}`, v.value)
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://agent"+path, strings.NewReader(body))
	if err != nil {
		h.t.Error(err)
		return 0, true, false
	}
	req.Header.Set("Content-Type", "application/json")
	res, err := at.HTTP().Do(req)
	if err != nil {
		return 0, errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ENOENT), false
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		return 0, false, false
	}
	if res.StatusCode != http.StatusOK {
		var refusal wire.Error
		err := json.Unmarshal(b, &refusal)
		return 0, err == nil && slices.Contains([]wire.Code{wire.CodeNoLeader, wire.CodeUnavailable}, refusal.Code), false
	}
	if v.writes {
		return 0, true, true
	}
	var read struct {
		Routes []struct{ Metadata struct{ V int } }
	}
	if err := json.Unmarshal(b, &read); err != nil || len(read.Routes) != 1 {
		h.t.Errorf("%s gave %s, %v", path, b, err)
		return 0, true, false
	}
	return read.Routes[0].Metadata.V, true, true
}

func (h *history) size() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.ops)
}

// loaded waits until the clients are at work: a fault without load proves nothing.
func (h *history) loaded() {
	h.t.Helper()
	testkit.Eventually(h.t, func() error {
		if n := h.size(); n < historyLoad {
			return fmt.Errorf("%d operations, want %d", n, historyLoad)
		}
		return nil
	})
}

// observed returns the operations without the writes of unknown outcome that nobody
// read. Such a write always fits at the end of the order, but doubles the search.
func (h *history) observed() []porcupine.Operation {
	read := map[any]bool{}
	for _, o := range h.ops {
		read[o.Output] = true
	}
	return slices.DeleteFunc(slices.Clone(h.ops), func(o porcupine.Operation) bool {
		return o.Return == math.MaxInt64 && !read[o.Input.(registerOp).value]
	})
}

// finish stops the clients and checks that the history is linearizable.
func (h *history) finish(phase string) {
	h.t.Helper()
	h.cancel()
	h.done.Wait()
	switch porcupine.CheckOperationsTimeout(registerModel, h.observed(), time.Minute) {
	case porcupine.Unknown:
		h.t.Errorf("%s: the history of %d operations could not be checked in time", phase, len(h.ops))
	case porcupine.Illegal:
		var exposition strings.Builder
		for _, o := range h.ops {
			fmt.Fprintf(&exposition, "%12d %12d %+v %v\n", o.Call, o.Return, o.Input, o.Output)
		}
		h.t.Errorf("%s: not linearizable:\n%s", phase, &exposition)
	}
}

// follower is a watch of all mappings, over whichever agents answer.
type follower struct {
	log        agenttest.Log
	rows       map[string]string
	violations []string
	done       chan struct{} // closed when it saw lastSource
}

// lastSource ends the watches. It sorts last, so it also comes last after a reset.
const lastSource = "z-end"

// follow starts a watch that tries the agents in order.
func follow(t *testing.T, agents []*agenttest.Agent) *follower {
	t.Helper()
	var addrs []string
	for _, a := range agents {
		addrs = append(addrs, a.SocketAddr())
	}
	f := &follower{rows: map[string]string{}, done: make(chan struct{})}
	c, err := client.New(client.Config{Addrs: addrs, AddrsOnly: true, Logger: slog.New(slog.NewTextHandler(&f.log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	t.Cleanup(func() { cancel(); <-ended; c.Close() })
	go func() {
		defer close(ended)
		for e, err := range c.Watch(ctx, 0, wire.TableMappings) {
			if err == nil && f.take(e) {
				close(f.done)
				return
			}
		}
	}()
	return f
}

// take applies e and reports whether it is the last event. Each change includes the
// previous row, which reveals missed and duplicate events.
func (f *follower) take(e wire.Event) (last bool) {
	if e.Op == wire.OpReset {
		clear(f.rows)
		return false
	}
	if was := f.rows[e.Key]; was != string(e.Before) {
		f.violations = append(f.violations, fmt.Sprintf("%d %s %s follows on %q, and %q was seen last", e.Index, e.Op, e.Key, e.Before, was))
	}
	if f.rows[e.Key] = string(e.After); e.Op == wire.OpDelete {
		delete(f.rows, e.Key)
	}
	return strings.HasPrefix(e.Key, lastSource+"/")
}

// check waits for the last event and compares the watched mappings with all.
func (f *follower) check(t *testing.T, all map[string]bool) {
	t.Helper()
	select {
	case <-f.done:
	case <-time.After(time.Minute):
		t.Fatal("a watch did not see the last change")
	}
	if log := f.log.All(); !strings.Contains(log, "watch interrupted") && !strings.Contains(log, "watch leaves an agent") {
		t.Error("a watch never had to go on with another connection")
	}
	if len(f.violations) > 0 {
		t.Errorf("a watch missed or repeated %d changes: %s", len(f.violations), strings.Join(f.violations[:min(3, len(f.violations))], "; "))
	}
	var seen []string
	for key := range f.rows {
		seen = append(seen, key)
	}
	if slices.ContainsFunc(seen, func(key string) bool { return !all[key] }) || len(seen) != len(all) {
		t.Errorf("a watch saw %d mappings, and there are %d", len(seen), len(all))
	}
}
