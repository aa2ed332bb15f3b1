//go:build replicated

package copies

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestCopiesReturnInEachOrder(t *testing.T) {
	s := newSite(t, 3)
	disks := s.mountDisks()
	s.create()

	for _, order := range [][3]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}} {
		stop := s.write()
		active, standbys := s.roles()
		agents := append(standbys, active)
		s.cutPower(disks)
		stop()

		// The last one comes when the others have found that they must wait for it.
		last := agents[order[2]]
		s.startAgents(agents[order[0]], agents[order[1]])
		s.await("it waits for the last member", func(p *wire.PersistentInstance) bool {
			return strings.Contains(p.Status.AddressReason, "for the member on "+string(last.Name)+", which")
		})

		s.startAgents(last)
		s.write()()
		s.checkMembers(3)
	}

	// A change of Galera's view advances the position without a write. A start after it must not take the disks for older ones.
	_, standbys := s.roles()
	standbys[0].KillServers()
	s.awaitComplete(2)
	s.startAgents(standbys[0])
	s.awaitComplete(3)
	s.cutPower(disks)
	s.startAgents(s.Agents...)
	s.write()()
	s.checkMembers(3)
}

func TestCopiesGiveAStandbyThatMissedTheStartAFullCopy(t *testing.T) {
	s := newSite(t, 3)
	disks := s.mountDisks()
	s.create()

	stop := s.write()
	active, standbys := s.roles()
	s.cutPower(disks)
	stop()

	s.startAgents(active, standbys[0])
	stop = s.write()
	s.startAgents(standbys[1])
	s.awaitComplete(3)
	stop()
	s.checkMembers(3)

	if conf, _ := os.ReadFile(filepath.Join(memberDir(standbys[1]), "mariadbd.conf")); strings.Contains(string(conf), "wsrep_start_position") {
		t.Error("got a start at the position of the member that was absent, want a full copy")
	}
}

func TestCopiesNeedForceWithoutTheWritersDisk(t *testing.T) {
	s := newSite(t, 3)
	s.create()
	s.write()()
	s.checkMembers(3)

	active, standbys := s.roles()
	for _, a := range s.Agents {
		a.KillServers()
	}
	s.startAgents(standbys...)

	a := standbys[0]
	p := s.await("it names the writer", func(p *wire.PersistentInstance) bool { return strings.Contains(p.Status.AddressReason, "--force") })
	a.Framedb("storage move "+instance+" --from "+string(active.Name)+" --to "+string(active.Name), 4, "needs two other complete copies")

	advice := strings.Split(p.Status.AddressReason, "`")[1]
	a.Framedb(strings.TrimPrefix(advice, "framedb ")+" --wait 1s", 5)
	s.write()()
	a.AwaitStatus(6, "may have lost its last writes")

	// Its disk may have writes that the instance has lost, so they are kept.
	s.startAgents(active)
	s.checkMembers(3)
	if kept, _ := filepath.Glob(filepath.Join(memberDir(active), "data.era-*")); len(kept) != 1 {
		t.Errorf("got the databases %v that were set aside, want one", kept)
	}
}

func TestCopiesReplaceAMissingDirectoryOnlyOnRequest(t *testing.T) {
	s := newSite(t, 3)
	s.create()
	stop := s.write()

	active, _ := s.roles()
	active.KillServers()
	agenttest.Must(t, os.RemoveAll(memberDir(active)))
	s.startAgents(active)

	move := fmt.Sprintf("storage move %s --from %s --to %[2]s", instance, active.Name)
	active.AwaitStatus(6, "is missing: mount its disk", move)
	active.Framedb(move+" --wait 5m", 0)
	s.awaitPuts()
	stop()
	s.checkMembers(3)
}

func TestCopiesKillAMemberWhoseDiskHangs(t *testing.T) {
	s := newSite(t, 3)
	disks := s.mountDisks()
	s.create()
	stop := s.write()

	active, standbys := s.roles()
	for _, victim := range []*agenttest.Agent{standbys[0], active} {
		s.awaitComplete(3)
		disk := disks[victim.Name[1]-'1']
		disk.Freeze()

		// The other agents' views are the only ones that advance.
		healthy := standbys[1]
		agenttest.Must(t, testkit.TryEvery(time.Second, patience, func() error { return healthy.TryFramedb(t.Context(), "storage list", 0, "2/3") }))
		s.awaitPuts()
		disk.Thaw()
		agenttest.Must(t, testkit.TryEvery(time.Second, patience, func() error { return healthy.TryFramedb(t.Context(), "storage list", 0, "3/3") }))
	}

	stop()
	s.checkMembers(3)
}

func TestCopiesFailNoPutInARollingRestart(t *testing.T) {
	s := newSite(t, 3)
	s.create()
	stop := s.write()

	for _, a := range s.Agents {
		a.MustStop()
		s.awaitPuts()
		a.StartReady()
		agenttest.Must(t, s.CatchUp())
		s.awaitComplete(3)
	}

	// New parameters restart one member at a time, and a new password restarts none.
	a := s.Agents[0]
	a.Framedb("storage update "+instance+` --parameters {"tidb":{"max_connections":777}}`, 0)
	agenttest.Must(t, testkit.TryEvery(time.Second, patience, func() error { return s.checkVariable("max_connections", "777") }))

	s.password = "another-password"
	a.Framedb("storage password "+instance+" --file "+agenttest.File(t, s.password), 0)
	s.awaitPuts()

	if failures := stop(); len(failures) > 0 {
		t.Errorf("got %d failed puts, want none; the first: %v", len(failures), failures[0])
	}
	s.checkMembers(3)
}

// checkVariable returns an error unless a system variable has a value on all members.
func (s *site) checkVariable(name, want string) error {
	for _, m := range s.awaitComplete(3).Members {
		db := s.connect(m.Address, false)
		var got string
		err := db.QueryRowContext(s.t.Context(), "SELECT @@global."+name).Scan(&got)
		db.Close()

		if err != nil || got != want {
			return fmt.Errorf("%s: got %q and %v for %s, want %q", m.Node, got, err, name, want)
		}
	}
	return nil
}
