package actors_test

import (
	"bytes"
	"context"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/actors"
	"github.com/framedb/framedb/internal/lib/crashlog"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

// faultyStore panics at the first View of one function, and counts its calls.
type faultyStore struct {
	actors.Store
	function string
	calls    atomic.Int64
}

func (s *faultyStore) View() *state.View {
	if bytes.Contains(debug.Stack(), []byte(s.function)) && s.calls.Add(1) == 1 {
		panic("a fault of ours")
	}
	return s.Store.View()
}

func TestLoopsRestartAfterAPanic(t *testing.T) {
	t.Parallel()
	for part, function := range map[crashlog.Part]string{
		crashlog.Items: "(*Actors).watch(", crashlog.Dispatch: "routing.Dispatch(", crashlog.Assigner: "(*assigner).run(",
		crashlog.CleanUp: "(*Actors).cleanUp(", crashlog.Recorder: "actors_test.recordWith",
	} {
		t.Run(string(part), func(t *testing.T) {
			t.Parallel()
			fx := newFixture(t, newFaultyDriver())
			store := &faultyStore{Store: fx.replica, function: function}
			crashes, err := crashlog.New(prometheus.NewRegistry())
			if err != nil {
				t.Fatal(err)
			}
			tree, err := actors.New(actors.Config{
				Node: fx.node, Store: store, Driver: fx.driver, Storage: fx.storage, Crashes: crashes, Restarts: fx.restarts,
				Leader: func() (bool, uint64) { return true, 1 }, Alive: fx.gossip.living,
				Record: func(ctx context.Context) { recordWith(ctx, store) },
			})
			if err != nil {
				t.Fatal(err)
			}
			var running sync.WaitGroup
			running.Go(func() { tree.Run(t.Context()) })
			t.Cleanup(running.Wait)
			testkit.Until(t, "the loop runs again", testkit.Holds(func() bool { return store.calls.Load() > 1 }))
			if got := crashes.Recent(); len(got) != 1 || got[0].Part != part || got[0].Count != 1 {
				t.Errorf("the crashes are %+v", got)
			}
		})
	}
}

func recordWith(ctx context.Context, store actors.Store) {
	store.View()
	<-ctx.Done()
}
