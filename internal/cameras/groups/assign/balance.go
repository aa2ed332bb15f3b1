package assign

import (
	"cmp"
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// The weights of Plan's aims. Each outweighs any gain in the aims after it.
const (
	costBeyondShare = 1 << 36
	costRemote      = 1 << 30
	costUneven      = 4
	costMoved       = 1
)

// pool is a set of sources with the same home and the same takers. It does not matter which of them a
// consumer has, so balance decides only how many.
type pool struct {
	home          wire.NodeName
	takers        []*consumer
	locals        []*consumer // the takers on home
	subscriptions []*subscription
	unowned       int
	holdings      map[*consumer]*holding // has a key for each taker; nil until that gets a source
}

// holding counts the sources that one consumer has of one pool.
type holding struct {
	pool   *pool
	owner  *consumer
	count  int
	before int // count before the plan
}

func newPool(home wire.NodeName, takers []*consumer) *pool {
	p := &pool{home: home, takers: takers, holdings: make(map[*consumer]*holding, len(takers))}
	for _, c := range takers {
		p.holdings[c] = nil
		if !p.isRemote(c) {
			p.locals = append(p.locals, c)
		}
	}

	return p
}

func (p *pool) isRemote(c *consumer) bool { return p.home == "" || c.Node != p.home }

func (p *pool) allows(c *consumer) bool {
	_, isTaker := p.holdings[c]
	return isTaker
}

// add changes the number of the pool's sources that a consumer has, and returns what that costs.
func (p *pool) add(c *consumer, n int) int64 {
	h := p.holdings[c]
	if h == nil {
		h = &holding{pool: p, owner: c}
		p.holdings[c] = h
		c.holdings = append(c.holdings, h)
	}

	cost := p.price(c, n)
	h.count += n
	c.load += n

	return cost
}

// price returns what add would cost.
func (p *pool) price(c *consumer, n int) int64 {
	cost := c.costOf(c.load+n) - c.costOf(c.load)
	if p.isRemote(c) {
		cost += int64(n) * costRemote
	}
	if h := p.holdings[c]; h != nil {
		cost += int64(min(h.count, h.before)-min(h.count+n, h.before)) * costMoved
	}

	return cost
}

// costOf returns the cost of a load. The square makes equal loads the cheapest.
func (c *consumer) costOf(load int) int64 {
	beyond := max(0, load-c.most, c.fewest-load)

	return int64(beyond)*costBeyondShare + int64(load)*int64(load)*costUneven
}

func byLoad(a, b *consumer) int { return cmp.Compare(a.load, b.load) }

// move passes one source to another consumer.
type move struct {
	from *holding
	to   *consumer
	cost int64
}

// cheaper returns the move of one of h's sources to a consumer, if that is allowed and costs less than best.
func cheaper(best move, h *holding, to *consumer) move {
	if h.count == 0 || h.owner == to {
		return best
	}
	if cost := h.pool.price(h.owner, -1) + h.pool.price(to, 1); cost < best.cost && h.pool.allows(to) {
		return move{h, to, cost}
	}

	return best
}

// apply makes the move, and reports whether there was one.
func (m move) apply() bool {
	if m.from == nil {
		return false
	}
	m.from.pool.add(m.from.owner, -1)
	m.from.pool.add(m.to, 1)

	return true
}

// balance gives out the sources without an owner, and then moves sources for as long as that lowers the cost.
func balance(consumers []*consumer, pools []*pool) {
	setShares(consumers, pools)
	for _, p := range pools {
		p.giveUnowned(p.locals)
	}
	for _, p := range pools {
		p.giveUnowned(p.takers)
	}

	for improved := true; improved; {
		improved = bringHome(consumers)
		for level(consumers) {
			improved = true
		}
	}
}

func (p *pool) giveUnowned(to []*consumer) {
	for ; p.unowned > 0 && len(to) > 0; p.unowned-- {
		p.add(slices.MinFunc(to, byLoad), 1)
	}
}

// setShares sets the bounds of each consumer's load. The share is the number of sources for each
// consumer of a team: of those that could pass sources to each other.
func setShares(consumers []*consumer, pools []*pool) {
	for _, p := range pools {
		first := p.takers[0].captain()
		for _, c := range p.takers {
			if other := c.captain(); other != first {
				other.team = first
			}
		}
	}

	sources, members := map[*consumer]int{}, map[*consumer]int{}
	for _, p := range pools {
		sources[p.takers[0].captain()] += len(p.subscriptions)
	}
	for _, c := range consumers {
		members[c.captain()]++
	}

	for _, c := range consumers {
		n, among := sources[c.captain()], members[c.captain()]
		c.fewest = max(1, n/among-1) // no consumer is idle while another has two sources
		c.most = (n+among-1)/among + 1
	}
}

// captain returns the consumer that stands for the team of c.
func (c *consumer) captain() *consumer {
	for c.team != nil {
		c = c.team
	}

	return c
}

// level makes the best single move to the consumer with the fewest sources that gains from one.
func level(consumers []*consumer) bool {
	for _, to := range slices.SortedStableFunc(slices.Values(consumers), byLoad) {
		if bestMoveTo(move{}, to, consumers).apply() {
			return true
		}
	}

	return false
}

func bestMoveTo(best move, to *consumer, consumers []*consumer) move {
	for _, from := range consumers {
		for _, h := range from.holdings {
			best = cheaper(best, h, to)
		}
	}

	return best
}

// bringHome moves sources to consumers on their own nodes, and reports whether it has moved any.
func bringHome(consumers []*consumer) (moved bool) {
	for _, c := range consumers {
		for _, h := range c.holdings {
			if !h.pool.isRemote(c) {
				continue
			}
			for _, local := range h.pool.locals {
				for h.count > 0 && tryHome(h, local, consumers) {
					moved = true
				}
			}
		}
	}

	return moved
}

// tryHome moves one source to a consumer on its node. If that breaks a share, a second move must repair
// it without sending another source away from its home. Longer chains of moves would gain a source only
// where consumers share a node, and are not tried.
func tryHome(h *holding, local *consumer, consumers []*consumer) bool {
	cost := h.pool.add(h.owner, -1) + h.pool.add(local, 1)
	if cost < 0 {
		return true
	}

	second := bestMoveTo(move{cost: -cost - costRemote/2}, h.owner, consumers)
	for _, other := range local.holdings {
		for _, to := range other.pool.takers {
			second = cheaper(second, other, to)
		}
	}
	if second.apply() {
		return true
	}

	h.pool.add(local, -1)
	h.pool.add(h.owner, 1)

	return false
}
