package nodes

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// TestFiveAgentsSurviveNetworkFaults runs real agents on a real network and injects three faults
// into each while it is the leader. Acknowledged changes are applied exactly once, reads
// are linearizable, and watches miss nothing.
func TestFiveAgentsSurviveNetworkFaults(t *testing.T) {
	t.Parallel()
	l := agenttest.NewLab(t, 5)
	d := l.Deployment()
	d.StartReady()
	agents := append([]*agenttest.Agent{nil}, d.Agents...) // by the number of their server
	w := newWriters(t, agents[1:])
	defer w.stop()

	// Each of these agents gets killed. A watch may have left it by then, unless it has no other.
	watches := []*follower{follow(t, agents[2:4]), follow(t, agents[3:5]), follow(t, agents[4:5])}

	faults := []struct {
		name       string
		begin, end func(i int)
	}{
		{"kill -9", func(i int) { agents[i].Kill() }, func(i int) { agents[i].StartReady() }},
		{"SIGSTOP", func(i int) { agents[i].Signal(syscall.SIGSTOP) }, func(i int) { agents[i].Signal(syscall.SIGCONT) }},
		{"a cut cable", func(i int) { l.Cut(i, true) }, func(i int) { l.Cut(i, false) }},
		{"one way only", func(i int) { l.BlockOutgoing(i, true) }, func(i int) { l.BlockOutgoing(i, false) }},
	}
	for i := 1; i <= l.Size; i++ {
		for k := range 3 {
			f := faults[(i+k)%len(faults)]
			phase := fmt.Sprintf("while node-%d, which leads, has %s", i, f.name)
			w.makeLeader(agents[i], i)
			h := record(t, w, agents[1:], fmt.Sprintf("h%d-%d", i, k))
			h.loaded()
			f.begin(i)
			w.awaitProgress(200, phase)
			f.end(i)
			w.awaitProgress(50, "after "+f.name)
			h.finish(phase)
		}
	}
	w.stop()
	if _, err := w.client.CreateMapping(t.Context(), lastSource, wire.CreateMapping{NodeTag: "node-1"}); err != nil {
		t.Fatal(err)
	}
	for _, a := range agents[1:] {
		all := w.check(a)
		for _, f := range watches {
			f.check(t, all)
		}
	}
}

// writers map sources through all agents until they are stopped.
type writers struct {
	t      *testing.T
	client *client.Client
	cancel context.CancelFunc
	done   sync.WaitGroup

	mu         sync.Mutex
	acked      []wire.SourceID
	violations []error
}

func newWriters(t *testing.T, agents []*agenttest.Agent) *writers {
	t.Helper()
	var addrs []string
	for _, a := range agents {
		addrs = append(addrs, a.SocketAddr())
	}
	c, err := client.New(client.Config{Addrs: addrs, AddrsOnly: true, Timeout: 5 * time.Second, RetryFor: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	ctx, cancel := context.WithCancel(context.Background())
	w := &writers{t: t, client: c, cancel: cancel}
	if _, err := c.CreateCluster(ctx, wire.CreateCluster{Name: "alpha", ClusterSpec: wire.ClusterSpec{NodeTag: "node-1", Replicas: 1, Quorum: 1}}, time.Minute); err != nil {
		t.Fatal(err)
	}
	for n := range 8 {
		w.done.Go(func() { w.write(ctx, n) })
	}
	return w
}

func (w *writers) write(ctx context.Context, n int) {
	for i := 0; ctx.Err() == nil; i++ {
		source := wire.SourceID(fmt.Sprintf("w%d-%d", n, i))
		// stop lets the call finish: a cancelled one could be applied after lastSource.
		_, err := w.client.CreateMapping(context.WithoutCancel(ctx), source, wire.CreateMapping{NodeTag: "node-1"})
		w.mu.Lock()
		switch {
		case err == nil:
			w.acked = append(w.acked, source)
		case !errors.Is(err, wire.ErrOutcomeUnknown):
			w.violations = append(w.violations, fmt.Errorf("%s: %w", source, err))
		}
		w.mu.Unlock()
	}
}

// awaitProgress waits for further acknowledged changes.
func (w *writers) awaitProgress(more int, when string) {
	w.t.Helper()
	w.mu.Lock()
	from := len(w.acked)
	w.mu.Unlock()
	testkit.Eventually(w.t, func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if n := len(w.acked) - from; n < more {
			return fmt.Errorf("%s: %d changes, want %d; failures: %v", when, n, more, errors.Join(w.violations...))
		}
		return nil
	})
}

// makeLeader makes an agent the leader.
func (w *writers) makeLeader(a *agenttest.Agent, i int) {
	w.t.Helper()
	name := wire.NodeName(fmt.Sprint("node-", i))
	testkit.Eventually(w.t, func() error {
		if status, answer := a.Call(http.MethodGet, "/v1/raft", ""); status == 200 && answer["leader"] == string(name) {
			return nil
		}
		_, err := w.client.TransferLeadership(w.t.Context(), name)
		return fmt.Errorf("%s does not lead: %v", name, err)
	})
}

func (w *writers) stop() {
	w.cancel()
	w.done.Wait()
}

// check verifies that an agent has all acknowledged changes, and returns the keys of all
// mappings.
func (w *writers) check(a *agenttest.Agent) (all map[string]bool) {
	w.t.Helper()
	for _, err := range w.violations {
		w.t.Errorf("a change failed, or was made twice: %v", err)
	}
	c, err := client.New(client.Config{Addrs: []string{a.SocketAddr()}, AddrsOnly: true})
	if err != nil {
		w.t.Fatal(err)
	}
	defer c.Close()
	testkit.Eventually(w.t, func() error {
		all = map[string]bool{}
		for s, err := range c.Sources(w.t.Context(), "") {
			if err != nil {
				return err
			}
			all[string(s.Source)+"/node-1"] = true
		}
		for _, s := range append(w.acked, lastSource) {
			if !all[string(s)+"/node-1"] {
				return fmt.Errorf("%s lacks %s, one of %d that were acknowledged", a.Dir, s, len(w.acked))
			}
		}
		return nil
	})
	return all
}
