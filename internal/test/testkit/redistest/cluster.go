package redistest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// DownAfter is how long a member must be silent before Sentinels consider it down.
const DownAfter = 500 * time.Millisecond

// Cluster is one master with its replicas and a Sentinel for each.
type Cluster struct {
	Servers []*Server // Servers[0] is the first master
	Sentry  []*Server // Sentry[i] is the Sentinel of Servers[i]
	t       testing.TB
}

// StartCluster starts a cluster and passes args to each redis-server. It returns when the
// replicas are in sync and the Sentinels know them and each other. The quorum is a
// majority.
func StartCluster(t testing.TB, members int, args ...string) *Cluster {
	t.Helper()
	c := &Cluster{t: t}
	for i := range members {
		a := args
		if i > 0 {
			m := c.Servers[0]
			a = append(slices.Clone(args), "--replicaof", fmt.Sprintf("%s %d", m.Host, m.Port))
		}
		c.Servers = append(c.Servers, Start(t, a...))
	}
	c.WaitSynced()
	for range members {
		c.Sentry = append(c.Sentry, StartSentinel(t, c.Servers[0].Endpoint, members/2+1, Password))
	}
	for _, s := range c.Sentry {
		c.waitIntroduced(s)
	}
	if members > 1 {
		c.holdFailovers()
	}
	return c
}

// holdFailovers keeps a stall of the machine from causing a failover. DownAfter applies
// again once the test kills or pauses a process of the cluster.
func (c *Cluster) holdFailovers() {
	setDownAfter := func(d time.Duration) {
		for _, s := range c.Sentry {
			s.must("SENTINEL", "SET", "mymaster", "down-after-milliseconds", d.Milliseconds())
		}
	}
	setDownAfter(waitTimeout)
	release := sync.OnceFunc(func() { setDownAfter(DownAfter) })
	for _, s := range slices.Concat(c.Servers, c.Sentry) {
		s.beforeFault = release
	}
}

// StartSentinel starts a Sentinel that monitors master as "mymaster". With a wrong
// password for the members, it never learns of another master.
func StartSentinel(t testing.TB, master wire.Endpoint, quorum int, memberPassword string, lines ...string) *Server {
	t.Helper()
	dir := proctest.TempDir(t)
	conf := append([]string{
		"bind " + localhost,
		"dir " + dir,
		"requirepass " + Password,
		"sentinel sentinel-pass " + Password,
		fmt.Sprintf("sentinel monitor mymaster %s %d %d", master.Host, master.Port, quorum),
		"sentinel auth-pass mymaster " + memberPassword,
		fmt.Sprintf("sentinel down-after-milliseconds mymaster %d", DownAfter.Milliseconds()),
		"sentinel failover-timeout mymaster 3000",
	}, lines...)
	file := filepath.Join(dir, "sentinel.conf")
	if err := os.WriteFile(file, []byte(strings.Join(conf, "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := &Server{t: t}
	s.run(dir, "redis-sentinel", file)
	// Shorten Sentinel's INFO (10 s) and hello (2 s) periods. Keep the ping period: a replica
	// that is silent for five periods cannot be promoted.
	s.must("SENTINEL", "DEBUG", "INFO-PERIOD", "300", "PUBLISH-PERIOD", "200")
	return s
}

func (s *Server) must(args ...any) {
	s.t.Helper()
	if err := s.Client().Do(context.Background(), args...).Err(); err != nil {
		s.t.Fatalf("%v at %s: %v", args, s.Addr(), err)
	}
}

func (c *Cluster) waitIntroduced(s *Server) {
	c.t.Helper()
	rdb := s.Client()
	others := fmt.Sprint(len(c.Servers) - 1)
	testkit.Until(c.t, "the Sentinels know everyone", func() error {
		cmd := redis.NewMapStringStringCmd(context.Background(), "SENTINEL", "MASTER", "mymaster")
		if err := rdb.Process(context.Background(), cmd); err != nil {
			return err
		}
		m := cmd.Val()
		if m["num-slaves"] != others || m["num-other-sentinels"] != others || m["flags"] != "master" {
			return fmt.Errorf("it knows %s replicas and %s Sentinels, flags %s", m["num-slaves"], m["num-other-sentinels"], m["flags"])
		}
		return nil
	})
}

// WaitSynced returns when every running replica follows a master and is in sync.
func (c *Cluster) WaitSynced() {
	c.t.Helper()
	for _, s := range c.Servers {
		if !s.Running() {
			continue
		}
		rdb := s.Client()
		testkit.Until(c.t, "replicas in sync", func() error {
			role, err := rdb.Do(context.Background(), "ROLE").Slice()
			if err != nil {
				return err
			}
			if role[0] != "master" && role[3] != "connected" {
				return fmt.Errorf("%s is %v", s.Addr(), role)
			}
			return nil
		})
	}
}

// Sentinels are the endpoints of the Sentinels.
func (c *Cluster) Sentinels() []wire.Endpoint {
	var eps []wire.Endpoint
	for _, s := range c.Sentry {
		eps = append(eps, s.Endpoint)
	}
	return eps
}

// Members returns the servers as instances of the named cluster.
func (c *Cluster) Members(name wire.ClusterName) []wire.Instance {
	var members []wire.Instance
	for i, s := range c.Servers {
		members = append(members, wire.Instance{
			ID: name.Member(i), Kind: wire.KindMemory, Cluster: name, NodeTag: "node-1",
			Host: s.Host, Port: s.Port, SentinelPort: c.Sentry[i].Port, Socket: s.Socket,
			Role: wire.RoleUnknown, Health: wire.HealthHealthy,
		})
	}
	return members
}

// Master waits until exactly one server reports the master role, and returns it.
func (c *Cluster) Master() *Server {
	c.t.Helper()
	var master *Server
	testkit.Until(c.t, "one master", func() error {
		master = nil
		n := 0
		for _, s := range c.Servers {
			rdb := redis.NewClient(options(s.Addr()))
			role, err := rdb.Do(context.Background(), "ROLE").Slice()
			rdb.Close()
			if err == nil && role[0] == "master" {
				master = s
				n++
			}
		}
		if n != 1 {
			return fmt.Errorf("%d masters", n)
		}
		return nil
	})
	return master
}

// Failover makes the first Sentinel fail over and returns when another member
// is the only master.
func (c *Cluster) Failover() {
	c.t.Helper()
	former := c.Master()
	sentry := c.Sentry[0].Client()
	testkit.Until(c.t, "the failover", func() error {
		if c.Master() != former {
			return nil
		}
		// Sentinel refuses this during a failover, so it only restarts an aborted one.
		err := sentry.Do(context.Background(), "SENTINEL", "FAILOVER", "mymaster").Err()
		return fmt.Errorf("%s is still the master (%v)", former.Addr(), err)
	})
}
