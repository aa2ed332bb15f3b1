package cluster

import (
	"testing"
	"time"

	"github.com/framedb/framedb/internal/test/testkit/memnet"
)

// Both agents see the conflict. So does a third agent, which keeps the first as its
// member.
func TestDuplicateNameIsDetected(t *testing.T) {
	runInBubble(t, func(t *testing.T, network *memnet.Network) {
		first := open(t, memConfig(network, "a"))
		third := open(t, memConfig(network, "b", first.Addr()))
		converge(t, []*Cluster{first, third}, 10*time.Second)
		cfg := memConfig(network, "a", third.Addr()) // it does not know the address of the first
		cfg.Transport = network.Transport("a-too")
		second := open(t, cfg)
		for _, c := range []struct {
			by    *Cluster
			other string
		}{{first, second.Addr()}, {third, second.Addr()}, {second, first.Addr()}} {
			poll(t, time.Minute, "the namesake at "+c.other+" is seen at "+c.by.Addr(), func() bool {
				all := c.by.Namesakes()
				return len(all) == 1 && all[0].Name == "a" && all[0].Addr == c.other && all[0].Meta.Raft != ""
			})
		}
		if a, _ := find(third.Members(), "a"); a.Addr != first.Addr() {
			t.Errorf("a is at %s for the third, not at %s", a.Addr, first.Addr())
		}
		if err := second.Close(); err != nil {
			t.Fatal(err)
		}
		poll(t, 3*conflictTTL, "it is forgotten", func() bool { return len(third.Namesakes()) == 0 })
	})
}
