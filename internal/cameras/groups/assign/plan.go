package assign

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// Changes has the new owner of each source whose owner changes. The empty ID stands for none.
type Changes map[wire.ClusterName]map[wire.SourceID]string

// consumer is one consumer of the group, on all its clusters.
type consumer struct {
	Description
	id string
	// doubtful is set if the consumer is missing on one of its clusters, or if its node is silent. It is
	// probably coming, going or dead, so it keeps its sources and gets no further ones.
	doubtful bool
	draining bool // see Group

	load         int // how many sources it has
	fewest, most int // the bounds of its share
	holdings     []*holding
	team         *consumer // see setShares
}

// subscription is one source on one cluster.
type subscription struct {
	cluster *Cluster
	source  wire.SourceID
	owner   string      // as Redis has it
	former  string      // who should keep it: owner, or else its owner on the cluster that it has left
	takers  []*consumer // who may have it, sorted by ID
	chosen  string
}

// Plan decides which consumer gets each source. It is a pure function, and changes nothing in its own
// result. In the order of their importance, its aims are:
//
//  1. Each consumer has the group's share of the sources, give or take one; see setShares.
//  2. A source is read on the node that has its pixels.
//  3. The consumers have equally many sources.
//  4. A source stays with its consumer, which may keep state about it.
func Plan(g Group) Changes {
	consumers := consumersOf(g)
	current, left := subscriptionsOf(g, consumers)
	pools := poolsOf(current)
	balance(consumers, pools)
	for _, p := range pools {
		p.choose()
	}
	chooseForLeft(left, current)

	changes := Changes{}
	for _, s := range slices.Concat(current, left) {
		if s.chosen == s.owner {
			continue
		}
		if changes[s.cluster.Name] == nil {
			changes[s.cluster.Name] = map[wire.SourceID]string{}
		}
		changes[s.cluster.Name][s.source] = s.chosen
	}

	return changes
}

// consumersOf returns the consumers by ID, each with the description of its newest session.
func consumersOf(g Group) []*consumer {
	byID := map[string]*consumer{}
	parsed := map[string]string{} // most clusters have the same text
	for _, cluster := range g.Clusters {
		for id, info := range cluster.State.Consumers {
			if parsed[id] == string(info) {
				continue
			}
			parsed[id] = string(info)

			c := &consumer{id: id}
			json.Unmarshal(info, &c.Description) // a consumer without a description gets no source
			c.doubtful = g.Silent[c.Node]
			c.draining = g.Draining[c.Node]
			if byID[id] == nil || c.OpenedUS > byID[id].OpenedUS {
				byID[id] = c
			}
		}
	}

	return slices.SortedFunc(maps.Values(byID), func(a, b *consumer) int { return cmp.Compare(a.id, b.id) })
}

// subscriptionsOf returns those of mapped sources, and those on clusters that their sources have left.
func subscriptionsOf(g Group, consumers []*consumer) (current, left []*subscription) {
	formerOwners := map[wire.SourceID]string{}
	for i := range g.Clusters {
		cluster := &g.Clusters[i]
		if cluster.State.Spread {
			continue
		}
		for _, source := range cluster.State.Sources {
			s := &subscription{cluster: cluster, source: source.Source, owner: cmp.Or(source.Next, source.Owner)}
			s.findTakers(consumers)
			if cluster.Left[s.source] {
				left = append(left, s)
				formerOwners[s.source] = s.owner
			} else {
				current = append(current, s)
			}
		}
	}

	for _, s := range slices.Concat(current, left) {
		s.former = cmp.Or(s.owner, formerOwners[s.source])
		s.preferTakers()
	}

	return current, left
}

// findTakers lists the cluster's consumers that name the source. It doubts those that should be there too.
func (s *subscription) findTakers(consumers []*consumer) {
	for _, c := range consumers {
		if !c.Has(s.source) {
			continue
		}
		if _, isMember := s.cluster.State.Consumers[c.id]; isMember {
			s.takers = append(s.takers, c)
		} else if !s.cluster.Left[s.source] && (c.NodeTag == "" || c.NodeTag == s.cluster.Tag) {
			c.doubtful = true
		}
	}
}

// preferTakers leaves out the idle, the draining and the doubtful takers, unless there are no others.
func (s *subscription) preferTakers() {
	if slices.ContainsFunc(s.takers, func(c *consumer) bool { return !c.Idle }) {
		s.takers = slices.DeleteFunc(s.takers, func(c *consumer) bool { return c.Idle })
	}
	if slices.ContainsFunc(s.takers, func(c *consumer) bool { return !c.draining }) {
		s.takers = slices.DeleteFunc(s.takers, func(c *consumer) bool { return c.draining && c.Node != s.cluster.Homes[s.source] })
	}
	if slices.ContainsFunc(s.takers, func(c *consumer) bool { return !c.doubtful }) {
		s.takers = slices.DeleteFunc(s.takers, func(c *consumer) bool { return c.doubtful && c.id != s.former })
	}
}

// taker returns the consumer with an ID if it may have the source, or else nil.
func (s *subscription) taker(id string) *consumer {
	at, found := slices.BinarySearchFunc(s.takers, id, func(c *consumer, id string) int { return cmp.Compare(c.id, id) })
	if !found {
		return nil
	}

	return s.takers[at]
}

// poolsOf sorts the subscriptions that anybody wants into pools, and counts what each consumer has.
func poolsOf(subscriptions []*subscription) (pools []*pool) {
	byKey := map[string]*pool{}
	for _, s := range subscriptions {
		if len(s.takers) == 0 {
			continue
		}
		home := s.cluster.Homes[s.source]
		var key strings.Builder
		key.WriteString(string(home))
		for _, c := range s.takers {
			key.WriteByte(' ')
			key.WriteString(c.id)
		}

		p := byKey[key.String()]
		if p == nil {
			p = newPool(home, s.takers)
			byKey[key.String()] = p
			pools = append(pools, p)
		}
		p.subscriptions = append(p.subscriptions, s)
		if c := s.taker(s.former); c != nil {
			p.add(c, 1)
			p.holdings[c].before++
		} else {
			p.unowned++
		}
	}

	return pools
}

// choose turns the pool's numbers into owners. As many sources as possible stay where they are.
func (p *pool) choose() {
	var moving []*subscription
	for _, s := range p.subscriptions {
		if h := p.holdings[s.taker(s.former)]; h != nil && h.count > 0 {
			h.count--
			s.chosen = s.former
		} else {
			moving = append(moving, s)
		}
	}

	for _, c := range p.takers {
		if h := p.holdings[c]; h != nil {
			for _, s := range moving[:h.count] {
				s.chosen = c.id
			}
			moving = moving[h.count:]
		}
	}
}

// chooseForLeft leaves the last frames of a source that has moved with their owner. If that is
// gone, they go to the source's new owner, or else to the taker with the fewest sources.
func chooseForLeft(left, current []*subscription) {
	newOwners := map[wire.SourceID]string{}
	for _, s := range current {
		newOwners[s.source] = s.chosen
	}

	for _, s := range left {
		if len(s.takers) == 0 {
			continue
		}
		c := cmp.Or(s.taker(s.owner), s.taker(newOwners[s.source]), slices.MinFunc(s.takers, byLoad))
		c.load++
		s.chosen = c.id
	}
}
