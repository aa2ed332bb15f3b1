package clusters

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// site is a lab with the cluster "wide" across the first three servers, and the source "cam".
type site struct {
	*agenttest.Lab
	servers []*agenttest.Agent // from 1
	apis    []*client.Client   // each reaches one server's socket
	next    uint64             // the number of the next frame
}

// newSite creates the cluster with further flags. env gives an agent further settings.
func newSite(t *testing.T, size int, flags string, env ...func(*agenttest.Agent) []string) *site {
	s := &site{Lab: agenttest.NewLab(t, size), apis: make([]*client.Client, size+1)}
	d := s.Deployment()
	s.servers = append([]*agenttest.Agent{nil}, d.Agents...)
	for i := 1; i <= size; i++ {
		p := s.servers[i]
		for _, more := range env {
			p.Env = append(p.Env, more(p)...)
		}
		s.apis[i] = p.Client()
	}
	d.StartReady()
	for i := 1; i <= 3; i++ {
		s.label(i)
	}
	testkit.Eventually(t, func() error { // until the agent has heard of the others
		return s.servers[1].TryFramedb(t.Context(), "cluster create wide --node-tag site --across-nodes --wait 2m "+flags, 0)
	})
	s.ready(1)
	s.mapSource("cam", `{"groups":true}`)
	return s
}

func (s *site) mapSource(source wire.SourceID, metadata string) {
	s.T.Helper()
	_, err := s.apis[1].CreateMapping(s.T.Context(), source, wire.CreateMapping{NodeTag: "site", Cluster: "wide", Metadata: []byte(metadata)})
	s.must(err)
}

func (s *site) must(err error) {
	s.T.Helper()
	if err != nil {
		s.T.Fatal(err)
	}
}

func serverName(i int) wire.NodeName { return wire.NodeName(fmt.Sprint("node-", i)) }

func (s *site) label(i int) {
	_, err := s.apis[i].LabelNode(s.T.Context(), serverName(i), "site")
	s.must(err)
}

// ready waits until the owner has found the cluster ready, and returns the master's server.
func (s *site) ready(via int) (c wire.Cluster, master int) {
	s.T.Helper()
	testkit.Eventually(s.T, func() (err error) {
		if c, err = s.apis[via].SyncCluster(s.T.Context(), "wide"); err != nil || c.Status.Phase != wire.PhaseReady {
			return errors.Join(err, fmt.Errorf("%+v", c.Status))
		}
		_, ordinal, _ := c.Status.Master.SplitMember()
		master = serverOf(c.Placement[ordinal])
		// The status is as old as the owner's last report, and the owner may have been away.
		p := s.servers[master]
		rdb := redis.NewClient(&redis.Options{Network: "unix", Addr: p.RedisSocket(string(c.Status.Master)), Password: p.Password(), DialerRetries: 1})
		defer rdb.Close()
		return agenttest.ContainsAll(rdb.Info(s.T.Context(), "replication").String(), "role:master", "min_slaves_good_slaves:2")
	})
	return c, master
}

func serverOf(name wire.NodeName) (i int) {
	fmt.Sscanf(string(name), "node-%d", &i)
	return i
}

// powerOff cuts the link first, so that no other server gets a reset.
func (s *site) powerOff(i int) {
	s.Cut(i, true)
	s.servers[i].PowerOff()
}

func (s *site) powerOn(i int) {
	s.Cut(i, false)
	s.servers[i].StartReady()
}

func pictureOf(n uint64) []byte { return bytes.Repeat(fmt.Appendf(nil, "%08d", n), 8<<10) }

// runTrafficDuring runs a consumer, and a writer that waits for one replica, at a server's agent while
// fault happens. Every acknowledged frame must be delivered with its bytes. It returns the
// longest pauses of the writer and the consumer.
//
// The interrupted last write may leave a frame for the next consumer. So only while traffic runs
// can a test expect a status without problems.
func (s *site) runTrafficDuring(via int, fault func()) (write, take time.Duration) {
	s.T.Helper()
	ctx, cancel := context.WithCancel(s.T.Context())
	consumer, err := s.apis[via].Consume(ctx, client.Consume{Sources: []string{"cam"}, Group: "check", KeepLast: 10_000})
	s.must(err)
	tr := newTraffic(s.T)
	var running sync.WaitGroup
	writing, stopWriting := context.WithCancel(ctx)
	defer func() { stopWriting(); cancel(); running.Wait(); consumer.Close() }()
	running.Go(func() { s.write(writing, via, tr) })
	running.Go(func() { s.take(ctx, consumer, tr) })
	tr.awaitWrites("before the fault")
	fault()
	tr.awaitWrites("after the fault")
	stopWriting()
	tr.awaitDeliveries()
	return tr.pauses()
}

func (s *site) write(ctx context.Context, via int, tr *traffic) {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for ; ctx.Err() == nil; <-tick.C {
		s.next++
		frame := ingest.Frame{Key: wire.NewFrameKey("cam", 0, 0, s.next), ID: wire.RequestID(fmt.Sprint("frame-", s.next)), Sizes: []ingest.Size{{Name: "8x8", Data: pictureOf(s.next)}}}
		results, err := s.apis[via].Ingest(ctx, "cam", []ingest.Frame{frame}, client.IngestOptions{Level: ingest.Level{Promise: ingest.Replicated, Replicas: 1}})
		if err == nil && results[0].Error == nil {
			tr.wrote(s.next, results[0].Level.Promise == ingest.Replicated) // otherwise it is in the spool
		}
	}
}

func (s *site) take(ctx context.Context, consumer *client.Consumer, tr *traffic) {
	for {
		frames, err := consumer.Take(ctx, 1)
		if err != nil {
			if ctx.Err() == nil {
				s.T.Errorf("consume: %v", err)
			}
			return
		}
		key, _, _ := wire.ParseDataKey(frames[0].Key)
		if !bytes.Equal(frames[0].Data, pictureOf(key.Number)) {
			s.T.Errorf("frame %d has wrong bytes", key.Number)
		}
		tr.took(key.Number)
	}
}

// injectAndRepair injects a fault into a server while traffic runs on another, and then repairs it.
func (s *site) injectAndRepair(victim int, desc string, begin, end func(int)) {
	s.T.Helper()
	via := victim%3 + 1
	write, take := s.runTrafficDuring(via, func() { begin(victim) })
	s.T.Logf("%s of server %d: writes paused for %v, deliveries for %v", desc, victim, write.Round(time.Millisecond), take.Round(time.Millisecond))
	s.runTrafficDuring(via, func() { end(victim); s.ready(via) })
}

// usedSharedMemory reports whether a server's agent has served frames from shared memory.
func (s *site) usedSharedMemory(i int) bool {
	served, _ := s.servers[i].SharedReads()
	return served > 0
}

// stable waits until server i can write through the published stable address, and returns it.
func (s *site) stable(i int) (at wire.Endpoint) {
	s.T.Helper()
	testkit.Eventually(s.T, func() error {
		c, err := s.apis[i].Cluster(s.T.Context(), "wide")
		at = c.Status.StableAddress
		return errors.Join(err, s.command(i, at, "SET", "probe", "1"))
	})
	return at
}

// command sends a command from server i.
func (s *site) command(i int, to wire.Endpoint, args ...any) error {
	rdb := s.Redis(i, fmt.Sprintf("%s:%d", to.Host, to.Port), s.servers[i].Password())
	defer rdb.Close()
	ctx, cancel := context.WithTimeout(s.T.Context(), 2*time.Second)
	defer cancel()
	return rdb.Do(ctx, args...).Err()
}

// direct runs a Go and a Python program on a server while fault happens. Each writes a source
// straight to Redis and consumes it. Only the Go client can wait for a replica, so only its
// frames must all arrive.
func (s *site) direct(via int, fault func()) {
	s.T.Helper()
	s.next++
	goSource, pythonSource := fmt.Sprint("go-", s.next), fmt.Sprint("python-", s.next)
	s.mapSource(wire.SourceID(goSource), `{"groups":true}`)
	s.mapSource(wire.SourceID(pythonSource), `{"groups":true}`)
	python := agenttest.RepoPath(s.T, "client/python")
	programs := map[string]*program{
		"Go":     runGo(s.Lab, via, "consume", s.servers[via].SocketAddr(), goSource, 1),
		"Python": runProgram(s.Lab, via, []string{"PYTHONPATH=" + filepath.Join(python, "src"), client.EnvAddr + "=" + s.servers[via].SocketAddr()}, "python3", "-B", filepath.Join(python, "tests/traffic.py"), pythonSource),
	}
	for name, p := range programs {
		p.awaitTakes("in " + name + " before the fault")
	}
	fault()
	for name, p := range programs {
		p.awaitWrites("in " + name + " after the fault")
		p.awaitTakes("in " + name + " after the fault")
		write, take := p.pauses()
		s.T.Logf("direct writes in %s paused for %v, deliveries for %v", name, write, take)
	}
	programs["Python"].kill()
	programs["Go"].input.Close()
	programs["Go"].awaitDeliveries()
	programs["Go"].kill()
}

func TestAcrossNodesSurvivesPowerOff(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3, "--down-after 2s")
	_, master := s.ready(1)
	s.direct(master%3+1, func() { s.injectAndRepair(master, "power-off", s.powerOff, s.powerOn) })
	if _, now := s.ready(1); now == master {
		t.Errorf("server %d has returned as the master", master)
	}
}

func TestAcrossNodesSurvivesCutLink(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3, "--down-after 2s")
	_, master := s.ready(1)
	s.injectAndRepair(master, "a cut link", func(i int) { s.Cut(i, true) }, func(i int) { s.Cut(i, false) })
}

func TestAcrossNodesDrainMovesMember(t *testing.T) {
	t.Parallel()
	s := newSite(t, 4, "")
	_, drained := s.ready(1)
	s.label(4)
	s.runTrafficDuring(4, func() {
		_, err := s.apis[4].DrainNode(t.Context(), serverName(drained), true)
		s.must(err)
		testkit.Eventually(t, func() error {
			if c, _ := s.ready(4); slices.Contains(c.Placement, serverName(drained)) || len(s.servers[drained].PIDs("redis")) > 0 || !s.usedSharedMemory(4) {
				return fmt.Errorf("the members are on %v, or no frame was shared", c.Placement)
			}
			return nil
		})
	})
	_, master := s.ready(4)
	testkit.Eventually(t, func() (err error) {
		for i := 1; i <= 4; i++ {
			links, _ := filepath.Glob(filepath.Join(s.servers[i].Dir, "*", "site.sock"))
			top, _ := filepath.Glob(filepath.Join(s.servers[i].Dir, "site.sock"))
			if has := len(links)+len(top) > 0; has != (i == master) {
				err = errors.Join(err, fmt.Errorf("the master is on server %d, and server %d has the tag's socket: %v", master, i, has))
			}
		}
		return err
	})
	s.servers[4].Change("DELETE", "/v1/clusters/wide?wait=0s", "")
	testkit.Eventually(t, func() error {
		for _, p := range s.servers[1:] {
			if _, err := os.Stat(p.ClusterDir("wide")); err == nil || len(p.PIDs("redis")) > 0 {
				return fmt.Errorf("a member is left in %s", p.Dir)
			}
		}
		return nil
	})
}

// TestAcrossNodesChaos injects random faults into random servers, with the default timers. A
// short run has one, in the owner's server.
func TestAcrossNodesChaos(t *testing.T) {
	t.Parallel()
	s, random := newSite(t, 3, "--backup"), testkit.Random(t)
	c, _ := s.ready(1)
	victim := serverOf(c.Status.Owner)
	s.injectAndRepair(victim, "power-off", s.powerOff, s.powerOn)
	for end := time.Now().Add(testkit.SoakLength(t)); time.Now().Before(end); {
		switch victim = 1 + random.IntN(3); random.IntN(3) {
		case 0:
			s.injectAndRepair(victim, "power-off", s.powerOff, s.powerOn)
		case 1:
			s.injectAndRepair(victim, "a cut link", func(i int) { s.Cut(i, true) }, func(i int) { s.Cut(i, false) })
		default:
			s.injectAndRepair(victim, "a crash of the agent", func(i int) { s.servers[i].Kill() }, s.powerOn)
		}
	}
}
