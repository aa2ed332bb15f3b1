package memory

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/framedb/framedb/actors/round"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/memory/sentinel"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

// fakeDeps fakes the lease, driver, tags and store of one worker.
type fakeDeps struct {
	deploy.Driver
	*storetest.Store
	t         *testing.T
	lapsed    bool
	applies   func()
	redirects int
}

func (h *fakeDeps) do(cmd state.Command) {
	h.t.Helper()
	h.Must(h.t, cmd)
}

func (h *fakeDeps) Propose(context.Context, wire.RequestID, state.Command) (state.Result, error) {
	h.t.Error("something was proposed")
	return state.Result{}, nil
}

func (h *fakeDeps) Apply(context.Context, wire.ClusterName, wire.ClusterSpec) error {
	h.applies()
	return nil
}

func (h *fakeDeps) Observe(context.Context, wire.ClusterName) (deploy.Deployment, error) {
	h.applies()
	return deploy.Deployment{}, nil
}

func (h *fakeDeps) NodeBound() bool { return true }

func (h *fakeDeps) Serves(wire.NodeTag, wire.ClusterName) bool { return true }
func (h *fakeDeps) Point(context.Context, wire.NodeTag, wire.ClusterName, wire.FrameDBID) error {
	h.redirects++
	return nil
}

func (h *fakeDeps) Stands() bool { return !h.lapsed }
func (h *fakeDeps) Hold(ctx context.Context) (context.Context, func(), error) {
	held, cancel := context.WithCancel(ctx)
	return held, cancel, nil
}

// newOwnerWorker is a worker of n1, which owns x in epoch 1.
func newOwnerWorker(t *testing.T) (*fakeDeps, *worker) {
	t.Helper()
	h := &fakeDeps{Store: storetest.New(), t: t, applies: func() {}}
	h.Now = func() time.Time { return now }
	for _, name := range []wire.NodeName{"n1", "n2"} {
		h.do(state.RegisterNode{Node: wire.Node{Name: name, Tags: []wire.NodeTag{"tag"}}})
	}
	h.do(state.CreateClusters{Names: []wire.ClusterName{"x"}, Spec: wire.ClusterSpec{NodeTag: "tag", Replicas: 1, Quorum: 1}})
	h.do(state.AssignOwner{Item: state.Item{Cluster: "x"}, Owner: "n1"})
	return h, &worker{now: time.Now, cfg: Config{
		Cluster: "x", Node: "n1", Epoch: 1, Store: h, Driver: h, Tags: h, Lease: h, Sentinels: sentinel.New(sentinel.Config{}),
		Record: NewRecord("", round.NewTurn()), Logger: slog.New(slog.DiscardHandler), Timing: DefaultTiming(),
	}}
}

// A process that is suspended during a round may resume before any of its timers fires.
func TestReconciliationChecksOwnershipBeforeEachStep(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		setup func(h *fakeDeps, cancel func())
		want  int
	}{
		{"all is well", func(*fakeDeps, func()) {}, 1},
		{"the lease lapses", func(h *fakeDeps, _ func()) { h.lapsed = true }, 0},
		{"another owns it", func(h *fakeDeps, _ func()) {
			h.do(state.AssignOwner{Item: state.Item{Cluster: "x"}, Owner: "n2", Epoch: 1})
		}, 0},
		{"it owns it anew", func(h *fakeDeps, _ func()) {
			h.do(state.AssignOwner{Item: state.Item{Cluster: "x"}, Owner: "n2", Epoch: 1})
			h.do(state.AssignOwner{Item: state.Item{Cluster: "x"}, Owner: "n1", Epoch: 2})
		}, 0},
		{"the round is over", func(_ *fakeDeps, cancel func()) { cancel() }, 0},
	} {
		h, w := newOwnerWorker(t)
		ctx, cancel := context.WithCancel(t.Context())
		h.applies = func() { c.setup(h, cancel) }
		plan := Plan{Actions: []Action{Apply{}, ServeTag{Tag: "tag", Member: "x-redis-node-0"}}}
		w.act(ctx, &Input{}, &plan)
		if h.redirects != c.want {
			t.Errorf("%s: the second step was done %d times, want %d", c.name, h.redirects, c.want)
		}
		cancel()
	}
}

// A round that loses ownership while it observes neither acts nor reports.
func TestReconciliationStopsWhenOwnershipIsLost(t *testing.T) {
	t.Parallel()
	h, w := newOwnerWorker(t)
	ctx, cancel := context.WithCancel(t.Context())
	observations := 0
	h.applies = func() {
		observations++
		h.do(state.AssignOwner{Item: state.Item{Cluster: "x"}, Owner: "n2", Epoch: 1})
		cancel() // as the node actor does
	}
	if res := w.round(ctx); res.Err == nil || observations != 1 {
		t.Errorf("the round came to %+v after %d calls of the driver", res, observations)
	}
	if res := w.round(t.Context()); !res.Gone || observations != 1 {
		t.Errorf("the next round came to %+v after %d calls of the driver", res, observations)
	}
}

func TestInputTellsThatThePlacedMastersNodeIsRemoved(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ placed, removed bool }{{true, true}, {true, false}, {false, true}} {
		h, w := newOwnerWorker(t)
		w.cfg.Cluster = "wide"
		h.do(state.CreateClusters{Names: []wire.ClusterName{"wide"}, Spec: wire.ClusterSpec{NodeTag: "tag", Replicas: 3, Quorum: 2, AcrossNodes: true}})
		h.do(state.AssignOwner{Item: state.Item{Cluster: "wide"}, Owner: "n1"})

		master := wire.Instance{ID: "wide-redis-node-0", Kind: wire.KindMemory, Cluster: "wide", Node: "n2", Role: wire.RoleMaster, Health: wire.HealthHealthy}
		status := wire.ClusterStatus{Phase: wire.PhaseReady, Owner: "n1", OwnerEpoch: 1, Master: master.ID}
		h.do(state.ReportCluster{Name: "wide", Status: status, Instances: []wire.Instance{master}})
		if c.placed {
			h.do(state.PlaceMembers{Name: "wide", Epoch: 1, Nodes: []wire.NodeName{"n2"}})
		}
		if c.removed {
			h.do(state.RemoveNode{Name: "n2"})
		}

		if in, _ := w.input(); in.masterRemoved != (c.placed && c.removed) {
			t.Errorf("%+v: got %v, want true only for a placed master on a removed node", c, in.masterRemoved)
		}
	}
}
