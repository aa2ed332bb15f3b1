package cluster

import (
	"context"
	"errors"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/memnet"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// memberlist does not wait for its own goroutines, the longest of which ends a
// probe interval after Close.
func TestMain(m *testing.M) {
	// The race detector crashes when two threads run overdue timers of one synctest bubble
	// at once, as memberlist's tickers do (go.dev/issue/78156). It still finds races on one.
	runtime.GOMAXPROCS(1)
	testkit.RunAndCheckLeaks(m)
}

func key(digit string) []byte { return []byte(strings.Repeat(digit, keySize)) }

func config(name wire.NodeName, join ...string) Config {
	return Config{Node: name, Label: "test", Key: key("1"), Bind: "127.0.0.1:0", Join: join, Meta: Meta{API: "127.0.0.1:5000", Raft: "127.0.0.1:7000", Version: string(name) + "-v1"}}
}

func open(t *testing.T, cfg Config) *Cluster {
	t.Helper()
	c, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Errorf("close %s: %v", cfg.Node, err)
		}
	})
	return c
}

// eventually waits for the members of c to be as wanted.
func eventually(t *testing.T, c *Cluster, limit time.Duration, desc string, ok func([]Member) bool) {
	t.Helper()
	timeout := time.After(limit)
	for {
		changed := c.Changed()
		members := c.Members()
		if ok(members) {
			return
		}
		select {
		case <-changed:
		case <-timeout:
			t.Fatalf("not within %v: %s; members are %+v", limit, desc, members)
		}
	}
}

func find(members []Member, name wire.NodeName) (Member, bool) {
	i := slices.IndexFunc(members, func(m Member) bool { return m.Name == name })
	if i < 0 {
		return Member{}, false
	}
	return members[i], true
}

func isAlive(name wire.NodeName) func([]Member) bool {
	return func(all []Member) bool { m, ok := find(all, name); return ok && m.Alive }
}

func isGone(name wire.NodeName) func([]Member) bool {
	return func(all []Member) bool { m, ok := find(all, name); return ok && !m.Alive }
}

// poll waits for a condition that has no notification.
func poll(t *testing.T, limit time.Duration, desc string, ok func() bool) {
	t.Helper()
	if err := testkit.Try(limit, testkit.Holds(ok)); err != nil {
		t.Fatalf("%s: %v", desc, err)
	}
}

func TestAgentsDiscoverEachOther(t *testing.T) {
	t.Parallel()
	a := open(t, config("a"))
	second := config("b", a.Addr())
	b := open(t, second)
	eventually(t, a, time.Minute, "a sees b", isAlive("b"))
	eventually(t, b, time.Minute, "b sees a", isAlive("a"))
	members := a.Members()
	if len(members) != 2 || members[0].Name != "a" || members[1].Name != "b" {
		t.Fatalf("members are %+v", members)
	}
	if m := members[1]; m.Meta != second.Meta || m.Addr != b.Addr() {
		t.Errorf("b is %+v, want %+v at %s", m, second.Meta, b.Addr())
	}
	if err := errors.Join(a.JoinError(), b.JoinError()); err != nil {
		t.Errorf("they met, and joining gave %v", err)
	}
}

func TestGossipRefusesPlaintext(t *testing.T) {
	t.Parallel()
	a := open(t, config("a"))

	conf := memberlist.DefaultLocalConfig()
	conf.Name, conf.Label, conf.BindAddr, conf.BindPort = "stranger", "test", "127.0.0.1", 0
	conf.Logger = lineLogger(slog.New(slog.DiscardHandler))
	stranger, err := memberlist.Create(conf)
	if err != nil {
		t.Fatal(err)
	}
	defer stranger.Shutdown()

	if _, err := stranger.Join([]string{a.Addr()}); err == nil || stranger.NumMembers() != 1 || len(a.Members()) != 1 {
		t.Errorf("got %v and the members %+v, want the stranger refused", err, a.Members())
	}
}

func TestFirstAgentStartsWithoutPeers(t *testing.T) {
	t.Parallel()
	l := proctest.Listen(t)
	unusedAddr := l.Addr().String()
	_ = l.Close()
	a := open(t, config("a", unusedAddr))
	poll(t, time.Minute, "a tells that nobody answered", func() bool { return a.JoinError() != nil })
	if err := a.JoinError(); !errors.Is(err, wire.ErrUnavailable) || !strings.Contains(err.Error(), unusedAddr) || strings.Contains(err.Error(), "\n") {
		t.Errorf("joining gave %q", err)
	}
	b := open(t, config("b", unusedAddr, a.Addr()))
	eventually(t, a, time.Minute, "a sees b", isAlive("b"))
	eventually(t, b, time.Minute, "b sees a", isAlive("a"))
	if err := errors.Join(a.JoinError(), b.JoinError()); err != nil {
		t.Errorf("they met, and joining gave %v", err)
	}
}

// The join target accepts the connection and never answers.
func TestOpenAndCloseDoNotWait(t *testing.T) {
	runInBubble(t, func(t *testing.T, network *memnet.Network) {
		silent := network.Transport("silent")
		start := time.Now()
		a := open(t, memConfig(network, "a", silent.Addr()))
		held := <-silent.StreamCh()
		defer held.Close()
		if err := a.Close(); err != nil {
			t.Error(err)
		}
		if elapsed := time.Since(start); elapsed > tcpTimeout/2 {
			t.Errorf("took %v", elapsed)
		}
	})
}

func TestLeaveIsDetectedImmediately(t *testing.T) {
	runInBubble(t, func(t *testing.T, network *memnet.Network) {
		a := open(t, memConfig(network, "a"))
		b := open(t, memConfig(network, "b", a.Addr()))
		eventually(t, a, time.Minute, "a sees b", isAlive("b"))
		if err := b.Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		// A crash takes more than 4 s to be seen.
		eventually(t, a, 3*time.Second, "b left", isGone("b"))
		if err := errors.Join(b.Close(), b.Leave(t.Context())); err != nil {
			t.Errorf("close, and leave again: %v", err)
		}
	})
}

func TestSingleAgentLeavesWithoutWaiting(t *testing.T) {
	runInBubble(t, func(t *testing.T, network *memnet.Network) {
		a := open(t, memConfig(network, "a"))
		ctx, cancel := context.WithTimeout(t.Context(), leaveTimeout/2)
		defer cancel()
		if err := errors.Join(a.Leave(ctx), a.Leave(ctx)); err != nil {
			t.Error(err)
		}
	})
}

// TestCrashIsDetectedAndNameRejoins is the restart of an agent that was
// killed: same name, another port.
func TestCrashIsDetectedAndNameRejoins(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a := open(t, config("a"))
	b := open(t, config("b", a.Addr()))
	eventually(t, a, time.Minute, "a sees b", isAlive("b"))
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	eventually(t, a, time.Minute, "the crash is seen", isGone("b"))
	again := config("b", a.Addr())
	again.Meta.Version = "b-v2"
	back := open(t, again)
	eventually(t, a, time.Minute, "b is back at its new address", func(all []Member) bool {
		m, _ := find(all, "b")
		return m.Alive && m.Addr == back.Addr() && m.Meta.Version == "b-v2"
	})
}

func TestOpenRejectsInvalidConfig(t *testing.T) {
	t.Parallel()
	taken := open(t, config("a"))
	cases := []struct {
		name   string
		mutate func(*Config)
		want   error
		field  string
	}{
		{"no label", func(c *Config) { c.Label = "" }, wire.ErrInvalidArgument, "label"},
		{"long label", func(c *Config) { c.Label = strings.Repeat("l", 256) }, wire.ErrInvalidArgument, "label"},
		{"no name", func(c *Config) { c.Node = "" }, wire.ErrInvalidArgument, "node"},
		{"no key", func(c *Config) { c.Key = nil }, wire.ErrInvalidArgument, "key"},
		{"join without port", func(c *Config) { c.Join = []string{"127.0.0.1"} }, wire.ErrInvalidArgument, "join"},
		{"join a file without name", func(c *Config) { c.Join = []string{"file:"} }, wire.ErrInvalidArgument, "join"},
		{"advertise all addresses", func(c *Config) { c.Advertise = "0.0.0.0:7946" }, wire.ErrInvalidArgument, "advertise"},
		{"no port", func(c *Config) { c.Bind = "127.0.0.1" }, wire.ErrInvalidArgument, "bind"},
		{"foreign address", func(c *Config) { c.Bind = "192.0.2.1:0" }, wire.ErrInvalidArgument, "bind"},
		{"port taken", func(c *Config) { c.Bind = taken.Addr() }, wire.ErrConflict, "bind"},
		{"large metadata", func(c *Config) { c.Meta.API = strings.Repeat("h", 600) }, wire.ErrTooLarge, "meta"},
	}
	for _, c := range cases {
		cfg := config("b")
		c.mutate(&cfg)
		b, err := Open(cfg)
		if err == nil {
			_ = b.Close()
		}
		if !errors.Is(err, c.want) || field(err) != c.field {
			t.Errorf("%s: got %v, want %v in field %q", c.name, err, c.want, c.field)
		}
	}
}

// field is the field that err names.
func field(err error) string {
	var e *wire.Error
	if errors.As(err, &e) {
		return e.Field
	}
	return ""
}

func TestLogLinesKeepTheirLevel(t *testing.T) {
	for line, want := range map[string]slog.Level{
		"[DEBUG] memberlist: Stream connection": slog.LevelDebug,
		"[INFO] memberlist: Suspect b":          slog.LevelDebug,
		"[WARN] memberlist: refuting":           slog.LevelWarn,
		"[ERR] memberlist: failed":              slog.LevelError,
		"no level":                              slog.LevelDebug,
	} {
		level, msg := splitLine(line)
		if level != want || strings.Contains(msg, "memberlist:") || strings.Contains(msg, "[") {
			t.Errorf("%q became %v %q", line, level, msg)
		}
	}
}

func TestMetricsAreRegisteredAndRemoved(t *testing.T) {
	registry := prometheus.NewRegistry()
	cfg := config("a")
	cfg.Registerer = registry
	for range 2 {
		c := open(t, cfg)
		families, err := registry.Gather()
		if err != nil || len(families) != 1 || families[0].GetMetric()[0].GetGauge().GetValue() != 1 {
			t.Errorf("metrics are %v, %v", families, err)
		}
		if _, err := Open(cfg); err == nil {
			t.Error("the same metrics twice")
		}
		if families, _ := registry.Gather(); len(families) != 1 {
			t.Error("the refused one took the other's metrics away")
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}
}
