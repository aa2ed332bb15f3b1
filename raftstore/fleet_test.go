package raftstore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// fastMembership is a Membership for tests.
func fastMembership() Membership {
	return Membership{
		Interval: 40 * time.Millisecond, FounderLost: 400 * time.Millisecond,
		Stable: 200 * time.Millisecond, StableFew: 50 * time.Millisecond,
		DeadAfter: 400 * time.Millisecond, ForgetAfter: time.Hour, HandOver: time.Second,
	}
}

// gossip is what the stores of one test know of each other.
type gossip struct {
	mu      sync.Mutex
	all     map[wire.NodeName]Peer
	changed chan struct{}
}

func newGossip() *gossip { return &gossip{all: map[wire.NodeName]Peer{}, changed: make(chan struct{})} }

func (g *gossip) Peers() []Peer {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Collect(maps.Values(g.all))
}

func (g *gossip) Changed() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.changed
}

func (g *gossip) set(p Peer) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.all[p.Name] = p
	close(g.changed)
	g.changed = make(chan struct{})
}

func (g *gossip) died(name wire.NodeName) {
	g.mu.Lock()
	p := g.all[name]
	g.mu.Unlock()
	p.Alive = false
	g.set(p)
}

// fleet is a set of stores with simulated gossip.
type fleet struct {
	t      *testing.T
	ctx    context.Context
	root   string
	gossip *gossip
	// change changes what each agent is opened with.
	change func(*Config)

	mu       sync.Mutex
	restarts map[wire.NodeName]int // data directories that the name has had
	stores   map[wire.NodeName]*Store
}

func newFleet(t *testing.T, expect int) *fleet {
	f := &fleet{
		t: t, ctx: testContext(t), root: t.TempDir(), gossip: newGossip(),
		change:   func(c *Config) { c.Expect = expect },
		restarts: map[wire.NodeName]int{}, stores: map[wire.NodeName]*Store{},
	}
	t.Cleanup(f.end)
	return f
}

// names are n1 to n<n>.
func names(n int) []wire.NodeName {
	var all []wire.NodeName
	for i := range n {
		all = append(all, wire.NodeName(fmt.Sprint("n", i+1)))
	}
	return all
}

func (f *fleet) config(name wire.NodeName) Config {
	f.mu.Lock()
	defer f.mu.Unlock()
	cfg := Config{
		Node: name, Dir: filepath.Join(f.root, fmt.Sprint(name, "-", f.restarts[name])), Bind: "127.0.0.1:0",
		Peers: f.gossip, Membership: fastMembership(),
	}
	cfg.hooks.hash = func(wire.NodeName) uint64 { return 0 } // the first names vote
	f.change(&cfg)
	return cfg
}

// start opens an agent, each time at another address, and has gossip see it.
func (f *fleet) start(name wire.NodeName) *Store {
	f.t.Helper()
	s, err := Open(f.config(name))
	if err != nil {
		f.t.Errorf("open %s: %v", name, err)
		return nil
	}
	f.mu.Lock()
	f.stores[name] = s
	f.mu.Unlock()
	f.gossip.set(Peer{Name: name, Addr: s.Addr(), Alive: true})
	return s
}

// startAll starts agents at the same instant.
func (f *fleet) startAll(all ...wire.NodeName) {
	f.t.Helper()
	var starting sync.WaitGroup
	for _, name := range all {
		starting.Go(func() { f.start(name) })
	}
	starting.Wait()
	if f.t.Failed() {
		f.t.FailNow()
	}
}

func (f *fleet) ready(all ...wire.NodeName) {
	f.t.Helper()
	for _, name := range all {
		if err := f.store(name).WaitReady(f.ctx); err != nil {
			f.t.Fatalf("%s: %v; %s", name, err, f.describe())
		}
	}
}

func (f *fleet) store(name wire.NodeName) *Store {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.stores[name]
}

// stop ends an agent as an operator does.
func (f *fleet) stop(name wire.NodeName) {
	f.t.Helper()
	f.mu.Lock()
	s := f.stores[name]
	delete(f.stores, name)
	f.mu.Unlock()
	f.gossip.died(name)
	closeStore(f.t, s)
}

// kill ends an agent without letting it hand over.
func (f *fleet) kill(name wire.NodeName) {
	f.t.Helper()
	f.store(name).handsOver.Store(false)
	f.stop(name)
}

// wipe gives the agent an empty directory for its next start.
func (f *fleet) wipe(name wire.NodeName) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.restarts[name]++
}

func (f *fleet) end() {
	f.mu.Lock()
	defer f.mu.Unlock()
	var closing sync.WaitGroup
	for _, s := range f.stores {
		closing.Go(func() { closeStore(f.t, s) })
	}
	closing.Wait()
}

func (f *fleet) running() []wire.NodeName {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Sorted(maps.Keys(f.stores))
}

// describe is how each agent sees Raft.
func (f *fleet) describe() string {
	all := ""
	for _, name := range f.running() {
		s := f.store(name)
		all += fmt.Sprintf("\n%s: %+v %+v, record %+v", name, s.Status(), s.configuration().Servers, s.membership.currentRecord())
	}
	return all
}

// waitFor waits until ok.
func (f *fleet) waitFor(desc string, ok func() bool) {
	f.t.Helper()
	if err := testkit.Try(testkit.PollTimeout, testkit.Holds(ok)); err != nil {
		f.t.Fatalf("%s: %v; %s", desc, err, f.describe())
	}
}

// expectNever fails if condition returns true within the given time.
func (f *fleet) expectNever(desc string, while time.Duration, condition func() bool) {
	f.t.Helper()
	end := time.After(while)
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		if condition() {
			f.t.Fatalf("%s; %s", desc, f.describe())
		}
		select {
		case <-tick.C:
		case <-end:
			return
		}
	}
}

// leader waits until all running agents agree on a leader.
func (f *fleet) leader() wire.NodeName {
	f.t.Helper()
	var leader wire.NodeName
	f.waitFor("all know one leader, who runs", func() bool {
		all := f.running()
		leader = f.store(all[0]).Status().Leader
		for _, name := range all {
			if f.store(name).Status().Leader != leader {
				return false
			}
		}
		return slices.Contains(all, leader) && f.store(leader).isLeader()
	})
	return leader
}

// makeLeader makes the agent the leader.
func (f *fleet) makeLeader(name wire.NodeName) {
	f.t.Helper()
	f.waitFor(fmt.Sprint(name, " leads"), func() bool { return f.store(name).TransferLeadership(f.ctx, name) == nil })
	f.leader()
}

// voters are those in the leader's configuration, by name.
func (f *fleet) voters() []wire.NodeName {
	f.t.Helper()
	return slices.Sorted(slices.Values(f.store(f.leader()).Status().Voters))
}

// waitForVoters waits until exactly these vote.
func (f *fleet) waitForVoters(want ...wire.NodeName) {
	f.t.Helper()
	f.waitFor(fmt.Sprint("voters are ", want), func() bool {
		for _, name := range f.running() {
			if s := f.store(name); s.isLeader() {
				return slices.Equal(slices.Sorted(slices.Values(s.Status().Voters)), want)
			}
		}
		return false
	})
}

// write creates clusters through an agent.
func (f *fleet) write(through wire.NodeName, clusters ...wire.ClusterName) {
	f.t.Helper()
	f.waitFor(fmt.Sprint(clusters, " is created through ", through), func() bool {
		_, err := f.store(through).Propose(f.ctx, wire.RequestID("create-"+clusters[0]), create(clusters...))
		if err != nil && !errors.Is(err, wire.ErrNoLeader) && !errors.Is(err, wire.ErrOutcomeUnknown) {
			f.t.Fatal(err)
		}
		return err == nil
	})
}

// check verifies that all running agents are in one cluster and have the acknowledged
// writes.
func (f *fleet) check(acknowledged ...wire.ClusterName) {
	f.t.Helper()
	ids := map[string]bool{}
	for _, name := range f.running() {
		s := f.store(name)
		f.waitFor(fmt.Sprint(name, " catches up"), func() bool { return s.CatchUp(f.ctx) == nil })
		for _, c := range acknowledged {
			if _, ok := s.View().Cluster(c); !ok {
				f.t.Errorf("%s has lost %s, which was acknowledged", name, c)
			}
		}
		ids[s.membership.currentRecord().deploymentID()] = true
	}
	if len(ids) != 1 || ids[""] {
		f.t.Errorf("there are these clusters: %v", ids)
	}
}

var _ Peers = (*gossip)(nil)
