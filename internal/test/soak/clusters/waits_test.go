package clusters

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestDamagedBackupOfTheMasterNamesItsWayOut(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, agenttest.Binary())
	s.awaitStamp()
	s.powerOff(0, 1, 2)

	folder := filepath.Join(s.dirOf(s.master), "appendonlydir")
	logs, err := filepath.Glob(filepath.Join(folder, "*.incr.aof"))
	agenttest.Must(t, err)
	for _, path := range logs {
		commands, err := os.ReadFile(path)
		agenttest.Must(t, err)
		agenttest.Must(t, os.WriteFile(path, append([]byte("*1\r\n$7\r\nDAMAGED\r\n"), commands...), 0o600))
	}

	s.StartReady()
	s.Agents[0].AwaitStatus(6, "`mv "+folder+" "+folder+".damaged-1`")
	agenttest.Must(t, os.Rename(folder, folder+".damaged-1"))
	outages{site: s}.check()
}

func TestMasterThatLosesItsBackupAtItsStartOverwritesNoCopy(t *testing.T) {
	t.Parallel()
	server, err := exec.LookPath("redis-server")
	agenttest.Must(t, err)

	// This redis-server deletes a marked backup after the agent has chosen it.
	programs := t.TempDir()
	const script = "#!/bin/sh\ncase $1 in *redis.conf) [ ! -e appendonlydir/marked ] || rm -r appendonlydir; esac\nexec '%s' \"$@\"\n"
	agenttest.Must(t, os.WriteFile(filepath.Join(programs, "redis-server"), fmt.Appendf(nil, script, server), 0o700))

	for _, nodes := range []int{1, siteSize} {
		t.Run(fmt.Sprint("nodes=", nodes), func(t *testing.T) {
			t.Parallel()
			s := newSite(t, nodes, agenttest.Binary())
			s.awaitStamp()
			s.powerOff(0, 1, 2)

			mark := filepath.Join(s.dirOf(s.master), "appendonlydir", "marked")
			agenttest.Must(t, os.WriteFile(mark, nil, 0o600))
			a := s.agentOf(s.master)
			a.Env = append(a.Env, "PATH="+programs+":"+os.Getenv("PATH"))

			outages{site: s}.check()
			if _, err := os.Stat(mark); err == nil {
				t.Error("got the marked backup, want it deleted")
			}
		})
	}
}

// Sentinel promotes no replica that was disconnected for ten times down_after_ms.
func TestStalemateEndsWithTheNewestBackup(t *testing.T) {
	testkit.Wide(t)
	t.Parallel()
	s := newSite(t, 1, agenttest.Binary())
	s.awaitStamp()

	replicas := []int{(s.master + 1) % siteSize, (s.master + 2) % siteSize}
	for _, replica := range replicas {
		s.disconnect(replica)
	}
	s.write(0)
	for _, replica := range replicas {
		s.awaitDisconnection(replica, 20)
	}
	s.Agents[0].Framedb("cluster update orders --down-after 1s --wait 0", 5, "the work continues")
	for member := range siteSize {
		s.awaitDownAfter(member, "1000")
	}

	s.powerOff(s.master)
	outages{site: s}.check()
	agenttest.Must(t, agenttest.ContainsAll(s.Agents[0].Log.All(), "which Sentinel does not promote"))
}

// awaitDownAfter waits until the owner has passed the setting to a member's Sentinel.
func (s *site) awaitDownAfter(member int, milliseconds string) {
	m := s.members[member]
	sentinel := redis.NewSentinelClient(&redis.Options{
		Addr: net.JoinHostPort(m.Host, strconv.Itoa(m.SentinelPort)), Password: s.Agents[0].Password(), Protocol: 2,
	})
	defer sentinel.Close()

	testkit.Until(s.T, "Sentinel has the new down-after", func() error {
		master, err := sentinel.Master(s.T.Context(), "mymaster").Result()
		if got := master["down-after-milliseconds"]; got != milliseconds {
			return fmt.Errorf("got %q, %v, want %s", got, err, milliseconds)
		}
		return nil
	})
}

func (s *site) awaitDisconnection(replica, seconds int) {
	rdb := s.redis(replica)
	defer rdb.Close()

	testkit.Until(s.T, "a long disconnection", testkit.Holds(func() bool {
		lasted, err := strconv.Atoi(rdb.InfoMap(s.T.Context(), "replication").Item("Replication", "master_link_down_since_seconds"))
		return err == nil && lasted >= seconds
	}))
}
