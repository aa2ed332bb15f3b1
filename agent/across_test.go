package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/soaktest"
)

// site is a lab with the cluster "wide" across the first three servers, and the source "cam".
type site struct {
	*lab
	servers []*proc          // from 1
	apis    []*client.Client // each reaches one server's socket
	next    uint64           // the number of the next frame
}

func newSite(t *testing.T, size int, spec wire.ClusterSpec) *site {
	s := &site{lab: newLab(t, size), apis: make([]*client.Client, size+1)}
	s.servers = s.agents()
	for i := 1; i <= size; i++ {
		api, err := client.New(client.Config{Addrs: []string{s.servers[i].socket()}, AddrsOnly: true, RetryFor: 2 * time.Minute})
		s.must(err)
		t.Cleanup(func() { api.Close() })
		s.apis[i] = api
	}
	for i := 1; i <= 3; i++ {
		s.label(i)
	}
	spec.NodeTag, spec.Replicas, spec.Quorum, spec.AcrossNodes = "site", 3, 2, true
	eventually(t, func() error { // until the agent has heard of the others
		_, err := s.apis[1].CreateCluster(t.Context(), wire.CreateCluster{Name: "wide", ClusterSpec: spec}, 0)
		return err
	})
	s.ready(1)
	_, err := s.apis[1].CreateMapping(t.Context(), "cam", wire.CreateMapping{NodeTag: "site", Metadata: []byte(`{"groups":true}`)})
	s.must(err)
	return s
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func serverName(i int) wire.NodeName { return wire.NodeName(fmt.Sprint("node-", i)) }

func (s *site) label(i int) {
	_, err := s.apis[i].LabelNode(s.t.Context(), serverName(i), "site")
	s.must(err)
}

// ready waits until the owner has found the cluster ready, and returns the master's server.
func (s *site) ready(via int) (c wire.Cluster, master int) {
	s.t.Helper()
	eventually(s.t, func() (err error) {
		if status, answer := s.servers[via].call("POST", "/v1/clusters/wide/sync", ""); status != 200 {
			return fmt.Errorf("sync: %v", answer)
		}
		if c, err = s.apis[via].Cluster(s.t.Context(), "wide"); err == nil && c.Status.Phase != wire.PhaseReady {
			err = fmt.Errorf("%+v", c.Status)
		}
		return err
	})
	_, ordinal, _ := c.Status.Master.SplitMember()
	fmt.Sscanf(string(c.Placement[ordinal]), "node-%d", &master)
	return c, master
}

// powerOff cuts the link first, so that no other server gets a reset.
func (s *site) powerOff(i int) {
	s.cut(i, true)
	s.servers[i].kill()
	for _, pid := range s.servers[i].redisPIDs() {
		syscall.Kill(pid, syscall.SIGKILL)
	}
}

func (s *site) powerOn(i int) {
	s.cut(i, false)
	s.start(s.servers[i], i)
	s.servers[i].awaitReady()
}

func pictureOf(n uint64) []byte { return bytes.Repeat(fmt.Appendf(nil, "%08d", n), 8<<10) }

// traffic is a writer that waits for one replica, and a consumer, on one server.
type traffic struct {
	mu                    sync.Mutex
	written               int
	pending               map[uint64]int // acknowledgements less deliveries
	wrote, took           time.Time
	writePause, takePause time.Duration
}

func longest(pause *time.Duration, last *time.Time) {
	*pause, *last = max(*pause, time.Since(*last)), time.Now()
}

// through runs traffic on a server while fault happens. Every acknowledged frame must be
// delivered with its bytes. It returns the longest pauses of the writer and the consumer.
func (s *site) through(via int, fault func()) (write, take time.Duration) {
	s.t.Helper()
	ctx, cancel := context.WithCancel(s.t.Context())
	consumer, err := s.apis[via].Consume(ctx, client.Consume{Sources: []string{"cam"}, Group: "check", KeepLast: 10_000})
	s.must(err)
	tr := &traffic{pending: map[uint64]int{}, wrote: time.Now(), took: time.Now()}
	var running sync.WaitGroup
	writing, stopWriting := context.WithCancel(ctx)
	defer func() { stopWriting(); cancel(); running.Wait(); consumer.Close() }()
	running.Go(func() { s.write(writing, via, tr) })
	running.Go(func() { s.take(ctx, consumer, tr) })
	await := func(what string, done func() bool) {
		s.t.Helper()
		eventually(s.t, func() error {
			tr.mu.Lock()
			defer tr.mu.Unlock()
			if !done() {
				return fmt.Errorf("%s: %d frames are written; not delivered (1) or not acknowledged (-1): %v", what, tr.written, tr.pending)
			}
			return nil
		})
	}
	await("before the fault", func() bool { return tr.written >= 20 })
	fault()
	tr.mu.Lock()
	before := tr.written
	tr.mu.Unlock()
	await("after the fault", func() bool { return tr.written >= before+20 })
	stopWriting()
	await("at the end", func() bool {
		for _, n := range tr.pending {
			if n > 0 {
				return false
			}
		}
		write, take = tr.writePause, tr.takePause
		return true
	})
	return write, take
}

func (s *site) write(ctx context.Context, via int, tr *traffic) {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for ; ctx.Err() == nil; <-tick.C {
		s.next++
		frame := ingest.Frame{Key: wire.NewFrameKey("cam", 0, 0, s.next), ID: wire.RequestID(fmt.Sprint("frame-", s.next)), Sizes: []ingest.Size{{Name: "8x8", Data: pictureOf(s.next)}}}
		results, err := s.apis[via].Ingest(ctx, "cam", []ingest.Frame{frame}, client.IngestOptions{Level: ingest.Level{Promise: ingest.Replicated, Replicas: 1}})
		if err == nil && results[0].Error == nil {
			tr.mu.Lock()
			tr.pending[s.next]++
			if results[0].Level.Promise == ingest.Replicated { // otherwise it is in the spool
				tr.written++
				longest(&tr.writePause, &tr.wrote)
			}
			tr.mu.Unlock()
		}
	}
}

func (s *site) take(ctx context.Context, consumer *client.Consumer, tr *traffic) {
	for {
		frames, err := consumer.Take(ctx, 1)
		if err != nil {
			if ctx.Err() == nil {
				s.t.Errorf("consume: %v", err)
			}
			return
		}
		key, _, _ := wire.ParseDataKey(frames[0].Key)
		if !bytes.Equal(frames[0].Data, pictureOf(key.Number)) {
			s.t.Errorf("frame %d has wrong bytes", key.Number)
		}
		tr.mu.Lock()
		if tr.pending[key.Number]--; tr.pending[key.Number] == 0 {
			delete(tr.pending, key.Number)
		}
		longest(&tr.takePause, &tr.took)
		tr.mu.Unlock()
	}
}

// survives injects a fault into a server while traffic runs on another, and then repairs it.
func (s *site) survives(victim int, what string, begin, end func(int)) {
	s.t.Helper()
	via := victim%3 + 1
	write, take := s.through(via, func() { begin(victim) })
	s.t.Logf("%s of server %d: writes paused for %v, deliveries for %v", what, victim, write.Round(time.Millisecond), take.Round(time.Millisecond))
	s.through(via, func() { end(victim); s.ready(via) })
}

// lent reports whether a server's agent has served frames from shared memory.
func (s *site) lent(i int) bool {
	res, err := s.servers[i].http().Get("http://agent/metrics")
	s.must(err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	s.must(err)
	_, value, found := strings.Cut(string(text), `framedb_shared_memory_reads_total{result="served"} `)
	return found && value[0] != '0'
}

func TestAcrossNodesSurvivesPowerOff(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3, wire.ClusterSpec{DownAfter: 2000})
	_, master := s.ready(1)
	s.survives(master, "power-off", s.powerOff, s.powerOn)
	if _, now := s.ready(1); now == master {
		t.Errorf("server %d has returned as the master", master)
	}
}

func TestAcrossNodesSurvivesCutLink(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3, wire.ClusterSpec{DownAfter: 2000})
	_, master := s.ready(1)
	s.survives(master, "a cut link", func(i int) { s.cut(i, true) }, func(i int) { s.cut(i, false) })
}

func TestAcrossNodesDrainMovesMember(t *testing.T) {
	t.Parallel()
	s := newSite(t, 4, wire.ClusterSpec{})
	_, drained := s.ready(1)
	s.label(4)
	s.through(4, func() {
		_, err := s.apis[4].DrainNode(t.Context(), serverName(drained), true)
		s.must(err)
		eventually(t, func() error {
			if c, _ := s.ready(4); slices.Contains(c.Placement, serverName(drained)) || len(s.servers[drained].redisPIDs()) > 0 || !s.lent(4) {
				return fmt.Errorf("the members are on %v, or no frame was shared", c.Placement)
			}
			return nil
		})
	})
	_, master := s.ready(4)
	eventually(t, func() (err error) {
		for i := 1; i <= 4; i++ {
			links, _ := filepath.Glob(filepath.Join(s.servers[i].dir, "*", "site.sock"))
			top, _ := filepath.Glob(filepath.Join(s.servers[i].dir, "site.sock"))
			if has := len(links)+len(top) > 0; has != (i == master) {
				err = errors.Join(err, fmt.Errorf("the master is on server %d, and server %d has the tag's socket: %v", master, i, has))
			}
		}
		return err
	})
	s.servers[4].change("DELETE", "/v1/clusters/wide?wait=0s", "")
	eventually(t, func() error {
		for _, p := range s.servers[1:] {
			if _, err := os.Stat(filepath.Join(p.dir, processDir, "wide")); err == nil || len(p.redisPIDs()) > 0 {
				return fmt.Errorf("a member is left in %s", p.dir)
			}
		}
		return nil
	})
}

// TestAcrossNodesChaos injects random faults into random servers, with the default timers. A
// short run has one, in the owner's server. FRAMEDB_TEST_POWER_OFFS adds that many power-offs of
// the master's server, to measure the pauses.
func TestAcrossNodesChaos(t *testing.T) {
	t.Parallel()
	s, random := newSite(t, 3, wire.ClusterSpec{Backup: true}), soaktest.Random(t)
	c, _ := s.ready(1)
	var victim int
	fmt.Sscanf(string(c.Status.Owner), "node-%d", &victim)
	s.survives(victim, "power-off", s.powerOff, s.powerOn)
	powerOffs, _ := strconv.Atoi(os.Getenv("FRAMEDB_TEST_POWER_OFFS"))
	for range powerOffs {
		_, master := s.ready(1)
		s.survives(master, "the master's power-off", s.powerOff, s.powerOn)
	}
	for end := time.Now().Add(soaktest.Length(t)); time.Now().Before(end); {
		switch victim = 1 + random.IntN(3); random.IntN(3) {
		case 0:
			s.survives(victim, "power-off", s.powerOff, s.powerOn)
		case 1:
			s.survives(victim, "a cut link", func(i int) { s.cut(i, true) }, func(i int) { s.cut(i, false) })
		default:
			s.survives(victim, "a crash of the agent", func(i int) { s.servers[i].kill() }, s.powerOn)
		}
	}
}
