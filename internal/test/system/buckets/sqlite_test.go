package buckets

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func newSQLiteSite(t *testing.T) *site {
	t.Helper()
	s := newSite(t, agenttest.Binary(), agenttest.WithoutMariaDB)
	s.agent.AwaitEngine("corpus", wire.EngineSQLite)
	return s
}

func (s *site) sqliteFile() string { return filepath.Join(s.folder(), "sqlite", s.identity+".db") }

func TestSQLiteRecoversFromLostDisks(t *testing.T) {
	t.Parallel()
	s := newSQLiteSite(t)

	s.agent.LoseDisk()
	s.replaceServer()
	s.follow("A lost system disk")
	s.wantWhole()

	// The file is still open, and must not take puts that no disk keeps.
	s.agent.LoseFolder(s.folder())
	s.agent.AwaitOutput("status", 0, "mount their disk", "framedb bucket remove corpus --keep-data")
	wantRefusal(t, putCorpus(s.agent, "lost", 100), "503")

	s.follow("A lost data disk")
	s.wantWhole()

	s.agent.Framedb("bucket remove corpus --yes", 0)
	if left, _ := filepath.Glob(filepath.Join(s.agent.BodiesDir(), "corpus.*")); len(left) > 0 {
		t.Errorf("got %v after the removal, want nothing", left)
	}
}

func TestSQLiteDamageIsNamedAndRebuilt(t *testing.T) {
	t.Parallel()
	s := newSQLiteSite(t)
	s.awaitRecords()
	s.agent.MustStop()

	// The last page belongs to a table that a start does not read.
	content, err := os.ReadFile(s.sqliteFile())
	agenttest.Must(t, err)
	content[len(content)-100] ^= 1
	agenttest.Must(t, os.WriteFile(s.sqliteFile(), content, 0o600))

	s.agent.StartReady()
	s.agent.AwaitOutput("bucket check corpus", 5, "is damaged", "a page is wrong")
	s.agent.AwaitOutput("status", 0, "the database of bucket corpus is damaged", "framedb bucket repair corpus")

	s.agent.FollowOutput("status", 0, "framedb bucket repair")
	s.wantWhole()
	s.agent.AwaitStatus(0)
	s.shell("test -f " + s.folder() + "/.set-aside-sqlite-*/" + s.identity + ".db")

	// A personal agent leaves such a schedule in the folder. An agent of data format 7 would not apply it.
	s.agent.Framedb("bucket remove corpus --keep-data", 0)
	s.shell(`sed -i 's|"spec": {|&"backup": {"schedule": "@daily", "target": "/usb"},|' ` + s.folder() + "/bucket.json")
	s.shell("grep /usb " + s.folder() + "/bucket.json")
	s.agent.Framedb("bucket adopt corpus", 0)
	if plan := s.agent.Storage("corpus")["backup"]; plan != nil {
		t.Errorf("got the schedule %v, want none with a path", plan)
	}
}

func TestSQLiteConvertsWhenASecondNodeJoins(t *testing.T) {
	t.Parallel()
	s := newSQLiteSite(t)
	first := s.agent

	d := first.Deployment()
	second := d.Add("n2", "FRAMEDB_NODE_TAG=site")
	d.StartReady()

	const remedy = "apt-get install mariadb-server-core"
	second.AwaitOutput("status", 0, "bucket corpus is in SQLite, so only the agent on node n1 serves it", remedy)
	wantRefusal(t, putCorpus(second, "elsewhere", 100), "503", "node n1", "framedb status")
	s.wantWhole()

	first.MustStop()
	s.env = nil
	s.server(first, first.BodiesDir()).StartReady()
	second.AwaitEngine("corpus", wire.EngineMariaDB)

	s.agent = second
	s.wantWhole()
	second.Framedb("bucket check corpus", 0)
	second.AwaitStatus(0)
}

func TestSQLiteIsTheDefaultBesideAnInstalledMariaDB(t *testing.T) {
	t.Parallel()
	s := newSite(t, agenttest.Binary(), agenttest.DefaultEngine)
	s.agent.AwaitEngine("corpus", wire.EngineSQLite)

	d := s.agent.Deployment()
	s.agent = d.Add("n2", "FRAMEDB_NODE_TAG=site")
	d.StartReady()

	s.agent.AwaitEngine("corpus", wire.EngineMariaDB)
	s.wantWhole()
}

func TestSQLiteFolderOfALaptopIsAdoptedByServers(t *testing.T) {
	t.Parallel()
	s := newSQLiteSite(t)
	s.agent.MustStop()
	laptop := s.folder()

	s.env = nil
	d := agenttest.NewDeployment(t, 2)
	other := s.server(d.Agents[1], t.TempDir())
	s.agent = s.server(d.Agents[0], t.TempDir())
	d.StartReady()

	s.shell("cp -a " + laptop + " " + s.agent.BodiesDir())
	s.agent.Framedb("bucket adopt corpus --node n1", 0)
	other.AwaitEngine("corpus", wire.EngineMariaDB)

	s.agent = other
	s.wantWhole()
}

func TestSQLiteOnAFullDiskRefusesPutsAndTakesDeletes(t *testing.T) {
	t.Parallel()
	a := agenttest.New(t, agenttest.WithoutMariaDB, "FRAMEDB_STORAGE_MIN_FREE=4194304")
	a.LimitDisk("96m")
	a.StartReady()
	overTCP := " --addr " + a.Addr()
	a.Framedb("bucket create corpus"+overTCP, 0)
	for i := range 10 {
		agenttest.Must(t, putCorpus(a, fmt.Sprint(i), 100_000))
	}

	a.FillDisk()
	a.AwaitOutput("status"+overTCP, 0, "corpus refuses puts", "Other files take", "of its 96 MiB")

	// The status may be that of a nearly full disk, and the database may learn the reason after it.
	testkit.Eventually(t, func() error {
		return agenttest.ContainsAll(fmt.Sprint(putCorpus(a, "more", 100_000)), "other files take")
	})
	wantRefusal(t, putCorpus(a, "more", 100_000), "507", "storage_min_free")

	for i := range 9 {
		a.Framedb(fmt.Sprint("object rm corpus/", i, overTCP), 0)
	}
	testkit.Eventually(t, func() error { return putCorpus(a, "more", 100_000) })
	agenttest.Must(t, checkCorpus(a, "9", 100_000))
}
