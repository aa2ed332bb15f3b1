package raftstore

import (
	"slices"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// finalVoters makes all planned changes without any time passing, and returns the voters' names.
func finalVoters(t *testing.T, e voterView) (voters string) {
	t.Helper()
	for range maxChanges {
		c, found := planChange(e)
		if !found {
			for _, s := range e.Servers {
				if s.Voter {
					voters += string(s.Name)
				}
			}
			return voters
		}

		i := slices.IndexFunc(e.Servers, func(s server) bool { return s.Name == c.Name })
		if c.Do != handOver {
			e.Servers[i].Voter = c.Do == promote
			continue
		}

		e.Leader = c.Name
		for i := range e.Servers {
			e.Servers[i].For = 0 // the new leader has only just seen them
		}
	}

	t.Fatalf("got no end of the changes: %+v", e)
	return ""
}

func TestVotesLeaveEphemeralAndDrainingAgents(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ servers, want string }{
		// Ephemeral agents neither add to the voters nor replace one.
		{"aL+ bV+ cV+ d+e f+e g+e", "abc"},
		{"aL+ bV+ cVx d+e f+e g+e", "abc"},
		{"aL+ b+e c+e", "a"},
		{"aL+ bV+ c+ dV+e fV+e gV+e", "abc"},
		{"aL+e bV+e cV+e d+", "d"},
		{"aL+e bV+e cV+e d~ f~ g~", "dfg"},
		{"aL+e bV+e cV+e dx", "abc"},
		{"aL+ bVx cV+e", "a"},
		{"aL+ bV- cV+e", "abc"}, // b may only be rebooting

		// A pool is replaced.
		{"aL+d bV+d cV+d d~ f~ g~", "dfg"},
		{"aL+d bV+d cV+d dV+ fV+ g+", "dfg"},
		{"aV+d bV+d cV+d dL+ fV+", "adf"},
		{"aV+d bV+d dL+ fV+ gV-", "adf"},
		{"aV-d bV-d dL+ fV+ gV+", "dfg"},

		// A cordon alone costs no fault tolerance.
		{"aL+ bV+d cV+d", "abc"},
		{"aL+d bV+d cV+d", "abc"},
		{"aL+ bV+ cV+ dV+ fV+d", "abcdf"},
		{"aL+ bV+ cV+ d+d f+d", "abc"},

		{"aL+ bV+ cV+ d+ f-", "abc"},
	} {
		e := servers(t, c.servers)
		e.Cloud = true
		if got := finalVoters(t, e); got != c.want {
			t.Errorf("%s: got the voters %s, want %s", c.servers, got, c.want)
		}
	}
}

func TestVotesReturnToEphemeralAgentsWhenTheLastPermanentOneIsCordoned(t *testing.T) {
	t.Parallel()
	nodes := []*wire.Node{
		{Name: "a", Cordoned: true, Draining: true}, {Name: "b", Ephemeral: true}, {Name: "c", Ephemeral: true}, {Name: "d", Ephemeral: true},
	}

	e := servers(t, "aL+ b+ c+ d+")
	e.Cloud = true
	for i, node := range nodes {
		e.Servers[i].follow(node, true, hasPermanent(nodes))
	}
	if got := finalVoters(t, e); got != "bcd" {
		t.Errorf("got the voters %s, want bcd", got)
	}
}

// A deleted node stays registered while it has the only copy of a bucket.
func TestVotesIgnoreAPermanentAgentWhoseNodeIsDeleted(t *testing.T) {
	t.Parallel()
	nodes := []*wire.Node{
		{Name: "a", Ephemeral: true}, {Name: "b", Ephemeral: true}, {Name: "c", Ephemeral: true}, {Name: "d", Ephemeral: true},
		{Name: "f", Deleted: true},
	}

	e := servers(t, "aL+ bV+ cVx d+ fx")
	e.Cloud = true
	for i, node := range nodes {
		e.Servers[i].follow(node, true, hasPermanent(nodes))
	}
	if got := finalVoters(t, e); got != "abd" {
		t.Errorf("got the voters %s, want abd", got)
	}
}

func TestDrainingVotersDoNotWaitForAgentsThatLag(t *testing.T) {
	t.Parallel()
	e := servers(t, "aL+ bV+ cV+d dV+d fV+d g+ h+")
	e.Cloud, e.Unready = true, map[wire.NodeName]bool{"g": true, "h": true}

	if got := finalVoters(t, e); got != "abc" {
		t.Errorf("got the voters %s, want abc", got)
	}
}

func (f *fleet) register(node wire.Node, all ...wire.NodeName) {
	f.t.Helper()
	for _, node.Name = range all {
		f.waitFor(string(node.Name)+" registers", func() bool {
			_, err := f.store(node.Name).Propose(f.ctx, "", state.RegisterNode{Node: node})
			return err == nil
		})
	}
}

func TestLeaderOutlastsTheReplacementOfAllNodes(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 3)
	change := f.change
	f.change = func(c *Config) {
		change(c)
		c.Membership = fastMembership()
		c.Membership.Stable, c.Membership.DeadAfter = time.Hour, time.Hour // a cordon waits for neither
		if !slices.Contains(names(3), c.Node) {
			c.Expect = 0
		}
	}
	former, fresh, spot := names(8)[:3], names(8)[3:6], names(8)[6:]

	f.startAll(former...)
	f.ready(former...)
	f.waitFor("the level is recorded", func() bool {
		_, err := f.store("n1").Propose(f.ctx, "", state.RecordFeatureLevel{Level: state.CloudLevel})
		return err == nil
	})
	f.register(wire.Node{}, former...)

	f.startAll(slices.Concat(fresh, spot)...)
	f.register(wire.Node{Ephemeral: true}, spot...)
	f.register(wire.Node{}, fresh...)

	f.register(wire.Node{Cordoned: true}, former...)
	f.waitForVoters(fresh...)

	for _, name := range slices.Concat(former, spot) {
		f.kill(name)
	}
	f.register(wire.Node{Version: "written afterwards"}, fresh...)
}

func TestDeletedNodesDoNotCountOnEitherSideOfASplit(t *testing.T) {
	t.Parallel()
	var commands []state.Command
	for _, name := range []wire.NodeName{"x1", "x2", "x3", "x4", "x5"} {
		commands = append(commands, state.RegisterNode{Node: wire.Node{Name: name}}, state.MarkNodeDeleted{Name: name})
	}
	f, network := newSplitFleet(t, commands...)

	f.waitFor("the leader may take over", func() bool { return f.store("n1").MayTakeOver("x1") })
	if _, counted := f.store("n1").Reach(); counted != 4 {
		t.Errorf("got %d agents to reach, want 4", counted)
	}

	network.Isolate("n1")
	f.waitForReach(1, "n4")
	f.waitFor("n4 goes on", func() bool { return f.isConfirmedByOthers("n4") })
}
