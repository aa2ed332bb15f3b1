package upgrades

import (
	"fmt"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// A subject is one kind of stored data.
type subject struct {
	name string
	// since is the first data format that has it.
	since int
	// store lets the release store it, and returns the function that reads it with today's version.
	store func(*site) (read func())
}

// subjects are stored and read in this order. Later ones use the clusters, the instance and the bucket.
var subjects = []subject{
	{"clusters", 1, storeClusters},
	{"frames", 1, storeFrames},
	{"instance", 1, storeInstance},
	{"backups", 1, storeBackups},
	{"named group", 1, storeNamedGroup},
	{"permanent group", 2, storePermanentGroup},
	{"recordings", 3, storeRecordings},
	{"stages", 4, storeStages},
	{"progress file", 4, storeProgress},
	{"named data", 5, storeNamedData},
	{"bucket", 6, storeBucket},
	{"results", 6, storeResults},
	{"link", 7, storeLink},
	{"checkpoints", 10, storeCheckpoints},
	{"spool", 1, storeSpool}, // it freezes the servers of the second node
}

// sqliteSubjects are those of a single agent without MariaDB.
var sqliteSubjects = []subject{
	{"bucket", 8, storeBucket},
	{"results", 8, storeResults},
	{"link", 8, storeLink},
}

func TestStoredDataOpens(t *testing.T) {
	eachFormat(t, 1, func(t *testing.T, format int) {
		s := startServers(t, format)
		read := s.store(subjects)

		// The servers of the first node outlive their agent. Those of the second have only their files.
		s.second.KillServers()
		s.Upgrade()

		read()
		s.awaitFormat(s.Agents...)
		s.removeBucket()
	})
}

func TestStoredDataOpensInSQLite(t *testing.T) {
	eachFormat(t, 8, func(t *testing.T, format int) {
		s := startWithoutMariaDB(t, format)
		read := s.store(sqliteSubjects)

		s.Upgrade()
		read()
		s.awaitFormat(s.first)
		s.removeBucket()
	})
}

func TestStoredDataOpensOnANodeThatReturnsLater(t *testing.T) {
	t.Parallel()
	s := startServers(t, agenttest.LatestFormat)
	read := s.store([]subject{{"clusters", 1, storeClusters}, {"bucket", 6, storeBucket}})

	first, absent, third := s.Agents[0], s.Agents[1], s.Agents[2]
	absent.KillServers()
	for _, a := range s.Agents {
		a.MustStop()
		a.Binary = agenttest.Binary()
	}

	agenttest.Must(t, third.Start())
	first.StartReady()
	s.awaitFormat(first, third)
	first.AwaitOutput("source map later --node-tag kept", 0)

	s.StartReady()
	read()
	s.awaitFormat(absent)
	testkit.Eventually(t, func() error { return absent.TryFramedb(t.Context(), "source list", 0, "later") })
}

// eachFormat runs a test for each released data format from the given one on.
func eachFormat(t *testing.T, since int, test func(t *testing.T, format int)) {
	t.Parallel()
	for format := since; format <= agenttest.LatestFormat; format++ {
		t.Run(fmt.Sprint("format", format), func(t *testing.T) {
			t.Parallel()
			test(t, format)
		})
	}
}

// store lets the release store the subjects that it has, and returns the function that reads all.
func (s *site) store(subjects []subject) (read func()) {
	reads := make([]func(), len(subjects))
	for i, subject := range subjects {
		if s.format >= subject.since {
			s.T.Log("store:", subject.name)
			reads[i] = subject.store(s)
		}
	}

	return func() {
		for i, read := range reads {
			if read != nil {
				s.T.Log("read:", subjects[i].name)
				read()
			}
		}
	}
}
