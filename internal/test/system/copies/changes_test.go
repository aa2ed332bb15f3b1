package copies

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// The writers go on through all steps, and no put may fail.
func TestCopiesGrowFromOneAndFollowChanges(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3)
	s.StartReady()
	a := s.Agents[0]
	a.Framedb("storage create "+instance+" --node-tag site --wait 5m", 0, "1/1")

	// Galera would not copy the rows of this engine.
	single := s.connect(strings.TrimPrefix(s.await("it exists", func(*wire.PersistentInstance) bool { return true }).Status.URL, "mysql://"), true)
	_, err := single.ExecContext(t.Context(), "ALTER TABLE data_table ENGINE=Aria")
	agenttest.Must(t, errors.Join(err, single.Close()))
	stop := s.write()

	a.Framedb("storage update "+instance+" --copies 3 --wait 5m", 0, "ready", "3/3")
	s.awaitPuts()
	a.Framedb("export", 0, "copies: 3")
	a.Framedb("storage update "+instance+" --copies 1", 4, "cannot go back to one copy")

	// A drain moves only the active role.
	drained, _ := s.roles()
	a.Framedb("node drain "+string(drained.Name), 0, "framedb storage move "+instance+" --from "+string(drained.Name))
	s.await("another member is active", func(p *wire.PersistentInstance) bool {
		return slices.ContainsFunc(p.Members, func(m wire.StorageMember) bool { return m.Active && m.Node != drained.Name })
	})
	s.awaitPuts()

	s.Add("n4").StartReady()
	agenttest.Must(t, s.CatchUp())
	s.moveTwiceWithOneKey(a, drained)
	testkit.Until(t, "the previous copy is deleted", testkit.Holds(func() bool { return memberDir(drained) == "" }))
	s.awaitPuts()

	if failures := stop(); len(failures) > 0 {
		t.Errorf("got %d failed puts, want none; the first: %v", len(failures), failures[0])
	}
	s.checkMembers(3)
}

// moveTwiceWithOneKey moves a member to n4, and repeats that request when it has succeeded.
func (s *site) moveTwiceWithOneKey(a, from *agenttest.Agent) {
	s.t.Helper()
	ctx := client.WithRequestID(s.t.Context(), "one-move")
	move := func() error {
		_, err := a.Client().MoveStorage(ctx, instance, wire.MoveStorage{From: from.Name, To: "n4"}, 0)
		return err
	}

	testkit.Eventually(s.t, move) // gossip may not have brought the room of n4 yet
	s.await("n4 has a complete member", func(p *wire.PersistentInstance) bool {
		return slices.ContainsFunc(p.Members, func(m wire.StorageMember) bool { return m.Node == "n4" && m.Complete })
	})
	if err := move(); err != nil {
		s.t.Errorf("got %v for the repeated move, want its first result", err)
	}
}
