package sentinel_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/sentinel"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

func TestMain(m *testing.M) { testkit.RunAndCheckLeaks(m) }

func newClient(t *testing.T) *sentinel.Client {
	c := sentinel.New(sentinel.Config{Password: redistest.Password})
	t.Cleanup(func() { c.Close() })
	return c
}

func TestTopologyAndReportsAreAccurate(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 3)
	c := newClient(t)
	top, err := c.Topology(t.Context(), cluster.Sentinels())
	if err != nil {
		t.Fatal(err)
	}
	if top.Master != cluster.Servers[0].Endpoint || len(top.Replicas) != 2 {
		t.Errorf("topology is %+v, want master %v and 2 replicas", top, cluster.Servers[0].Endpoint)
	}
	gone := redistest.Silent(t)
	reports := c.Ask(t.Context(), append(cluster.Sentinels(), gone))
	for i, r := range reports[:3] {
		if r.Err != nil || r.Sentinel != cluster.Sentinels()[i] || r.Master != top.Master ||
			r.Quorum != 2 || r.Others != 2 || len(r.Replicas) != 2 || r.Flags != "master" {
			t.Errorf("report %d is %+v", i, r)
		}
	}
	if last := reports[3]; !errors.Is(last.Err, wire.ErrUnavailable) || last.Sentinel != gone {
		t.Errorf("the report of a silent Sentinel is %+v", last)
	}
}

func TestMasterIsFoundDespiteSilentSentinels(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 3)
	c := newClient(t)
	cases := map[string][]wire.Endpoint{
		"one of three": append([]wire.Endpoint{redistest.Silent(t)}, cluster.Sentinels()[:2]...),
		"two of three": {redistest.Silent(t), redistest.Silent(t), cluster.Sentinels()[0]},
		"refused":      {{Host: "127.0.0.1", Port: 1}, {Host: "127.0.0.1", Port: 2}, cluster.Sentinels()[0]},
	}
	for name, sentinels := range cases {
		testkit.Until(t, name, func() error {
			if master, err := c.Master(t.Context(), sentinels); err != nil || master != cluster.Servers[0].Endpoint {
				return fmt.Errorf("master is %v, %v", master, err)
			}
			return nil
		})
	}
}

func TestMissingSentinelsMeanUnavailable(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	for name, sentinels := range map[string][]wire.Endpoint{
		"none":   nil,
		"silent": {redistest.Silent(t), redistest.Silent(t)},
		"no":     {{Host: "127.0.0.1", Port: 1}},
	} {
		_, err := c.Master(t.Context(), sentinels)
		if !errors.Is(err, wire.ErrUnavailable) {
			t.Errorf("%s: got %v, want unavailable", name, err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := c.Master(ctx, []wire.Endpoint{redistest.Silent(t)}); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled: got %v", err)
	}
}

func TestSentinelThatNamesReplicaIsIgnored(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 3)
	// The wrong password keeps this Sentinel from correcting its view or spreading it.
	misconfigured := redistest.StartSentinel(t, cluster.Servers[1].Endpoint, 1, "wrong", "sentinel config-epoch mymaster 1000")
	c := newClient(t)
	if r := c.Ask(t.Context(), []wire.Endpoint{misconfigured.Endpoint})[0]; r.Master != cluster.Servers[1].Endpoint || r.Epoch != 1000 {
		t.Fatalf("the liar does not lie: %+v", r)
	}
	if _, err := c.Master(t.Context(), []wire.Endpoint{misconfigured.Endpoint}); !errors.Is(err, wire.ErrUnavailable) {
		t.Errorf("the liar alone: got %v, want unavailable", err)
	}
	for n := 1; n <= 3; n++ {
		master, err := c.Master(t.Context(), append([]wire.Endpoint{misconfigured.Endpoint}, cluster.Sentinels()[:n]...))
		if err != nil || master != cluster.Servers[0].Endpoint {
			t.Errorf("the liar and %d others: master is %v, %v", n, master, err)
		}
	}
}

func TestNewestEpochWinsOverRunningFormerMaster(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	cluster := redistest.StartCluster(t, 3)
	former := redistest.Start(t) // reports ROLE master, but no longer belongs to the cluster
	behind := redistest.StartSentinel(t, former.Endpoint, 1, redistest.Password)
	cluster.Failover()
	c := newClient(t)
	testkit.Until(t, "all three know the new epoch", func() error {
		for _, r := range c.Ask(t.Context(), cluster.Sentinels()) {
			if r.Err != nil || r.Epoch == 0 || r.Master != cluster.Master().Endpoint {
				return fmt.Errorf("%+v", r)
			}
		}
		return nil
	})
	for i := range 3 {
		master, err := c.Master(t.Context(), []wire.Endpoint{behind.Endpoint, cluster.Sentinels()[i]})
		if err != nil || master != cluster.Master().Endpoint {
			t.Errorf("master is %v, %v, want %v", master, err, cluster.Master().Endpoint)
		}
	}
}

func TestWatchReportsFailoversAndReconnects(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	cluster := redistest.StartCluster(t, 2)
	c := newClient(t)
	ctx, cancel := context.WithCancel(t.Context())
	notified := make(chan struct{}, 1000)
	ended := make(chan error, 1)
	go func() { ended <- c.Watch(ctx, cluster.Sentinels(), func() { notified <- struct{}{} }) }()
	wait := func(desc string) {
		t.Helper()
		select {
		case <-notified:
		case <-time.After(time.Minute):
			t.Fatalf("not told of %s", desc)
		}
	}
	wait("the first connect")
	wait("the second connect")
	cluster.Failover()
	wait("the failover")
	wait("the failover by the other Sentinel")
	select {
	case <-notified:
		t.Error("told once more, of nothing")
	default:
	}
	cluster.Sentry[0].Kill()
	cluster.Sentry[0].Restart()
	wait("the reconnect")
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("Watch returned %v", err)
	}
}

func TestWatchReportsReplacedMaster(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	cluster := redistest.StartCluster(t, 2)
	c := newClient(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	notified := make(chan string, 1000)
	ended := make(chan error, 1)
	go func() {
		ended <- c.WatchFailovers(ctx, cluster.Sentinels(), func() { notified <- "changed" }, func(old wire.Endpoint, promoted bool) {
			notified <- fmt.Sprint(old, promoted)
		})
	}()
	old := cluster.Servers[0].Endpoint
	wait := func(want string) {
		t.Helper()
		select {
		case got := <-notified:
			if got != want {
				t.Fatalf("told of %q, want %q", got, want)
			}
		case <-time.After(time.Minute):
			t.Fatalf("not told of %q", want)
		}
	}
	wait("changed") // a connect to each
	wait("changed")
	cluster.Failover()
	wait(fmt.Sprint(old, false))
	wait(fmt.Sprint(old, true))
	wait("changed")
	cancel()
	<-ended
}

func TestWatchKeepsAQuietSentinel(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 1)
	// It is pinged, and has the silence to answer: on a loaded machine that takes
	// longer.
	for silence := 300 * time.Millisecond; ; silence *= 2 {
		notified, stop := watchWith(t, silence, cluster, nil)
		<-notified
		kept := false
		select {
		case <-notified:
		case <-time.After(5 * silence):
			kept = true
		}
		stop()
		if kept {
			return
		}
		if silence > 10*time.Second {
			t.Fatal("reconnected to a Sentinel that only had nothing to say")
		}
	}
}

func TestWatchAbandonsHungSentinel(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 1)
	failed := make(logSignal, 1)
	notified, stop := watchWith(t, 300*time.Millisecond, cluster, slog.New(slog.NewTextHandler(failed, &slog.HandlerOptions{Level: slog.LevelDebug})))
	defer stop()
	<-notified
	cluster.Sentry[0].Pause()
	for range 2 { // the first failure may date from before the connection
		select {
		case <-failed:
		case <-time.After(time.Minute):
			t.Error("the hung Sentinel was not noticed")
		}
	}
	cluster.Sentry[0].Resume()
	select {
	case <-notified:
	case <-time.After(time.Minute):
		t.Error("a Sentinel that hung was not connected to anew")
	}
}

// logSignal receives a value when a line is logged.
type logSignal chan struct{}

func (s logSignal) Write(line []byte) (int, error) {
	select {
	case s <- struct{}{}:
	default:
	}
	return len(line), nil
}

// watchWith watches until stop.
func watchWith(t *testing.T, silence time.Duration, cluster *redistest.Cluster, log *slog.Logger) (notified chan struct{}, stop func()) {
	c := sentinel.New(sentinel.Config{Password: redistest.Password, Logger: log})
	t.Cleanup(func() { c.Close() })
	sentinel.SetSilence(c, silence)
	ctx, cancel := context.WithCancel(t.Context())
	notified = make(chan struct{}, 1000)
	ended := make(chan error, 1)
	go func() { ended <- c.Watch(ctx, cluster.Sentinels(), func() { notified <- struct{}{} }) }()
	return notified, func() { cancel(); <-ended }
}

func TestFailoverRefusalsAreTyped(t *testing.T) {
	t.Parallel()
	single := redistest.StartCluster(t, 1)
	c := newClient(t)
	err := c.FailoverAsAgent(t.Context(), single.Sentinels())
	if !errors.Is(err, sentinel.ErrNoGoodReplica) || !errors.Is(err, wire.ErrConflict) {
		t.Errorf("without replicas: got %v", err)
	}
	cluster := redistest.StartCluster(t, 2)
	sentinels := append([]wire.Endpoint{{Host: "127.0.0.1", Port: 1}, redistest.Silent(t)}, cluster.Sentinels()[0])
	if err := c.FailoverAsAgent(t.Context(), sentinels); err != nil {
		t.Fatal(err)
	}
	if err := c.FailoverAsAgent(t.Context(), sentinels); !errors.Is(err, sentinel.ErrInProgress) {
		t.Errorf("a second one: got %v", err)
	}
	if err := c.FailoverAsAgent(t.Context(), sentinels[:1]); !errors.Is(err, wire.ErrUnavailable) {
		t.Errorf("no Sentinel: got %v", err)
	}
}

func TestSentinelIsConfiguredAndReset(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 2)
	c := newClient(t)
	sentinel := cluster.Sentinels()[0]
	if err := c.Set(t.Context(), sentinel, map[string]string{"quorum": "1", "down-after-milliseconds": "700"}); err != nil {
		t.Fatal(err)
	}
	if r := c.Ask(t.Context(), []wire.Endpoint{sentinel})[0]; r.Quorum != 1 {
		t.Errorf("quorum is %d after Set", r.Quorum)
	}
	if err := c.Set(t.Context(), sentinel, map[string]string{"no-such": "1"}); !errors.Is(err, wire.ErrInvalidArgument) {
		t.Errorf("an unknown setting: got %v", err)
	}
	if err := c.Reset(t.Context(), sentinel); err != nil {
		t.Fatal(err)
	}
	testkit.Until(t, "the replica is found again", func() error {
		if r := c.Ask(t.Context(), []wire.Endpoint{sentinel})[0]; len(r.Replicas) != 1 || r.Others != 1 {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
}

func TestErrorsOmitPassword(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 1)
	c := sentinel.New(sentinel.Config{Password: "not-the-right-one"})
	defer c.Close()
	_, err := c.Master(t.Context(), cluster.Sentinels())
	if !errors.Is(err, wire.ErrUnavailable) || strings.Contains(err.Error(), "not-the-right-one") {
		t.Errorf("got %v", err)
	}
}
