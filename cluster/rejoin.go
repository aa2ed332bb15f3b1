package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// rejoinPause is the delay between announcements of a new address.
	rejoinPause = 500 * time.Millisecond
	// rejoinMinPause is the number of attempts at rejoinPause. Even the largest deployment
	// declares an agent dead within about two minutes. If the conflict lasts longer, another
	// live agent has the same name, and attempts slow down to rejoinMaxPause.
	rejoinMinPause = 300
	rejoinMaxPause = 30 * time.Second
	// rejoinFanout is how many members each attempt contacts. Gossip reaches the rest.
	rejoinFanout = 3
)

// addrCheck detects peers that know this agent under another address. After a crash and a
// restart elsewhere, peers keep the old address until they declare it dead. Without
// rejoin, they would then take half a minute or more to learn the new one.
type addrCheck struct {
	self    wire.NodeName
	members *members
	missed  chan struct{} // capacity 1; signals that a peer has another address for this agent
}

var _ memberlist.MergeDelegate = (*addrCheck)(nil)

// NotifyMerge receives a peer's member list from before the exchange. It is called
// concurrently, never blocks, and allows every merge.
func (c *addrCheck) NotifyMerge(peers []*memberlist.Node) error {
	own, ok := c.members.get(c.self)
	if !ok {
		return nil // this agent itself is only starting
	}
	for _, p := range peers {
		if p.Name == string(c.self) && addrOf(p) != own.Addr {
			select {
			case c.missed <- struct{}{}:
			default:
			}
		}
	}
	return nil
}

// rejoin announces this agent to a few live members whenever a peer has another address
// for it. It runs until ctx ends.
func (c *Cluster) rejoin(ctx context.Context) {
	tries, last := 0, time.Time{}
	for {
		select {
		case <-c.addrCheck.missed:
		case <-ctx.Done():
			return
		}
		if time.Since(last) > 2*rejoinMaxPause {
			tries = 0
		}
		pause := rejoinPause
		if tries++; tries > rejoinMinPause {
			pause = rejoinMaxPause
			c.log.Warn("another live agent has this node's name: give each agent a name of its own", "node", c.addrCheck.self)
		}
		if !retry.Sleep(ctx, pause) {
			return
		}
		last = time.Now()
		var wg sync.WaitGroup
		for _, addr := range c.members.randomAddrs(rejoinFanout, c.addrCheck.self, true) {
			wg.Go(func() {
				if err := c.exchange(addr); err != nil {
					c.log.Debug("cannot announce this agent's new address", "error", err)
				}
			})
		}
		wg.Wait()
	}
}
