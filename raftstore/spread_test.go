package raftstore

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// votersOfThirty returns the numbers of the servers that vote in the end. The first ones vote already.
func votersOfThirty(first int, tags func(i int) []wire.NodeTag) (voters []int) {
	e := voterView{Leader: "server-00", Max: 5, Times: fastMembership()}
	for i := range 30 {
		name := wire.NodeName(fmt.Sprintf("server-%02d", i))
		e.Servers = append(e.Servers, server{Name: name, Voter: i < first, Alive: true, For: time.Hour, Tags: tags(i), Hash: hashName(name)})
	}

	for next, found := planChange(e); found; next, found = planChange(e) {
		i := slices.IndexFunc(e.Servers, func(s server) bool { return s.Name == next.Name })
		e.Servers[i].Voter = next.Do == promote
	}

	for i, s := range e.Servers {
		if s.Voter {
			voters = append(voters, i)
		}
	}
	return voters
}

func TestVotersSpreadAcrossTagsAndThenByHash(t *testing.T) {
	t.Parallel()
	racks := func(i int) []wire.NodeTag { return []wire.NodeTag{"site", wire.NodeTag(fmt.Sprint("rack-", i/6))} }
	firstFive := []int{0, 1, 2, 3, 4}

	got := votersOfThirty(1, racks)
	if !slices.EqualFunc(got, firstFive, func(i, rack int) bool { return i/6 == rack }) {
		t.Errorf("got the voters %v, want one in each rack of six", got)
	}

	got = votersOfThirty(1, func(int) []wire.NodeTag { return []wire.NodeTag{"site"} })
	if got[2] < 6 {
		t.Errorf("with one tag, got the voters %v, want no majority among the first six", got)
	}

	if got = votersOfThirty(5, racks); !slices.Equal(got, firstFive) {
		t.Errorf("got the voters %v, want the healthy ones to stay", got)
	}
}

func TestVotersSpreadAtTheFoundingAndWhenReplaced(t *testing.T) {
	t.Parallel()
	tags := map[wire.NodeName][]wire.NodeTag{"n1": {"a"}, "n2": {"a"}, "n3": {"b"}, "n4": {"c"}, "n5": {"c"}}
	f := newFleet(t, 5)
	f.change = func(c *Config) {
		c.Expect, c.MaxVoters, c.Tags = 5, 3, tags[c.Node]
		c.Membership.Stable, c.Membership.StableFew = time.Nanosecond, time.Nanosecond
	}
	f.startAll(names(5)...)
	f.ready(names(5)...)
	f.waitForVoters("n1", "n3", "n4")

	for _, name := range names(5) {
		f.waitFor(string(name)+" registers", func() bool {
			_, err := f.store(name).Propose(f.ctx, "", state.RegisterNode{Node: wire.Node{Name: name, Tags: tags[name]}})
			return err == nil
		})
	}
	f.makeLeader("n1")
	f.kill("n4")
	f.waitForVoters("n1", "n3", "n5")
}
