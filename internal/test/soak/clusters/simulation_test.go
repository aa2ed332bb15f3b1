package clusters

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/framedb/framedb/actors/memory/fullcopy"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// simulatedRuns is the number of histories in one round, and simulatedSteps the length of each.
const simulatedRuns, simulatedSteps = 300, 300

func TestSimulatedLedgerSurvivesStallsAndMovingSplits(t *testing.T) {
	t.Parallel()
	random := testkit.Random(t)

	testkit.Repeat(t, func(t *testing.T) {
		for size := 3; size <= 5; size++ {
			if err := simulate(random, size, rules{waits: true, holds: true}); err != nil {
				t.Errorf("%d members: %v", size, err)
			}
		}
	})
}

func TestSimulatedLedgerNeedsTheWaitAndTheHeldCopies(t *testing.T) {
	t.Parallel()
	for _, partial := range []rules{{holds: true}, {waits: true}} {
		err := simulate(rand.New(rand.NewPCG(1, 0)), 3, partial)
		if err == nil || !strings.Contains(err.Error(), "is lost") {
			t.Errorf("with %+v: got %v, want a lost write", partial, err)
		}
	}
}

// rules says whether writes wait for replicas, and whether full copies are held.
type rules struct{ waits, holds bool }

// server is a simulated Redis. Each entry of its log counts as one byte.
type server struct {
	fullcopy.Member
	log  []int
	sent int
}

// simulation is a cluster with a ledger of its acknowledged writes. One member may be away, because it is
// stalled or cut off, and that changes at any step. Sentinel may promote any member, and may point a
// replica at any master. An agent's check and its action are one step, and an agent sees each new role.
type simulation struct {
	rules
	random  *rand.Rand
	servers []*server
	away    *server
	named   *server // the latest master
	ledger  []int
	serial  int // numbers the writes and the replication IDs
	trace   []string
}

func simulate(random *rand.Rand, size int, r rules) error {
	for range simulatedRuns {
		s := newSimulation(random, size, r)
		for range simulatedSteps {
			s.step()
		}
		if err := s.settle(); err != nil {
			return fmt.Errorf("%w after: %s", err, strings.Join(s.trace, ", "))
		}
	}
	return nil
}

func newSimulation(random *rand.Rand, size int, r rules) *simulation {
	s := &simulation{rules: r, random: random}
	for i := range size {
		m := &server{log: []int{0}}
		m.Addr, m.End, m.Sent = wire.Endpoint{Port: i + 1}, fullcopy.Position{ID: "first", Offset: 1}, "0"
		if i > 0 {
			m.Follows = s.servers[0].Addr
		}
		s.servers = append(s.servers, m)
	}
	s.named = s.servers[0]
	s.takeNotes(s.named)
	return s
}

func (s *simulation) record(m *server, format string, args ...any) {
	s.trace = append(s.trace, fmt.Sprint(m.Addr.Port, " ", fmt.Sprintf(format, args...)))
}

func (s *simulation) any() *server { return s.servers[s.random.IntN(len(s.servers))] }

func (s *simulation) reaches(a, b *server) bool { return a == b || (a != s.away && b != s.away) }

func (s *simulation) step() {
	m, other := s.any(), s.any()
	switch n := s.random.IntN(100); {
	case n < 4:
		s.away = m
		s.record(m, "is away")
	case n < 6:
		s.record(m, "sees all")
		s.away = nil
	case n < 12:
		if s.away == s.named && !m.IsMaster() {
			s.promote(m)
		}
	case n < 14:
		if other.IsMaster() && m != s.named {
			s.follow(m, other)
		}
	case n < 30:
		s.follow(m, s.named)
	case n < 50:
		s.write(m)
	case n < 80:
		s.replicate(m)
	default:
		s.guard(m)
	}
}

func (s *simulation) promote(m *server) {
	s.serial++
	m.Fork, m.End.ID, m.Follows = m.End, strconv.Itoa(s.serial), wire.Endpoint{}
	s.named = m
	s.record(m, "is promoted")
	s.takeNotes(m)
}

func (s *simulation) follow(m, master *server) {
	if m != master && s.reaches(m, master) && m.Follows != master.Addr {
		m.Follows = master.Addr
		s.record(m, "follows %d", master.Addr.Port)
		s.takeNotes(m)
	}
}

func (s *simulation) write(m *server) {
	if !m.IsMaster() {
		return
	}

	s.serial++
	m.log = append(m.log, s.serial)
	m.End.Offset++
	s.record(m, "writes %d", s.serial)
	if !s.waits {
		s.ledger = append(s.ledger, s.serial)
	}
}

// masterOf returns the master that a replica can reach, or nil.
func (s *simulation) masterOf(m *server) *server {
	if m.IsMaster() {
		return nil
	}
	if master := s.servers[m.Follows.Port-1]; master.IsMaster() && s.reaches(m, master) {
		return master
	}
	return nil
}

// mayContinue is Redis' condition for a partial resynchronization.
func mayContinue(m, master *server) bool {
	return m.End.ID == master.End.ID || (m.End.ID == master.Fork.ID && m.End.Offset <= master.Fork.Offset)
}

func (s *simulation) replicate(m *server) {
	master := s.masterOf(m)
	switch {
	case master == nil:
	case mayContinue(m, master):
		if m.End.ID != master.End.ID {
			m.Fork = m.End
		}
		s.feed(m, master)
	case !s.holds:
		s.overwrite(m, master)
	}
}

func (s *simulation) overwrite(m, master *server) {
	s.record(m, "is overwritten")
	m.Fork = fullcopy.Position{}
	s.feed(m, master)
}

// feed gives a replica its master's log, and acknowledges the last write if enough replicas have it.
func (s *simulation) feed(m, master *server) {
	if m.End != master.End {
		s.record(m, "copies")
	}
	m.log, m.End = slices.Clone(master.log), master.End
	master.sent++
	master.Sent = strconv.Itoa(master.sent)

	confirmed := 0
	for _, replica := range s.servers {
		if s.masterOf(replica) == master && replica.End == master.End {
			confirmed++
		}
	}
	if confirmed >= len(s.servers)/2 {
		s.ledger = append(s.ledger, master.log[len(master.log)-1])
	}
}

// takeNotes is the first half of a pass of the agent beside m. It returns the members that answer.
func (s *simulation) takeNotes(m *server) (answering []*fullcopy.Member) {
	for _, other := range s.servers {
		if s.reaches(m, other) {
			answering = append(answering, &other.Member)
		}
	}

	lineage := fullcopy.LineageOf(answering)
	for _, other := range answering {
		other.Note = other.NextNote(lineage)
	}
	return answering
}

// guard is a pass of the agent beside m.
func (s *simulation) guard(m *server) {
	answering := s.takeNotes(m)

	var waiting []*server
	for _, other := range s.servers {
		if s.masterOf(other) == m && !mayContinue(other, m) {
			waiting = append(waiting, other)
		}
	}
	if !s.holds || len(waiting) == 0 {
		return
	}

	switch decision := fullcopy.Decide(&m.Member, answering, len(s.servers)); {
	case decision.Release:
		for _, replica := range waiting {
			s.overwrite(replica, m)
		}
	case decision.Heir != nil && m == s.named:
		s.record(m, "fails back")
		s.promote(s.servers[decision.Heir.Addr.Port-1])
	}
}

// settle ends all faults. Each member must then get one master's log, with the whole ledger.
func (s *simulation) settle() error {
	s.away = nil
	s.record(s.named, "settles")
	for range 5 {
		for _, m := range s.servers {
			s.follow(m, s.named)
			s.replicate(m)
		}
		s.guard(s.named)
	}

	for _, m := range s.servers {
		if m.End != s.named.End {
			return fmt.Errorf("member %d never gets its copy", m.Addr.Port)
		}
	}
	for _, write := range s.ledger {
		if !slices.Contains(s.named.log, write) {
			return fmt.Errorf("write %d is lost", write)
		}
	}
	return nil
}
