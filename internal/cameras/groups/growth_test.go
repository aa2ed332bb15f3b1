package groups

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/keeper"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

// largeCluster is a cluster with 640 sources, which each of its groups reads with one consumer.
type largeCluster struct {
	*fixture
	owner           *keeper.Subscriber
	groups, sources int
}

func newLargeCluster(t testing.TB, groups int) *largeCluster {
	c := &largeCluster{fixture: newFixture(t), groups: groups}
	for ; c.sources < 640; c.sources++ {
		c.mapSource(wire.SourceID(fmt.Sprint("cam-", c.sources)), withGroups)
	}
	for i := range groups {
		consumer := c.join(wire.Consume{Sources: []string{"cam-*"}, Group: wire.GroupName(fmt.Sprint("g", i))})
		t.Cleanup(func() { consumer.Close(false) })
	}
	c.owner = keeper.NewSubscriber(c.cluster, c.state, c.cfg.Logger)
	c.must(c.owner.Apply(t.Context()))
	return c
}

// grow maps one more source, and waits until each group has assigned it.
func (c *largeCluster) grow() {
	source := wire.SourceID(fmt.Sprint("cam-", c.sources))
	c.sources++
	c.request(state.CreateMapping{Source: source, NodeTag: "t1", Metadata: []byte(withGroups)})
	c.must(c.owner.Apply(c.t.Context()))
	for i := range c.groups {
		testkit.Until(c.t, "the source has a consumer", func() error {
			return c.rdb.HGet(c.t.Context(), fmt.Sprint("framedb:group:g", i), "o"+string(source)).Err()
		})
	}
}

// The API, the owner and the consumer each ask for a new subscription once, and nobody reads
// a whole group. Consumers do that after they have connected, so the test waits for its end.
func TestMappingUpdatesOnlyItsSubscriptions(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	c := newLargeCluster(t, 5)
	reads := func() int { return int(c.calls("smembers") + c.calls("hgetall") + c.calls("llen")) }
	testkit.Until(t, "a mapping without other work", func() error {
		added, read := c.calls("sadd"), reads()
		c.grow()
		added, read = c.calls("sadd")-added, reads()-read
		if added != 3*c.groups || read > 3 { // the source's own history is measured
			return fmt.Errorf("%d subscriptions were sent, and %d keys were read", added, read)
		}
		return nil
	})
}

// BenchmarkMapSource reports the processor time for one more source among 640 with 50 groups.
// It includes the consumers' renewals in the meantime. Run it with -benchtime 20x.
func BenchmarkMapSource(b *testing.B) {
	c := newLargeCluster(b, 50)
	used := func() (agent, redis float64) {
		var usage syscall.Rusage
		c.must(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
		_, redis = c.usage()
		return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1e6, redis / 1e3
	}
	for range 5 {
		c.grow()
	}
	agent, redis := used()
	for b.Loop() {
		c.grow()
	}
	agentEnd, redisEnd := used()
	b.ReportMetric((agentEnd-agent)/float64(b.N), "agent-ms/source")
	b.ReportMetric((redisEnd-redis)/float64(b.N), "redis-ms/source")
}
