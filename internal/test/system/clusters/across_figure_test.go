package clusters

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// TestPowerOffFigure measures the pause and the acknowledged frames lost when the master's server
// loses power, in a cluster across nodes and with Sentinel configured by hand.
func TestPowerOffFigure(t *testing.T) {
	trials, _ := strconv.Atoi(os.Getenv("FRAMEDB_TEST_POWER_OFFS"))
	if trials < 1 {
		t.Skip("a measurement: set FRAMEDB_TEST_POWER_OFFS to the number of trials")
	}
	t.Run("FrameDB", func(t *testing.T) {
		t.Parallel()
		s, f := newSite(t, 3, ""), newFigure(t)
		for trial := range trials {
			c, master := s.ready(1)
			via := master%3 + 1
			f.trial(func(replicas int) *program {
				source := fmt.Sprintf("t%d-%d", trial, replicas)
				s.mapSource(wire.SourceID(source), "{}")
				return runGo(s.Lab, via, "read", s.servers[via].SocketAddr(), source, replicas)
			}, func() {
				write, take := s.runTrafficDuring(via, func() { s.powerOff(master) })
				f.add("ingestion with 1 replica", write, 0)
				f.add("its consumer", take, 0)
			})
			t.Logf("server %d was the master, and %s the owner; %s", master, c.Status.Owner, sentinelTroubles(filepath.Join(s.servers[via].ClusterDir("wide"), "*", "sentinel.log")))
			s.powerOn(master)
		}
	})
	t.Run("Sentinel", func(t *testing.T) {
		t.Parallel()
		s, f := newSentinelSite(t), newFigure(t)
		for trial := range trials {
			master := s.ready()
			via := master%3 + 1
			f.trial(func(replicas int) *program {
				return runGo(s.Lab, via, "sentinel", "", fmt.Sprintf("t%d-%d", trial, replicas), replicas)
			}, func() { s.powerOff(master) })
			t.Logf("server %d was the master; %s", master, sentinelTroubles(filepath.Join(s.dirs[via], "sentinel.log")))
			s.powerOn(master)
		}
	})
}

// sentinelTroubles counts the events in a Sentinel's log that explain a long pause.
func sentinelTroubles(pattern string) string {
	var log []byte
	paths, _ := filepath.Glob(pattern)
	for _, path := range paths {
		log, _ = os.ReadFile(path)
	}
	return fmt.Sprintf("a Sentinel has logged %d stalls (TILT) and %d aborted failovers so far",
		strings.Count(string(log), "+tilt"), strings.Count(string(log), "-failover-abort"))
}

// figure collects the results by writer, and logs them when the test ends.
type figure struct {
	t      *testing.T
	pauses map[string][]time.Duration
	lost   map[string]int
}

func newFigure(t *testing.T) *figure {
	f := &figure{t, map[string][]time.Duration{}, map[string]int{}}
	t.Cleanup(func() {
		for _, name := range slices.Sorted(maps.Keys(f.pauses)) {
			all := slices.Sorted(slices.Values(f.pauses[name]))
			n := len(all)
			t.Logf("%s, %d trials: pause %v / %v / %v, %d frames lost", name, n, all[0], (all[(n-1)/2]+all[n/2])/2, all[n-1], f.lost[name])
		}
	})
	return f
}

func (f *figure) add(name string, pause time.Duration, lost int) {
	f.t.Logf("%s: pause %v, %d frames lost", name, pause, lost)
	f.pauses[name] = append(f.pauses[name], pause)
	f.lost[name] += lost
}

// trial runs a writer that waits for no replica and one that waits for one, through a fault.
func (f *figure) trial(start func(replicas int) *program, fault func()) {
	writers := []*program{start(0), start(1)}
	for _, w := range writers {
		w.awaitWrites("before the fault")
	}
	fault()
	for replicas, w := range writers {
		w.awaitWrites("after the fault")
		w.input.Close()
		<-w.ended
		pause, _ := w.pauses()
		f.add(fmt.Sprint("direct writes, replicas: ", replicas), pause, len(w.missing()))
		if replicas > 0 && len(w.missing()) > 0 {
			f.t.Errorf("frames that a replica had are lost: %v", w.missing())
		}
	}
}

// writeAndRead writes frames, and at the end of its input reads and releases them.
func writeAndRead(ctx context.Context, source string, replicas int) error {
	db, err := client.Open(ctx, client.Config{})
	if err != nil {
		return err
	}
	for n := putFrames(ctx, db, source, replicas); n > 0; n-- {
		key := wire.NewFrameKey(wire.SourceID(source), 0, 0, n)
		batch, err := db.GetFramesFrom(ctx, wire.SourceID(source), []string{key.Data("8x8")})
		if err != nil {
			return err
		}
		if f := batch.Frames[0]; !f.Missing {
			reportRead(n, f.Data)
		}
		batch.Release()
		if _, err := db.DecrBatchKeys(ctx, wire.SourceID(source), []wire.Decrement{{Key: key.Count(), By: 1, Sizes: []string{"8x8"}}}); err != nil {
			return err
		}
	}
	return nil
}

// writeAndReadWithSentinel is like writeAndRead, with go-redis. With its default timeouts and
// retries, go-redis never leaves a Sentinel whose server has lost power.
func writeAndReadWithSentinel(ctx context.Context, source string, replicas int) error {
	rdb := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: wire.MasterName, SentinelAddrs: []string{sentinelAt(1), sentinelAt(2), sentinelAt(3)},
		Dialer: (&net.Dialer{Timeout: 500 * time.Millisecond}).DialContext, DialerRetries: 1, MaxRetries: -1, ReadTimeout: 1200 * time.Millisecond,
	})
	last := writeFrames(func(n uint64) error {
		pipe, confirmed := rdb.Pipeline(), redis.NewIntCmd(ctx, "WAIT", replicas, 1000)
		if pipe.Set(ctx, fmt.Sprint(source, "/", n), pictureOf(n), 0); replicas > 0 {
			pipe.Process(ctx, confirmed)
		}
		if _, err := pipe.Exec(ctx); err != nil || int(confirmed.Val()) >= replicas {
			return err
		}
		return errors.New("no replica has confirmed the frame")
	})
	for n := last; n > 0; n-- {
		if data, err := rdb.GetDel(ctx, fmt.Sprint(source, "/", n)).Bytes(); err == nil {
			reportRead(n, data)
		} else if !errors.Is(err, redis.Nil) {
			return err
		}
	}
	return nil
}

func sentinelAt(i int) string { return agenttest.LabAddr(i) + ":26379" }

// sentinelSite is a lab with a Redis and a Sentinel on each of three servers. They have the
// timers of a cluster across nodes, and otherwise their defaults.
type sentinelSite struct {
	*agenttest.Lab
	dirs    [4]string // from 1
	running [4][]*exec.Cmd
}

func newSentinelSite(t *testing.T) *sentinelSite {
	s := &sentinelSite{Lab: agenttest.NewLab(t, 3)}
	spec := wire.ClusterSpec{AcrossNodes: true}
	spec.ApplyDefaults()
	for i := 1; i <= 3; i++ {
		s.dirs[i] = t.TempDir()
		common := fmt.Sprintf("bind %s\nprotected-mode no\n", agenttest.LabAddr(i))
		server := common + "logfile redis.log\nsave \"\"\n"
		if i > 1 {
			server += "replicaof " + agenttest.LabAddr(1) + " 6379"
		}
		agenttest.WriteLine(t, filepath.Join(s.dirs[i], "redis-server.conf"), server)
		agenttest.WriteLine(t, filepath.Join(s.dirs[i], "redis-sentinel.conf"), common+fmt.Sprintf(
			"logfile sentinel.log\nsentinel monitor %s %s 6379 2\nsentinel down-after-milliseconds %[1]s %[3]d\nsentinel failover-timeout %[1]s %[4]d",
			wire.MasterName, agenttest.LabAddr(1), spec.DownAfter, spec.FailoverTimeout))
		s.powerOn(i)
		t.Cleanup(func() { s.powerOff(i) })
	}
	return s
}

func (s *sentinelSite) powerOn(i int) {
	s.Cut(i, false)
	for _, name := range []string{"redis-server", "redis-sentinel"} {
		cmd := exec.Command("ip", "netns", "exec", s.Namespace(i), name, filepath.Join(s.dirs[i], name+".conf"))
		cmd.Dir = s.dirs[i]
		if err := cmd.Start(); err != nil {
			s.T.Fatal(err)
		}
		s.running[i] = append(s.running[i], cmd)
	}
}

func (s *sentinelSite) powerOff(i int) {
	s.Cut(i, true)
	for _, cmd := range s.running[i] {
		cmd.Process.Kill()
		cmd.Wait()
	}
	s.running[i] = nil
}

// ready waits until each Sentinel sees the same master, two replicas in sync and the other two
// Sentinels. It returns the master's server.
func (s *sentinelSite) ready() (master int) {
	s.T.Helper()
	testkit.Eventually(s.T, func() (err error) {
		master = 0
		for i := 1; i <= 3 && err == nil; i++ {
			rdb := s.Redis(i, sentinelAt(i), "")
			ask := func(desc string) string {
				return rdb.Do(s.T.Context(), "SENTINEL", desc, wire.MasterName).String()
			}
			leader, replicas, others := ask("MASTER"), ask("REPLICAS"), ask("SENTINELS")
			rdb.Close()
			for j := 1; j <= 3 && master == 0; j++ {
				if strings.Contains(leader, " ip "+agenttest.LabAddr(j)+" ") {
					master = j
				}
			}
			err = agenttest.ContainsAll(leader, " ip "+agenttest.LabAddr(master)+" ", "flags master ")
			if strings.Count(replicas, "flags slave ") != 2 || strings.Count(replicas, "master-link-status ok") != 2 || strings.Count(others, "flags sentinel ") != 2 {
				err = fmt.Errorf("the Sentinel of server %d sees %s and %s", i, replicas, others)
			}
		}
		return err
	})
	return master
}
