package main

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// fleetWarmUp is for connections and subscriptions, and fleetWindow for the measurement.
	fleetWarmUp = 3 * time.Second
	fleetWindow = 8 * time.Second
	// sharesSettle is the time that a group has to divide its sources.
	sharesSettle = 12 * time.Second
	slowAnswer   = 100 * time.Millisecond
)

// measureShares puts ten sources on each of five sixths of the nodes. One group reads them with
// a consumer on every node, and another with one beside each of those clusters.
func (f *fleet) measureShares() {
	withSources := f.nodes[:len(f.nodes)*5/6]
	sources := f.mapSources("camera", withSources, 10)

	for _, nodes := range [][]*fleetNode{f.nodes, withSources} {
		f.step(func() {
			shares, local := f.observeShares(sources, nodes)
			busy := len(slices.DeleteFunc(slices.Clone(shares), func(n float64) bool { return n == 0 }))
			even := float64(len(sources)) / float64(len(nodes))

			name := fmt.Sprintf("%d sources on %d clusters, %d consumers: ", len(sources), len(withSources), len(nodes))
			f.report(name+"those that get frames", float64(busy), "consumers", goal{lower: float64(len(nodes))})
			f.report(name+"smallest share", slices.Min(shares), "sources", goal{lower: math.Floor(even) - 1})
			f.report(name+"largest share", slices.Max(shares), "sources", goal{upper: math.Ceil(even) + 1})
			f.report(name+"read on their own node", percent(local, len(sources)), "%", goal{lower: math.Floor(percent(len(withSources), len(nodes)))})
		})
	}
}

// observeShares returns from how many sources the consumer on each node gets frames, and how
// many sources are read only on their own node.
func (f *fleet) observeShares(sources []fleetSource, nodes []*fleetNode) (shares []float64, local int) {
	group := f.createGroup(wire.CreateGroup{Name: wire.GroupName(fmt.Sprint("shares-", len(nodes))), Sources: []string{"camera-*"}})
	var consumers []*arrivals
	for _, n := range nodes {
		consumers = append(consumers, f.join(n, group))
	}

	f.write(sources, 1, sharesSettle)
	start := time.Now()
	f.write(sources, 1, 3*time.Second)

	shares = make([]float64, len(nodes))
	for _, s := range sources {
		var readers []*fleetNode
		for i, c := range consumers {
			if len(c.since(start, s.id)) > 0 {
				shares[i]++
				readers = append(readers, nodes[i])
			}
		}
		if slices.Equal(readers, []*fleetNode{s.node}) {
			local++
		}
	}
	return shares, local
}

// measureCalls counts the calls that one consumer of all clusters adds to those of the writers
// and the owners. The total rate is the same for any number of clusters.
func (f *fleet) measureCalls() {
	const totalFPS = 150
	sources := f.mapSources("calls", f.nodes, 1)
	group := f.createGroup(wire.CreateGroup{Name: "calls", Sources: []string{"calls-*"}})
	calls, fps := f.functionCalls(), totalFPS/len(sources)

	window := func() (start time.Time, made, written int) {
		f.write(sources, fps, fleetWarmUp)
		start, before := time.Now(), calls()
		written = sum(f.write(sources, fps, fleetWindow))
		return start, calls() - before, written
	}
	_, without, writtenWithout := window()
	consumer := f.join(f.nodes[0], group)
	start, with, written := window()

	added := float64(with) - float64(without*written)/float64(writtenWithout)
	got := consumer.count(start, sources)
	f.report(fmt.Sprintf("Redis calls for a frame, on %d clusters", len(sources)), added/float64(max(got, 1)), "calls", goal{upper: 2.5},
		fmt.Sprintf("%d of %d frames arrived; %d calls, and %d without the consumer", got, written, with, without))
}

// functionCalls returns a function that sums the calls of Lua functions on all clusters.
func (f *fleet) functionCalls() func() int {
	password := must(f.agent.api.Credentials(f.ctx))
	var servers []*redis.Client
	for _, n := range f.nodes {
		// Only the agent of a member's node tells its socket.
		members := must(n.api.Instances(f.ctx, client.InstanceQuery{Cluster: n.cluster}))
		if len(members) != 1 || members[0].Socket == "" {
			check(fmt.Errorf("%s has the members %+v, and not one with a socket", n.cluster, members))
		}

		server := redis.NewClient(&redis.Options{Network: "unix", Addr: members[0].Socket, Password: password})
		f.cleanup(server.Close)
		servers = append(servers, server)
	}

	return func() (total int) {
		for _, server := range servers {
			for line := range strings.Lines(must(server.Info(f.ctx, "commandstats").Result())) {
				if name, stats, _ := strings.Cut(line, ":"); strings.HasPrefix(name, "cmdstat_fcall") {
					var calls int
					must(fmt.Sscanf(stats, "calls=%d", &calls))
					total += calls
				}
			}
		}
		return total
	}
}

// measureSlowNode has one consumer read all clusters. It wants only the newest frame, so it
// misses frames while it waits. Few sources write, so that processor time is no limit.
func (f *fleet) measureSlowNode() {
	const fps = 20
	sources := f.mapSources("slow", f.nodes, 1)[:min(len(f.nodes), 5)]
	healthy, slow := sources[:len(sources)-1], sources[len(sources)-1]
	consumer := f.join(f.nodes[0], f.createGroup(wire.CreateGroup{Name: "slow", Sources: []string{"slow-*"}}))

	window := func() float64 {
		f.write(sources, fps, fleetWarmUp)
		start := time.Now()
		written := f.write(sources, fps, fleetWindow)
		f.sleep(5 * slowAnswer)
		return percent(consumer.count(start, healthy), sum(written[:len(healthy)]))
	}
	before := window()
	f.slowDown(slow.node)
	f.report("frames of healthy nodes while one answers in 0.1 s", window(), "%", goal{lower: 99}, fmt.Sprintf("%.1f %% without the slow node", before))
}

// slowDown lets a node's Redis run for only a millisecond after each slowAnswer, until the end of
// the step. Unlike a delay in the network, that needs neither root nor a kernel module.
func (f *fleet) slowDown(n *fleetNode) {
	pids := n.serverPIDs("redis")
	signal := func(sig syscall.Signal) {
		for _, pid := range pids {
			syscall.Kill(pid, sig)
		}
	}

	ctx, cancel := context.WithCancel(f.ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for retry.Sleep(ctx, time.Millisecond) {
			signal(syscall.SIGSTOP)
			retry.Sleep(ctx, slowAnswer)
			signal(syscall.SIGCONT)
		}
	})
	f.Cleanup(func() {
		cancel()
		running.Wait()
	})
}

// count returns how many frames of the sources have arrived that were captured after a time.
func (a *arrivals) count(t time.Time, sources []fleetSource) (n int) {
	for _, s := range sources {
		n += len(a.since(t, s.id))
	}
	return n
}

func percent(part, whole int) float64 { return 100 * float64(part) / float64(max(whole, 1)) }

func sum(values []int) (total int) {
	for _, v := range values {
		total += v
	}
	return total
}
