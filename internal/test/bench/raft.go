package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

// startDeployment starts three agents with one cluster, and returns them with their
// API addresses.
func (b *bench) startDeployment() (agents []*agent, addrs []string) {
	agents, addrs = b.newDeployment()
	b.start(agents...)
	b.createCluster(agents[0], 1)
	return agents, addrs
}

// newDeployment prepares three agents without starting them.
func (b *bench) newDeployment() (agents []*agent, addrs []string) {
	secret := rand.Text()
	for i := range 3 {
		a, host, name := b.newAgent(), fmt.Sprint("127.0.0.", i+1), fmt.Sprint("node-", i+1)
		agents, addrs = append(agents, a), append(addrs, host+":15000")
		a.writeSecret(secret)
		a.args = append(a.args, "--advertise", host, "--listen", addrs[i], "--node-name", name, "--node-tag", name, "--join", "127.0.0.1:15002", "--expect", "3")
		a.env = append(a.env, "FRAMEDB_RAFT_BIND="+host+":15001", "FRAMEDB_GOSSIP_BIND="+host+":15002")
	}
	return agents, addrs
}

// measureConsensus creates mappings with 256 bytes of metadata through all agents.
func measureConsensus(b *bench) {
	_, addrs := b.startDeployment()
	conns := b.dialAll(64, "tcp", addrs...)
	metadata := fmt.Sprintf(`%-254s"}`, `{"sizes":["1920x1080","608x608","416x416"],"ref_count":2,"note":"`)
	body := fmt.Sprintf(`{"node_tag":%q,"cluster":%q,"metadata":%s}`, benchTag, benchCluster, metadata)
	var last atomic.Int64
	write := b.parallel(len(conns), 1, func(w int) error {
		// Like the Go client, the caller declares that it tracks the index of its changes.
		return conns[w].do(postRequest(fmt.Sprintf("/v1/sources/w%d-%d/mappings", w, last.Add(1)), wire.HeaderMinIndex+": 0\r\n", body))
	})
	b.report("writes with fsync, 3 agents, 64 clients", medianRate(write, min(b.rounds, 5), 3*time.Second), "writes/s", goal{lower: 5000})
}

// measureFailover repeatedly kills the leader while a client writes.
func measureFailover(b *bench) {
	agents, _ := b.startDeployment()
	var pauses []float64
	for kill := range b.kills {
		var leader int
		agents[0].await(b.ctx, func(ctx context.Context) error {
			for leader = range agents {
				if st, err := agents[leader].api.Raft(ctx); err == nil && st.Leader == st.Node && st.Node == wire.NodeName(fmt.Sprint("node-", leader+1)) {
					return nil
				}
			}
			return errors.New("no agent is the leader")
		})
		survivors := slices.Delete(slices.Clone(agents), leader, leader+1)
		pauses = append(pauses, b.pauseAfterKill(agents[leader], survivors, kill).Seconds())
		check(agents[leader].stop())
		b.start(agents[leader])
	}
	b.report("pause of writes when the leader dies, longest", slices.Max(pauses), "s", goal{upper: 3})
	b.report("pause of writes when the leader dies, median", median(pauses), "s", goal{upper: 2})
}

// pauseAfterKill kills the leader and returns the longest time that a write then took.
func (b *bench) pauseAfterKill(leader *agent, survivors []*agent, kill int) (longest time.Duration) {
	api := must(client.New(configFor(survivors...)))
	defer api.Close()
	n := 0
	write := func() time.Duration {
		n++
		start := time.Now()
		b.mapSource(api, wire.SourceID(fmt.Sprintf("k%d-%d", kill, n)), nil)
		return time.Since(start)
	}
	for range 50 {
		write()
	}
	check(leader.Kill())
	for killed := time.Now(); time.Since(killed) < longest+2*time.Second; {
		longest = max(longest, write())
	}
	return longest
}
