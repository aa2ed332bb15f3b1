package buckets

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// replaceServer starts a new deployment of one agent, which has nothing but the former's data disk.
func (s *site) replaceServer() *agenttest.Deployment {
	d := agenttest.NewDeployment(s.t, 1)
	s.agent = s.server(d.Agents[0], s.agent.BodiesDir())
	d.StartReady()
	return d
}

func TestRecoveryFromLostDisks(t *testing.T) {
	eachWriter(t, func(s *site, isOlder bool) {
		s.awaitRecords()
		s.agent.KillServers()
		agenttest.Must(s.t, os.RemoveAll(s.agent.Dir))
		s.replaceServer()

		if isOlder {
			s.agent.Framedb("bucket adopt corpus", 4, "but not its database", "framedb bucket adopt corpus --node n1 --rebuild")
			s.follow("A lost database")
			s.wantWhole()
			return
		}
		s.follow("A lost system disk")
		s.wantWhole()

		// The database is still running, and must not acknowledge puts into files that are gone.
		s.agent.LoseFolder(s.folder())
		s.agent.AwaitOutput("status", 0, "mount their disk", "framedb bucket remove corpus --keep-data")
		wantRefusal(s.t, putCorpus(s.agent, "lost", 100), "503")

		s.follow("A lost data disk")
		s.wantWhole()
	})
}

// The release has put the database on the system disk, so it outlives the folder.
func TestRecoveryOfAnOlderBucketFromALostDataDisk(t *testing.T) {
	t.Parallel()
	_, released := agenttest.ReleaseOf(t, 6)
	s := newSite(t, released)

	s.agent.LoseFolder(s.folder())
	s.agent.AwaitOutput("status", 0, "mount their disk", "framedb bucket remove corpus --keep-data")
	s.shell("framedb object get corpus/files/small - | cmp - files/small")
	wantRefusal(t, putCorpus(s.agent, "lost", noiseSize), "503")

	s.follow("A lost data disk")
	s.wantWhole()

	if running := s.agent.PIDs("mariadb"); len(running) != 1 {
		t.Errorf("got the databases %v, want only that of the new bucket", running)
	}
	s.shell("test -d " + filepath.Join(s.agent.Dir, "storage", "corpus"))
}

func TestRecoveryInANewDeploymentAndOnANewServer(t *testing.T) {
	eachWriter(t, func(s *site, isOlder bool) {
		former := s.agent
		former.KillServers()
		d := s.replaceServer()
		if isOlder {
			agenttest.Must(s.t, os.Rename(filepath.Join(former.Dir, "storage"), filepath.Join(s.agent.Dir, "storage")))
		}

		s.follow("A lost deployment")
		s.wantWhole()

		if isOlder {
			s.agent.Framedb("bucket remove corpus --keep-data", 0, "storage/corpus")
			s.shell("mv " + filepath.Join(s.agent.Dir, "storage", "corpus") + " " + filepath.Join(s.folder(), "database"))
			s.agent.Framedb("bucket adopt corpus", 0, "ready")
		}

		retired := s.agent
		s.agent = s.server(d.Add("n2"), s.t.TempDir())
		d.StartReady()
		s.follow("A bucket to move", "n1:"+shownBodies, retired.BodiesDir())
		s.wantWhole()

		s.agent.AwaitOutput("status", 0, "on node n1 has", "is a copy of bucket corpus, which is on node n2")
		if left := retired.PIDs("mariadb"); len(left) > 0 {
			s.t.Errorf("got the processes %v on the retired server, want its database to have ended", left)
		}
	})
}
