package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	fleetTag = "site"
	// fleetTimeout bounds each wait.
	fleetTimeout = 2 * time.Minute
)

// fleet is a deployment on this machine, with one tag for all nodes and one cluster on each.
type fleet struct {
	videoBench // its agent is that of the first node
	nodes      []*fleetNode
}

type fleetNode struct {
	*agent
	name    wire.NodeName
	cluster wire.ClusterName
}

// measureFleet measures how work spreads over the nodes, and how it leaves one.
func measureFleet(b *bench) {
	f := b.startFleet()
	for _, part := range []struct {
		name    string
		measure func()
	}{
		{"shares", f.measureShares}, {"calls", f.measureCalls}, {"slow node", f.measureSlowNode}, {"drain", f.measureDrain}, {"death", f.measureDeath},
	} {
		if !b.skips(part.name) {
			fmt.Fprintln(os.Stderr, "bench: fleet:", part.name)
			f.step(part.measure)
		}
	}
}

// startFleet starts the agents and their clusters. The first node is the leader, and no
// measurement disturbs it.
func (b *bench) startFleet() *fleet {
	f := b.startFleetAgents()
	f.createClusters()
	return f
}

// startFleetAgents calls each of configure with each agent, before that starts.
func (b *bench) startFleetAgents(configure ...func(*agent)) *fleet {
	f := &fleet{videoBench: videoBench{bench: b}}

	var agents []*agent
	var seed string
	secret := rand.Text()
	for i := range b.agents {
		a, host, name := b.newAgent(), fmt.Sprint("127.0.2.", i+1), fmt.Sprintf("server-%02d", i+1)
		if i == 0 {
			seed = host + ":15002"
		}
		a.writeSecret(secret)
		a.args = append(a.args, "--advertise", host, "--listen", host+":15000", "--node-name", name, "--node-tag", fleetTag, "--join", seed, "--expect", "3")
		a.env = append(a.env, "FRAMEDB_RAFT_BIND="+host+":15001", "FRAMEDB_GOSSIP_BIND="+host+":15002", "FRAMEDB_REDIS_PORT=0")
		for _, change := range configure {
			change(a)
		}

		// On one machine, every agent is local. A client that left a busy one would never return.
		own := configFor(a)
		own.AddrsOnly = true
		a.api.Close()
		a.api = must(client.New(own))

		agents = append(agents, a)
		f.nodes = append(f.nodes, &fleetNode{agent: a, name: wire.NodeName(name)})
	}

	// Orderly stops, one after another and at last without a leader, would take minutes.
	// Deferred, this cleanup is registered after those of the agents, and so runs before them.
	defer b.cleanup(func() error {
		for _, n := range f.nodes {
			f.signal(n, syscall.SIGKILL)
		}
		return nil
	})
	b.start(agents[:3]...)
	b.start(agents[3:]...)

	f.awaitMembers()
	return f
}

// awaitMembers waits until the leader knows all nodes, and makes it the first node.
func (f *fleet) awaitMembers() {
	check(f.until(fleetTimeout, func() error {
		status := must(f.nodes[0].api.Status(f.ctx))
		if leader := slices.IndexFunc(f.nodes, func(n *fleetNode) bool { return n.name == status.Leader }); leader > 0 {
			f.nodes[0], f.nodes[leader] = f.nodes[leader], f.nodes[0]
		}
		if live := wire.UsableNodes(status.Members, fleetTag); live < len(f.nodes) || status.Leader != status.Node {
			return fmt.Errorf("%d of %d nodes are alive, and the leader is %q", live, len(f.nodes), status.Leader)
		}

		f.agent = f.nodes[0].agent
		return nil
	}))
}

func (f *fleet) createClusters() {
	f.framedb("cluster create cameras --node-tag %s --each-node", fleetTag)

	check(f.until(fleetTimeout, func() error {
		clusters := must(f.agent.api.Status(f.ctx)).Clusters
		for _, n := range f.nodes {
			i := slices.IndexFunc(clusters, func(c wire.Cluster) bool { return c.Status.Owner == n.name && c.Status.Phase == wire.PhaseReady })
			if i < 0 {
				return fmt.Errorf("%s has no cluster that is ready", n.name)
			}
			n.cluster = clusters[i].Name
		}
		return nil
	}))
}

// framedb runs a command of the measured binary.
func (f *fleet) framedb(format string, args ...any) {
	line := fmt.Sprintf(format, args...)
	if out, err := command(f.binary, strings.Fields(line), "FRAMEDB_ADDR=unix://"+f.agent.socket).CombinedOutput(); err != nil {
		check(fmt.Errorf("framedb %s: %w\n%s", line, err, out))
	}
}

// signal sends a signal to all processes of a node.
func (f *fleet) signal(n *fleetNode, sig syscall.Signal) {
	if n.server == nil {
		return
	}

	decoders := f.decoders(n.Pid)
	n.Signal(sig)
	for _, pid := range append(decoders, n.serverPIDs("")...) {
		syscall.Kill(pid, sig)
	}
}

// until polls done until it returns nil. After limit, it returns the last error.
func (f *fleet) until(limit time.Duration, done func() error) error {
	for start := time.Now(); ; f.sleep(100 * time.Millisecond) {
		if err := done(); err == nil || time.Since(start) > limit {
			return err
		}
	}
}

func (f *fleet) sleep(d time.Duration) {
	retry.Sleep(f.ctx, d)
	check(f.ctx.Err())
}

// fleetSource is a source with the node that has its frames.
type fleetSource struct {
	id   wire.SourceID
	node *fleetNode
}

// mapSources maps perNode sources, named PREFIX-N, to the cluster of each node.
func (f *fleet) mapSources(prefix string, nodes []*fleetNode, perNode int) []fleetSource {
	sources := make([]fleetSource, len(nodes)*perNode)
	for i := range sources {
		sources[i] = fleetSource{wire.SourceID(fmt.Sprint(prefix, "-", i)), nodes[i%len(nodes)]}
	}

	f.forEach(sources, func(_ int, s fleetSource) error {
		return errOf(s.node.api.CreateMapping(f.ctx, s.id, wire.CreateMapping{NodeTag: fleetTag, Cluster: s.node.cluster, Metadata: []byte(`{"groups":true}`)}))
	})
	return sources
}

// forEach calls do for all sources at once.
func (f *fleet) forEach(sources []fleetSource, do func(int, fleetSource) error) {
	errs := make([]error, len(sources))
	var calls sync.WaitGroup
	for i, s := range sources {
		calls.Go(func() { errs[i] = do(i, s) })
	}
	calls.Wait()

	check(f.ctx.Err())
	check(errors.Join(errs...))
}

// write gives each source frames of 1 KiB for a time, and returns how many each has got. It
// writes through the agent of the source's node, so that only the measured binary uses Redis.
func (f *fleet) write(sources []fleetSource, fps int, d time.Duration) (written []int) {
	written = make([]int, len(sources))
	sizes := []ingest.Size{{Name: "32x32", Data: newData(1 << 10)}}
	interval := time.Second / time.Duration(fps)

	f.forEach(sources, func(i int, s fleetSource) error {
		// The sources take turns, as cameras are not in step.
		retry.Sleep(f.ctx, interval*time.Duration(i)/time.Duration(len(sources)))
		tick := time.NewTicker(interval)
		defer tick.Stop()

		for start := time.Now(); time.Since(start) < d-interval/2; <-tick.C {
			if _, err := s.node.api.Ingest(f.ctx, s.id, []ingest.Frame{{Sizes: sizes}}, client.IngestOptions{}); err != nil {
				return err
			}
			written[i]++
		}
		return nil
	})
	return written
}

// createGroup creates a permanent group that lasts until the end of the step.
func (f *fleet) createGroup(g wire.CreateGroup) wire.CreateGroup {
	must(f.agent.api.CreateGroup(f.ctx, g))
	f.cleanup(func() error {
		f.agent.api.RemoveGroup(f.ctx, g.Name) // it only spares the next step some work
		return nil
	})
	return g
}

// arrivals records the frames that one consumer has got, by origin.
type arrivals struct {
	mu     sync.Mutex
	frames map[wire.SourceID][]arrival
}

type arrival struct {
	id           string
	captured, at time.Time
	dropped      int64
}

// since returns the frames of a source that were captured after a time.
func (a *arrivals) since(t time.Time, source wire.SourceID) []arrival {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(a.frames[source]), func(got arrival) bool { return got.captured.Before(t) })
}

// join runs a consumer on a node until the end of the step. That of a stage forwards each frame.
func (f *fleet) join(n *fleetNode, g wire.CreateGroup) *arrivals {
	ctx, cancel := context.WithCancel(f.ctx)
	var running sync.WaitGroup
	var failed error
	f.cleanup(func() error {
		cancel()
		running.Wait()
		return failed
	})

	consumer := must(n.api.Consume(ctx, client.Consume{Group: g.Name, Sources: g.Sources, KeepLast: g.KeepLast, Forward: g.Forward}))
	a := &arrivals{frames: map[wire.SourceID][]arrival{}}
	running.Go(func() {
		defer consumer.Close()
		if err := a.record(ctx, consumer, g.Forward); err != nil && ctx.Err() == nil {
			failed = fmt.Errorf("the consumer of %s on %s: %w", g.Name, n.name, err)
		}
	})
	return a
}

func (a *arrivals) record(ctx context.Context, consumer *client.Consumer, forward bool) error {
	for frame, err := range consumer.All() {
		if err != nil {
			return err
		}

		a.mu.Lock()
		a.frames[frame.Origin] = append(a.frames[frame.Origin], arrival{frame.ID, frame.Time, time.Now(), frame.Dropped})
		a.mu.Unlock()

		if forward {
			if err := frame.Forward(ctx, nil); err != nil {
				return err
			}
		}
	}
	return nil
}
