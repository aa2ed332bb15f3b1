package spread

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
)

// healthy returns three members on the nodes a, b and c. Member 0 is the master.
func healthy() (ms members) {
	master := wire.Endpoint{Host: "a", Port: 1}
	for i, node := range []string{"a", "b", "c"} {
		ms = append(ms, member{ordinal: i, node: wire.NodeName(node), PartState: deploy.PartState{
			Exists: true, Claim: &deploy.Claim{Master: master, Epoch: 4}, Follows: master, Synced: i > 0,
			Member: deploy.Member{Redis: deploy.Process{Running: true, Host: node, Port: 1}, Sentinel: deploy.Process{Running: true, Host: node, Port: 2}},
		}})
	}
	return ms
}

func stop(ms members, ordinals ...int) {
	for _, i := range ordinals {
		m := &ms[i]
		m.Member.Redis.Running, m.Member.Sentinel.Running, m.Follows, m.Synced = false, false, wire.Endpoint{}, false
	}
}

func silence(m *member) { m.silent, m.Claim, m.Follows = errors.New("no answer"), nil, wire.Endpoint{} }

// backUp gives a member files with keys and no stamp, which were changed at some second.
func backUp(m *member, second int64) { m.BackedUp, m.Copy.HasKeys = time.Unix(second, 0), true }

func remove(m *member) { m.removed, m.PartState = true, deploy.PartState{} }

func describe(s startPlan) string {
	var steps []string
	for i := range 3 {
		o := s.orders[i]
		if o.StopRedis {
			steps = append(steps, fmt.Sprint(i, ":stop"))
		}
		if o.Sentinel != nil {
			steps = append(steps, fmt.Sprint(i, ":watch-", o.Sentinel.Master.Host, o.Sentinel.Epoch))
		}
		if o.Redis != nil && o.Redis.ReplicaOf == nil {
			steps = append(steps, fmt.Sprint(i, ":master"))
		} else if o.Redis != nil {
			steps = append(steps, fmt.Sprint(i, ":follow-", o.Redis.ReplicaOf.Host))
		}
	}
	return strings.Join(steps, " ")
}

func TestStart(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(members)
		want   string
	}{
		{"all run", func(members) {}, ""},
		{"a new cluster", func(ms members) {
			stop(ms, 0, 1, 2)
			ms[0].Claim, ms[1].Claim, ms[2].Claim = nil, nil, nil
		}, "0:watch-a0 1:watch-a0 2:watch-a0"},
		{"a dead master waits for Sentinel", func(ms members) { stop(ms, 0) }, "0:watch-a4"},
		{"a former master returns", func(ms members) {
			stop(ms, 1)
			ms[1].Claim = &deploy.Claim{Master: ms[1].redis(), Epoch: 3}
		}, "1:watch-a4 1:follow-a"},
		{"all restart, the master first", func(ms members) { stop(ms, 0, 1, 2) }, "0:watch-a4 0:master 1:watch-a4 2:watch-a4"},
		{"a silent node may have the frames", func(ms members) { stop(ms, 0, 1); silence(&ms[2]) }, "0:watch-a4 1:watch-a4"},
		{"a minority may be outdated", func(ms members) { stop(ms, 2); silence(&ms[0]); silence(&ms[1]) }, ""},
		{"the newest backup replaces a removed master", func(ms members) {
			stop(ms, 1, 2)
			remove(&ms[0])
			backUp(&ms[1], 1)
			backUp(&ms[2], 2)
		}, "1:watch-c5 2:watch-c5"},
		{"a master with an empty disk yields to a backup", func(ms members) {
			stop(ms, 0, 1, 2)
			backUp(&ms[1], 1)
		}, "0:watch-b5 1:watch-b5 2:watch-b5"},
		{"running replicas are left to Sentinel", func(ms members) { remove(&ms[0]) }, ""},
		{"a former master at a new address", func(ms members) {
			ms[1].Follows, ms[1].Member.Sentinel.Running = ms[1].redis(), false
		}, "1:stop 1:watch-a4 1:follow-a"},
	} {
		ms := healthy()
		if c.change(ms); describe(ms.start(&wire.Cluster{Name: "x"})) != c.want {
			t.Errorf("%s: %q, want %q", c.name, describe(ms.start(&wire.Cluster{Name: "x"})), c.want)
		}
	}
}

func TestPlace(t *testing.T) {
	for _, c := range []struct {
		name   string
		size   int
		change func(members)
		want   string
	}{
		{"a silent node keeps its member", 3, func(ms members) { silence(&ms[1]) }, "[a b c]"},
		{"growth", 4, func(members) {}, "[a b c d]"},
		{"too few nodes", 6, func(members) {}, "[a b c d e]"},
		{"a removed node", 3, func(ms members) { remove(&ms[0]) }, "[d b c]"},
		{"one move at a time", 3, func(ms members) { ms[1].leaving, ms[2].leaving = true, true }, "[a d c]"},
		{"the master stays", 3, func(ms members) { ms[0].leaving = true }, "[a b c]"},
		{"no move while another copies", 3, func(ms members) { ms[1].leaving, ms[2].Synced = true, false }, "[a b c]"},
		{"shrinking", 2, func(members) {}, "[a b]"},
		{"no shrinking without a master", 2, func(ms members) { stop(ms, 0) }, "[a b c]"},
	} {
		ms := healthy()
		c.change(ms)
		if got := fmt.Sprint(ms.place(c.size, []wire.NodeName{"d", "e"})); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}
