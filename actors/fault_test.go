package actors_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/raftstore/state"
)

func TestClusterActorCrashIsIsolated(t *testing.T) {
	t.Parallel()
	d := newFaultyDriver()
	fx := newFixture(t, d)
	var unhealthy atomic.Bool
	unhealthy.Store(true)
	d.onObserve("alpha", func() error {
		if unhealthy.Load() {
			panic("a fault of ours")
		}
		return nil
	})
	fx.start()
	fx.create("alpha", spec(1))
	fx.create("beta", spec(1))
	eventually(t, func() error {
		reason := fx.store.cluster("alpha").Status.Reason
		if !strings.Contains(reason, "crashed 4 times") || !strings.Contains(reason, "a fault of ours") {
			return fmt.Errorf("reason %q", reason)
		}
		return nil
	})
	eventually(t, func() error {
		wrong := fx.Degraded()
		if len(wrong) != 1 || !strings.HasPrefix(wrong[0], "cluster alpha: its instance actor crashed 4 times") {
			return fmt.Errorf("degraded: %q", wrong)
		}
		return nil
	})
	before := d.observed("beta")
	eventually(t, func() error {
		if n := d.observed("beta"); n < before+3 {
			return fmt.Errorf("beta was looked at %d times more", n-before)
		}
		return nil
	})

	unhealthy.Store(false)
	eventually(t, func() error {
		if wrong := fx.Degraded(); len(wrong) != 0 {
			return fmt.Errorf("still degraded: %q", wrong)
		}
		if reason := fx.store.cluster("alpha").Status.Reason; strings.Contains(reason, "crashed") {
			return fmt.Errorf("reason %q", reason)
		}
		return nil
	})
}

func TestHangingDriverBlocksOnlyItsCluster(t *testing.T) {
	t.Parallel()
	d := newFaultyDriver()
	fx := newFixture(t, d)
	d.onApply("alpha", func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
	fx.start()
	fx.create("alpha", spec(1))
	fx.create("beta", spec(1))
	eventually(t, func() error {
		if n := d.observed("beta"); n < 3 || d.observed("alpha") == 0 {
			return fmt.Errorf("alpha was observed %d times, beta %d times", d.observed("alpha"), n)
		}
		return nil
	})
	if n := d.observed("alpha"); n != 1 {
		t.Errorf("alpha was looked at %d times while its driver hangs, want 1", n)
	}
	fx.stop() // within a minute, or the test fails
}

func TestReconciliationTimeoutIsReported(t *testing.T) {
	t.Parallel()
	d := newFaultyDriver()
	fx := newFixture(t, d)
	fx.timing.Round = 50 * time.Millisecond
	d.onApply("alpha", func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
	fx.start()
	fx.create("alpha", spec(1))
	eventually(t, func() error {
		if reason := fx.store.cluster("alpha").Status.Reason; !strings.Contains(reason, "deadline") {
			return fmt.Errorf("reason %q", reason)
		}
		return nil
	})
}

func TestFailedObservationIsReportedWithoutActing(t *testing.T) {
	t.Parallel()
	d := newFaultyDriver()
	fx := newFixture(t, d)
	d.onObserve("alpha", func() error { return errors.New("no access") })
	d.onApply("alpha", func(context.Context) error { t.Error("Apply was called blindly"); return nil })
	fx.start()
	fx.create("alpha", spec(1))
	eventually(t, func() error {
		if got, want := fx.store.cluster("alpha").Status.Reason, "the members could not be seen: no access"; got != want {
			return fmt.Errorf("reason %q, want %q", got, want)
		}
		return nil
	})
	if err := fx.SynchronizeCluster(t.Context(), "alpha"); !errors.Is(err, wire.ErrUnavailable) {
		t.Errorf("synchronize: %v, want ErrUnavailable", err)
	}
}

func TestClusterJobsRunSerially(t *testing.T) {
	t.Parallel()
	d := newFaultyDriver()
	fx := newFixture(t, d)
	// The old job ignores its context and is still running when the cluster is recreated.
	hold := make(chan struct{})
	var first atomic.Bool
	d.onApply("alpha", func(context.Context) error {
		if first.CompareAndSwap(false, true) {
			<-hold
		}
		return nil
	})
	fx.start()
	fx.create("alpha", spec(1))
	eventually(t, func() error {
		if !first.Load() {
			return errors.New("Apply was not called")
		}
		return nil
	})
	fx.store.must(t, state.RemoveCluster{Name: "alpha"}, state.PurgeCluster{Name: "alpha"})
	fx.create("alpha", spec(1))
	if _, err := fx.Synchronize(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	seen := d.observed("alpha")
	close(hold)
	eventually(t, func() error {
		if d.observed("alpha") < seen+3 {
			return errors.New("the new cluster is not looked at")
		}
		return nil
	})
	if n := d.maxConcurrent(); n != 1 {
		t.Errorf("%d jobs of one cluster ran at once", n)
	}
}

func TestActorsTouchOnlyOwnedClusters(t *testing.T) {
	t.Parallel()
	d := newFaultyDriver()
	fx := newFixture(t, d).start()
	other := spec(1)
	other.NodeTag = "elsewhere"
	fx.create("foreign", other)
	fx.store.must(t, state.RegisterNode{Node: wire.Node{Name: "node-2", Tags: []wire.NodeTag{tag}}})
	fx.store.must(t, state.ImportCluster{Name: "taken", Spec: spec(1), Owner: "node-2"})
	fx.create("mine", spec(1))
	fx.owned("mine", node)
	if _, err := fx.Synchronize(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	if row := fx.store.cluster("mine"); row.Status.Owner != node || row.Status.OwnerEpoch != 1 {
		t.Errorf("mine is owned by %q in epoch %d", row.Status.Owner, row.Status.OwnerEpoch)
	}
	if n := d.observed("foreign"); n != 0 {
		t.Errorf("a cluster on another tag was looked at %d times", n)
	}
	if row := fx.store.cluster("taken"); row.Status.Owner != "node-2" {
		t.Errorf("another node's cluster was taken: %+v", row.Status)
	}
	if err := fx.SynchronizeCluster(t.Context(), "taken"); !errors.Is(err, wire.ErrUnavailable) || !strings.Contains(err.Error(), `"node-2"`) {
		t.Errorf("synchronize another node's cluster: %v, want ErrUnavailable with the owner", err)
	}
	if n := d.observed("taken"); n != 0 {
		t.Errorf("another node's cluster was looked at %d times", n)
	}
	fx.store.must(t, state.LabelNode{Name: node, Label: "elsewhere"})
	if err := fx.SynchronizeCluster(t.Context(), "foreign"); err != nil {
		t.Errorf("after the node was labelled: %v", err)
	}
}

func TestSynchronizeToleratesRemovedCluster(t *testing.T) {
	t.Parallel()
	d := newFaultyDriver()
	fx := newFixture(t, d)
	fx.timing.Ready, fx.timing.Unready, fx.timing.Acted = time.Hour, time.Hour, time.Hour
	hold := make(chan struct{})
	d.onObserve("beta", func() error { <-hold; return nil })
	fx.start()
	fx.create("alpha", spec(1))
	fx.create("beta", spec(1))
	awaitObserved := func(name wire.ClusterName, n int) {
		t.Helper()
		eventually(t, func() error {
			if d.observed(name) < n {
				return fmt.Errorf("%s was looked at %d times, want %d", name, d.observed(name), n)
			}
			return nil
		})
	}
	awaitObserved("beta", 1)
	awaitObserved("alpha", 1)
	seen := d.observed("alpha")
	output := make(chan error, 1)
	go func() {
		_, err := fx.Synchronize(context.Background(), true)
		output <- err
	}()
	awaitObserved("alpha", seen+1) // for Synchronize, which waits for beta as well
	fx.store.must(t, state.RemoveCluster{Name: "beta"}, state.PurgeCluster{Name: "beta"})
	if err := <-output; err != nil {
		t.Errorf("synchronize: %v", err)
	}
	close(hold)
}

// staleLister lists a cluster that is removed in the meantime.
type staleLister struct{ *faultyDriver }

func (staleLister) List(context.Context) ([]deploy.Found, error) {
	return []deploy.Found{{Name: "ghost", Spec: spec(1)}}, nil
}

func TestSynchronizeDoesNotRestoreRemovedCluster(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, staleLister{newFaultyDriver()}).start()
	if _, err := fx.Synchronize(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	if row := fx.store.cluster("ghost"); row.Name != "" {
		t.Errorf("a cluster that is gone was imported: %+v", row)
	}
}

func TestSynchronizeEndsWithItsContext(t *testing.T) {
	t.Parallel()
	d := newFaultyDriver()
	fx := newFixture(t, d)
	d.onApply("alpha", func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
	fx.start()
	fx.create("alpha", spec(1))
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := fx.SynchronizeCluster(ctx, "alpha"); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want the deadline", err)
	}
	fx.stop()
	if err := fx.SynchronizeCluster(t.Context(), "alpha"); !errors.Is(err, wire.ErrUnavailable) {
		t.Errorf("after the end: %v, want ErrUnavailable", err)
	}
}

func TestUnavailableStoreIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, newFaultyDriver())
		fx.store.Refuse(errors.New("no leader"), state.ReportCluster{})
		fx.start()
		fx.store.must(t, state.CreateClusters{Names: []wire.ClusterName{"alpha"}, Spec: spec(1)})
		<-time.After(time.Minute) // of the bubble's clock
		if row := fx.store.cluster("alpha"); row.Status.Owner != node || row.Status.Reason != "" {
			t.Fatalf("a report was stored without a leader: %+v", row.Status)
		}
		if wrong := fx.Degraded(); len(wrong) != 1 || !strings.Contains(wrong[0], "alpha: its state cannot be stored") || !strings.Contains(wrong[0], "no leader") {
			t.Errorf("degraded: %q", wrong)
		}
		fx.store.Refuse(nil)
		<-time.After(time.Minute)
		if fx.store.cluster("alpha").Status.Reason == "" {
			t.Error("no report was stored after the leader came back")
		}
		if wrong := fx.Degraded(); len(wrong) != 0 {
			t.Errorf("degraded: %q", wrong)
		}
		fx.stop()
	})
}

func TestMetricsAreRegisteredAndRemoved(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, newFaultyDriver()).start()
	fx.create("alpha", spec(1))
	if err := fx.SynchronizeCluster(t.Context(), "alpha"); err != nil {
		t.Fatal(err)
	}
	families, err := fx.registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, f := range families {
		names = append(names, f.GetName())
	}
	for _, want := range []string{"framedb_reconcile_rounds_total", "framedb_reconcile_duration_seconds", "framedb_actor_restarts_total"} {
		if !slices.Contains(names, want) {
			t.Errorf("%s is not among %v", want, names)
		}
	}
	fx.stop()
	if families, _ := fx.registry.Gather(); len(families) != 0 {
		t.Errorf("%d metrics are left after the end", len(families))
	}
}
