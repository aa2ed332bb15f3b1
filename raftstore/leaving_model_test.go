package raftstore

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/framedb/framedb/client/wire"
)

// machine is a node of the model with its agent.
type machine struct {
	server
	isSpot, isCordoned, isOld bool
	isDeleted                 bool       // Kubernetes has no such Node
	row                       *wire.Node // nil unless it is registered
}

// pool is a deployment whose nodes come and go. Its leader follows planChange.
type pool struct {
	machines []*machine
	leader   *machine // nil without a majority
	max      int
	hasCloud bool
}

func (p *pool) where(match func(*machine) bool) []*machine {
	return slices.DeleteFunc(slices.Clone(p.machines), func(m *machine) bool { return !match(m) })
}

func (p *pool) count(match func(*machine) bool) int { return len(p.where(match)) }

func (p *pool) pick(t *rapid.T, match func(*machine) bool) *machine {
	matching := p.where(match)
	if len(matching) == 0 {
		t.Skip("no such node")
	}
	return matching[rapid.IntRange(0, len(matching)-1).Draw(t, "node")]
}

func (m *machine) votes() bool       { return m.Voter }
func (m *machine) isUp() bool        { return m.Alive }
func (m *machine) isLiveVoter() bool { return m.Voter && m.Alive }
func (m *machine) lasts() bool       { return m.Alive && !m.isSpot && !m.isCordoned }

func (m *machine) setAlive(alive bool) { m.Alive, m.For = alive, 0 }

func (p *pool) join(t *rapid.T) {
	name := wire.NodeName(fmt.Sprint("n", len(p.machines)))
	p.machines = append(p.machines, &machine{
		server: server{Name: name, Alive: true, Hash: hashName(name)},
		isSpot: rapid.Bool().Draw(t, "spot"),
		isOld:  !p.hasCloud && rapid.Bool().Draw(t, "old"),
	})
}

// tolerance returns how many more voters may fail if only the matching ones are left.
func (p *pool) tolerance(left func(*machine) bool) int {
	return faultTolerance(p.count(func(m *machine) bool { return m.Voter && left(m) }), p.count((*machine).votes))
}

func (p *pool) setLeader(leader *machine) {
	p.leader = leader
	for _, m := range p.machines {
		m.For = 0
	}
}

func (p *pool) rows() (rows []*wire.Node) {
	for _, m := range p.where(func(m *machine) bool { return m.row != nil }) {
		rows = append(rows, m.row)
	}
	return rows
}

func (p *pool) view() voterView {
	e := voterView{Leader: p.leader.Name, Max: p.max, Times: DefaultMembership(), Cloud: p.hasCloud}
	for _, m := range p.where(func(m *machine) bool { return m.Alive || m.Voter || m.row != nil }) {
		s := m.server
		s.follow(m.row, p.hasCloud, hasPermanent(p.rows()))
		e.Servers = append(e.Servers, s)
	}
	return e
}

// react elects a leader if it can, lets the agents register, and makes the leader's changes.
func (p *pool) react(t *rapid.T) {
	if p.tolerance((*machine).isUp) < 0 {
		p.leader = nil
		return
	}
	if p.leader == nil || !p.leader.Alive {
		p.setLeader(p.pick(t, (*machine).isLiveVoter))
	}

	p.hasCloud = p.hasCloud || p.count(func(m *machine) bool { return m.isOld && (m.Alive || m.row != nil) }) == 0
	p.plan(t) // the new agents are in Raft before they register

	for _, m := range p.where((*machine).isUp) {
		m.row = &wire.Node{Name: m.Name, Ephemeral: p.hasCloud && m.isSpot, Draining: p.hasCloud && m.isCordoned}
		m.row.Cordoned = m.row.Draining
	}
	p.plan(t)
}

func (p *pool) plan(t *rapid.T) {
	for range 40 {
		c, found := planChange(p.view())
		if !found {
			return
		}

		m := p.pick(t, func(m *machine) bool { return m.Name == c.Name })
		switch c.Do {
		case promote:
			if p.hasCloud && (m.row == nil || (m.row.Ephemeral && hasPermanent(p.rows()))) {
				t.Fatalf("got a vote for %s, which is or may be ephemeral: %+v", m.Name, p.view())
			}
			m.Voter = true
		case demote:
			m.Voter = false
		case handOver:
			p.setLeader(m)
		}

		if !p.leader.isLiveVoter() || p.tolerance((*machine).isUp) < 0 {
			t.Fatalf("got no leader after %v: %+v", c, p.view())
		}
	}
	t.Fatalf("got no end of the changes: %+v", p.view())
}

func (p *pool) wait(t *rapid.T, d time.Duration) {
	for _, m := range p.machines {
		m.For += d
	}
	p.react(t)
}

// checkNow checks what must hold without any wait, unless a voter is down.
func (p *pool) checkNow(t *rapid.T) {
	if p.leader == nil || !p.hasCloud || p.count((*machine).votes) != p.count((*machine).isLiveVoter) {
		return
	}

	if p.count((*machine).lasts) >= 2 && p.tolerance((*machine).lasts) < 0 {
		t.Fatalf("got a majority that depends on nodes which may go: %+v", p.view())
	}
}

// checkSettled checks what must hold once all waits are over.
func (p *pool) checkSettled(t *rapid.T) {
	if p.leader == nil || !p.hasCloud {
		return
	}

	isPermanent := func(m *machine) bool { return m.Alive && !m.isSpot }
	stays := func(m *machine) bool { return isPermanent(m) && !m.isCordoned }
	if p.count(stays) > 0 && p.count(func(m *machine) bool { return m.isLiveVoter() && m.isSpot }) > 0 {
		t.Fatalf("got an ephemeral voter beside a permanent agent: %+v", p.view())
	}

	if !hasPermanent(p.rows()) {
		isPermanent = (*machine).isUp
	}
	staying := p.count(func(m *machine) bool { return isPermanent(m) && !m.isCordoned })
	best := oddUpTo(min(p.max, staying))
	got := p.tolerance(func(m *machine) bool { return isPermanent(m) && !m.isCordoned })
	if want := faultTolerance(best, best); staying >= 3 && got < want {
		t.Fatalf("got a tolerance of %d without the nodes that may go, want %d: %+v", got, want, p.view())
	}

	if best = oddUpTo(min(p.max, minSeats, p.count(isPermanent))); p.tolerance((*machine).isUp) < faultTolerance(best, best) {
		t.Fatalf("got less tolerance than %d voters have: %+v", best, p.view())
	}
}

// A failure prints the seed, which -rapid.seed repeats.
func TestVotesFollowNodesThatComeAndGo(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		p := &pool{max: rapid.SampledFrom([]int{1, 3, 5, 5, 7}).Draw(t, "max voters")}
		for range rapid.IntRange(1, 7).Draw(t, "founders") {
			p.join(t)
		}
		for _, m := range p.machines[:oddUpTo(min(p.max, len(p.machines)))] {
			m.Voter = true
		}

		exists := func(m *machine) bool { return !m.isDeleted }
		t.Repeat(map[string]func(*rapid.T){
			"join": p.join,
			"die":  func(t *rapid.T) { p.pick(t, (*machine).isUp).setAlive(false) },
			"reboot": func(t *rapid.T) {
				m := p.pick(t, (*machine).isUp)
				m.setAlive(false)
				p.react(t)
				p.wait(t, 70*time.Second)
				m.setAlive(true)
			},
			"cordon": func(t *rapid.T) { p.pick(t, exists).isCordoned = true },
			"cordon all": func(*rapid.T) {
				for _, m := range p.where((*machine).votes) {
					m.isCordoned = true
				}
			},
			"uncordon": func(t *rapid.T) { p.pick(t, func(m *machine) bool { return m.isCordoned }).isCordoned = false },
			"delete": func(t *rapid.T) {
				m := p.pick(t, exists)
				m.isDeleted = true
				m.setAlive(false)
			},
			"forget": func(t *rapid.T) {
				m := p.pick(t, func(m *machine) bool { return m.isDeleted && p.leader != nil && p.hasCloud })
				m.Voter, m.row = false, nil
			},
			"return": func(t *rapid.T) {
				m := p.pick(t, func(m *machine) bool { return !m.Alive })
				if m.isDeleted {
					m.isDeleted, m.isCordoned, m.isSpot = false, false, rapid.Bool().Draw(t, "spot")
				}
				m.setAlive(true)
			},
			"upgrade": func(t *rapid.T) { p.pick(t, func(m *machine) bool { return m.isOld }).isOld = false },
			"finish the upgrade": func(*rapid.T) {
				for _, m := range p.machines {
					m.isOld = false
				}
			},
			"wait briefly": func(t *rapid.T) { p.wait(t, 5*time.Second) },
			"settle": func(t *rapid.T) {
				for range 3 { // a new leader begins its waits again
					p.wait(t, time.Minute)
				}
				p.checkSettled(t)
			},
			"": func(t *rapid.T) {
				p.react(t)
				p.checkNow(t)
			},
		})
	})
}
