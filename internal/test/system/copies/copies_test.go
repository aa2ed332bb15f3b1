package copies

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestCopiesSurviveTheActiveNodeWithItsDisk(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3)
	s.create()
	stop := s.write()

	active, standbys := s.roles()
	for _, m := range s.awaitComplete(3).Members {
		db := s.connect(m.Address, true)
		_, err := db.ExecContext(t.Context(), "DELETE FROM data_table WHERE `key` = 'none'")
		db.Close()
		if (err == nil) != m.Active {
			t.Errorf("%s: got %v for a write, want that only the active member takes it", m.Node, err)
		}
	}

	died := time.Now()
	active.KillServers()
	agenttest.Must(t, os.RemoveAll(active.Dir))
	s.awaitPuts()
	t.Logf("puts work again after %v", time.Since(died).Round(100*time.Millisecond))

	survivor := standbys[0]
	survivor.AwaitOutput("storage list", 0, "2/3")
	survivor.AwaitStatus(6, "2 of its 3 copies", "on "+string(active.Name), "no other node can take its copy")

	// A removed node's copy is made again without a command.
	fresh := s.Add("n4")
	fresh.StartReady()
	survivor.AwaitOutput("node remove "+string(active.Name)+" --yes", 0)
	s.awaitComplete(3)
	s.awaitPuts()

	if failures := stop(); len(failures) > 0 {
		t.Errorf("got %d failed puts, want none; the first: %v", len(failures), failures[0])
	}
	s.checkMembers(3)

	survivor.Framedb("storage remove "+instance+" --yes --wait 5m", 0)
	for _, a := range append(standbys, fresh) {
		if dir, pids := memberDir(a), a.PIDs("mariadbd"); dir != "" || len(pids) > 0 {
			t.Errorf("%s: got the directory %q and the servers %v after the removal, want none", a.Name, dir, pids)
		}
	}
}

func TestCopiesStartByThemselvesAfterAPowerCut(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3)
	disks := s.mountDisks()
	s.create()

	// The standbys have not synced the last puts, so they must wait for the active member.
	stop := s.write()
	active, standbys := s.roles()
	s.cutPower(disks)
	stop()

	s.startAgents(standbys...)
	s.await("it names the writer", func(p *wire.PersistentInstance) bool {
		return strings.Contains(p.Status.AddressReason, "waits for the member on "+string(active.Name)+", which may be the only one with the last writes")
	})

	s.startAgents(active)
	stop = s.write()
	stop()
	s.checkMembers(3)
}

func (s *site) mountDisks() (disks []agenttest.Disk) {
	for _, a := range s.Agents {
		disks = append(disks, a.MountDisk())
	}
	return disks
}

// cutPower ends all processes before any disk, so that no member outlives another for long.
func (s *site) cutPower(disks []agenttest.Disk) {
	for _, a := range s.Agents {
		a.PowerOff()
	}
	for _, disk := range disks {
		disk.CutPower()
	}
}

// startAgents does not wait for each agent before the next, because one alone finds no leader.
func (s *site) startAgents(agents ...*agenttest.Agent) {
	s.t.Helper()
	for _, a := range agents {
		agenttest.Must(s.t, a.Start())
	}
	for _, a := range agents {
		agenttest.Must(s.t, a.WaitReady())
	}
}

func TestCopiesRefuseWhatCannotBeMet(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3)
	s.Agents[2].Env = []string{agenttest.WithoutMariaDB}
	s.StartReady()

	a := s.Agents[0]
	const create = "storage create " + instance + " --node-tag site "
	for flags, want := range map[string]string{
		"--copies 3":                 "three nodes with the tag site, and 2 can take one; n3 lacks Galera",
		"--copies 2":                 "give 1 or 3",
		"--copies 3 --tikv 3":        "no PD and no TiKV",
		"--copies 3 --external db:1": "an external database decides",
		`--copies 3 --parameters {"tidb":{"loose-wsrep-on":false}}`: "is set by FrameDB",
	} {
		output, code := a.Execute(t.Context(), strings.Fields(create+flags)...)
		if code == 0 || !strings.Contains(output, want) {
			t.Errorf("%s: got %d and %q, want a refusal with %q", flags, code, output, want)
		}
	}

	testkit.Eventually(t, testkit.Holds(func() bool {
		all, err := a.Client().PersistentInstances(t.Context())
		return err == nil && len(all) == 0
	}))
}
