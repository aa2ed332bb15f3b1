package groups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// fault begins and ends with all agents and clusters running. Some take steps meanwhile.
type fault struct {
	name string
	run  func(*scenario)
}

var faults = []fault{
	{"AgentStops", func(s *scenario) { s.withoutAgents(pick(s, s.nodes...)) }},
	{"OwnerStops", func(s *scenario) { s.withoutAgents(s.nodes[0]) }},
	{"NoLeader", func(s *scenario) { s.withoutAgents(s.nodes[s.rand.IntN(2):][:2]...) }},
	{"Failover", (*scenario).failOver},
	{"MasterDies", (*scenario).killMaster},
	{"RedisIsEmptied", (*scenario).emptyRedis},
	{"ClusterIsRemoved", (*scenario).removeCluster},
	{"ReplicaStalls", (*scenario).stallReplica},
	{"MemoryIsFull", (*scenario).fillMemory},
	{"DuringRun", (*scenario).runWithFault},
	{"RunsFail", func(s *scenario) {
		s.repeatFailedRuns()
		s.resumeJob()
	}},
	{"SeveralRuns", func(s *scenario) {
		s.runWithBrokenWorker()
		s.runSeveral()
	}},
	{"AgentStalls", (*scenario).stallAgents},
	{"LocalSource", (*scenario).loseLocalFrames},
	{"NarrowTokens", (*scenario).spreadOverTokens},
	{"GroupExpires", (*scenario).expireGroup},
	{"ChainKeepsMoving", (*scenario).keepChainMoving},
}

func (s *scenario) withoutAgents(nodes ...*node) {
	for _, n := range nodes {
		s.stopAgent(n, s.oneIn(2))
	}
	s.check()
	s.run(15, plainWrites, oddWrites, plainConsumerSteps, consumerChanges, configChanges, chainSteps, chainChanges)
	s.startAgents()
}

// resumeTimeout is less than the ten seconds for which a consumer without an agent keeps its frames.
const resumeTimeout = 6 * time.Second

// stopAgent stops or kills an agent, and connects its consumers to others.
func (s *scenario) stopAgent(n *node, kill bool) {
	s.t.Helper()
	s.logf("%s stops; killed: %v", n.Name, kill)
	start := time.Now()
	if kill {
		n.Kill()
	} else {
		s.must(n.Stop())
	}
	s.doubtReports(n)
	s.evacuateChain(n, func() bool { return time.Since(start) > resumeTimeout })
	for _, c := range s.consumers() {
		if c.node != n {
			continue
		}
		s.changeAgent(c)
		if time.Since(start) > resumeTimeout { // on a busy machine, it may have expired or not
			s.leave(c, rejected)
		}
	}
}

// doubtReports records that a stopped agent may have retired subscriptions without storing its reports.
func (s *scenario) doubtReports(n *node) {
	hasLeft := func(src *source) bool {
		for name := range src.used {
			if clusterSpecs[name].NodeTag == n.tag && !slices.Contains(src.clusters(), name) {
				return true
			}
		}
		return false
	}

	for _, sub := range s.subscriptions() {
		sub.mayLackReport = sub.mayLackReport || hasLeft(sub.source)
	}
	if s.chain != nil && hasLeft(s.chain.origin) {
		s.chain.mayRestart = true
	}
}

func (s *scenario) startAgents() {
	s.t.Helper()
	s.logf("all agents run")
	s.startAll()
}

func (s *scenario) failOver() {
	s.logf("failover of %s", replicated)
	s.waitReady(replicated)
	_, err := s.api().FailoverCluster(s.t.Context(), replicated, "", testkit.PollTimeout)
	s.must(err)
	s.replicate()
}

// killRedis kills a cluster's master, and returns a function that waits for the next one.
func (s *scenario) killRedis(name wire.ClusterName) (wait func()) {
	pid := s.masterPID(name)
	s.logf("the master of %s dies", name)
	s.must(syscall.Kill(pid, syscall.SIGKILL))
	return func() {
		testkit.Until(s.t, "there is a new master", testkit.Holds(func() bool { return s.masterPID(name) != pid }))
		s.waitReady(name)
	}
}

func (s *scenario) killMaster() {
	s.replicate()
	s.killRedis(replicated)()
	s.replicate()
}

// destroyed records that a cluster has lost its data.
func (s *scenario) destroyed(name wire.ClusterName) {
	s.chain.doubt(name)
	for _, g := range s.groups {
		g.destroyed = true
	}
	for _, sub := range s.subscriptions() {
		if sub.used[name] {
			sub.destroy()
		}
	}
}

// emptyRedis lets a server reboot. Frames go to the spool of another agent meanwhile.
func (s *scenario) emptyRedis() {
	src, spooler := pick(s, s.sources...), pick(s, s.nodes[1:]...)
	for tag := range src.on {
		s.unmap(src, tag)
	}
	s.mapTo(src, single)
	s.catchUp()
	s.check()
	s.stopAgent(s.nodes[0], true)
	s.check()
	wait := s.killRedis(single)
	s.destroyed(single)
	s.ingest(src, spooler, ingest.Durable)
	spooled := len(src.frames) - 1
	s.startAgents()
	wait()
	s.waitSpool(spooler)
	s.check()
	for _, sub := range s.subscriptions() { // the spooled frames must be delivered, not merely counted
		if sub.source != src || sub.group.keepLast < keepAll || sub.skippable(spooled) {
			continue
		}
		s.startConsumers()
		s.drain()
		if !sub.delivery(spooled).acked {
			s.t.Fatalf("%v: frame %d was spooled, but not delivered", sub, spooled)
		}
	}
}

// removeCluster removes a cluster with the frames that wait in it, and creates it again.
func (s *scenario) removeCluster() {
	s.logf("remove the cluster %s", single)
	for _, src := range s.sources {
		if src.on[near] == single {
			s.forget(src, replicated)
		}
	}
	if s.chain != nil && s.chain.origin.on[near] == single {
		s.forgetChain(replicated)
	}
	_, err := s.api().RemoveMapping(s.t.Context(), anchor(single), near)
	s.must(err)
	_, err = s.api().RemoveCluster(s.t.Context(), single, testkit.PollTimeout)
	s.must(err)
	s.destroyed(single)
	for _, src := range s.sources {
		if src.on[near] == single {
			src.on[near], src.used[replicated] = replicated, true
			s.writeDirectly(src, src.clusters())
		}
	}
	if c := s.chain; c != nil && c.origin.on[near] == single {
		c.origin.on[near], c.origin.used[replicated] = replicated, true
	}
	s.createCluster(single)
	s.connect(single)
}

func (s *scenario) stallReplica() {
	masters := []int{s.masterPID(replicated), s.masterPID(single)}
	pid, _ := pickIf(s, s.nodes[0].RedisPIDs(), func(pid int) bool { return !slices.Contains(masters, pid) })
	s.logf("a replica stalls")
	s.must(syscall.Kill(pid, syscall.SIGSTOP))
	s.run(12, plainWrites, plainConsumerSteps, consumerChanges, chainSteps)
	s.must(syscall.Kill(pid, syscall.SIGCONT))
	s.replicate()
}

// fillMemory lets Redis refuse writes for a while. Consumers must go on, and drops must be counted.
func (s *scenario) fillMemory() {
	name := pick(s, single, remote)
	s.logf("%s is full", name)
	for _, sub := range s.subscriptions() {
		sub.mayDrop = sub.mayDrop || sub.used[name]
	}
	s.chain.doubt(name)
	var limit int
	s.onMaster(name, "lower maxmemory", func(ctx context.Context, rdb *redis.Client) (err error) {
		if limit, err = info(ctx, rdb, "maxmemory"); err != nil {
			return err
		}
		return rdb.ConfigSet(ctx, "maxmemory", "1").Err()
	})
	s.anyConsumer()
	s.run(10, plainConsumerSteps)
	if s.chain != nil {
		s.chain.withoutData = true // it would wait for the next group, whose turn comes later
		for _, l := range s.chain.links {
			s.takeInChain(l)
			s.finishInChain(l, forwarded)
		}
		s.chain.withoutData = false
	}
	s.onMaster(name, "restore maxmemory", func(ctx context.Context, rdb *redis.Client) error {
		return rdb.ConfigSet(ctx, "maxmemory", fmt.Sprint(limit)).Err()
	})
}

// anyConsumer starts a consumer if there is none.
func (s *scenario) anyConsumer() {
	for len(s.consumers()) == 0 {
		s.join()
	}
}

// expireGroup lets the ten minutes pass after which a group without consumers ends. Frames are
// written, and then the group's program returns.
func (s *scenario) expireGroup() {
	g, ok := pickIf(s, s.groups, func(g *group) bool { return !g.permanent })
	if !ok {
		g = s.newGroup()
		s.startConsumer(g, s.newPatterns())
	}
	for len(g.consumers) > 0 {
		s.leave(g.consumers[0], unused)
	}
	s.logf("%s expires", g.name)
	testkit.Until(s.t, string(g.name)+" has ended", func() error {
		for name := range s.clusters { // the end of a handover may start the group for another ten minutes
			s.onMaster(name, "advance the timer", func(ctx context.Context, rdb *redis.Client) error {
				return rdb.ZAddXX(ctx, "framedb:ends", redis.Z{Score: 1, Member: string(g.name)}).Err()
			})
		}
		list, err := s.api().Groups(s.t.Context(), "")
		if slices.ContainsFunc(list.Groups, func(it wire.Group) bool { return it.Name == g.name }) {
			return errors.New("it is listed")
		}
		return err
	})
	for _, sub := range g.subs {
		if len(sub.on) > 0 {
			s.writeDirectly(sub.source, sub.clusters())
		}
	}
	for _, sub := range g.subs {
		sub.destroy()
	}
	g.destroyed = true
	patterns := g.patterns
	g.patterns = nil
	s.startConsumer(g, patterns)
}
