package process_test

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/test/testkit"
)

func TestKilledReplicaComesBackAsReplica(t *testing.T) {
	fx := newFixture(t)
	members := fx.create("alpha", specWithoutFailover(3))
	pid := fx.pid(members[2].Redis)
	fx.kill("alpha", members[2].Redis)
	if reason := fx.observe("alpha")[2].Redis.Reason; !strings.Contains(reason, "killed by signal 9") {
		t.Errorf("reason is %q", reason)
	}
	if _, err := os.Stat(fmt.Sprintf("/proc/%d", pid)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the killed process is still in the table: %v", err)
	}
	fx.apply("alpha", specWithoutFailover(3))
	if m := fx.synced("alpha", 3); m.Ordinal != 0 {
		t.Errorf("%s is the master now", m.ID)
	}
	after := fx.observe("alpha")
	if after[2].Redis.Port != members[2].Redis.Port {
		t.Errorf("the port changed from %d to %d", members[2].Redis.Port, after[2].Redis.Port)
	}
}

// TestKilledMasterNeverWipesItsReplicas kills it as soon as it has data, when
// the Sentinels had no time yet to find the replicas by themselves.
func TestKilledMasterNeverWipesItsReplicas(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t)
	members := fx.create("alpha", specWithoutFailover(3))
	fx.do(members[0].Redis, "SET", "frame", "content")
	fx.hasFrame(members)
	fx.kill("alpha", members[0].Redis)
	fx.apply("alpha", specWithoutFailover(3))
	if m := fx.observe("alpha")[0]; m.Redis.Running || !strings.Contains(m.Redis.Reason, "promote") {
		t.Fatalf("right after its death the master runs or waits for something else: %+v", m.Redis)
	}
	for _, m := range members {
		fx.do(m.Sentinel, "SENTINEL", "SET", "mymaster", "down-after-milliseconds", spec(3).DownAfter)
	}
	fx.eventually(func() error {
		fx.apply("alpha", specWithoutFailover(3))
		if m := fx.observe("alpha")[0]; !m.Redis.Running {
			return errors.New(m.Redis.Reason)
		}
		return nil
	})
	if m := fx.synced("alpha", 3); m.Ordinal == 0 {
		t.Error("member 0 is master again")
	}
	for _, m := range fx.observe("alpha") {
		if got := fx.do(m.Redis, "GET", "frame"); got != "content" {
			t.Errorf("%s has %q", m.ID, got)
		}
	}
}

// hasFrame waits until all members have the key "frame".
func (fx *fixture) hasFrame(members []deploy.Member) {
	fx.t.Helper()
	fx.eventually(func() error {
		for _, m := range members {
			if got, err := fx.command(m.Redis, "GET", "frame"); got != "content" {
				return fmt.Errorf("%s has %q, %v", m.ID, got, err)
			}
		}
		return nil
	})
}

// The restarted Sentinels cannot discover the replicas through the dead master.
func TestClusterRecoversAfterMasterAndSentinelsDie(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t)
	members := fx.create("alpha", spec(3))
	fx.do(members[0].Redis, "SET", "frame", "content")
	fx.hasFrame(members)
	fx.kill("alpha", members[0].Redis, members[0].Sentinel, members[1].Sentinel, members[2].Sentinel)
	fx.eventually(func() error {
		fx.apply("alpha", spec(3))
		if m := fx.observe("alpha")[0]; !m.Redis.Running {
			return errors.New(m.Redis.Reason)
		}
		return nil
	})
	if m := fx.synced("alpha", 3); m.Ordinal == 0 || fx.do(m.Redis, "GET", "frame") != "content" {
		t.Errorf("%s is master, with the frame or without", m.ID)
	}
}

// killEverything kills all processes of a cluster.
func (fx *fixture) killEverything(name wire.ClusterName) {
	fx.t.Helper()
	var all []int
	for _, pid := range fx.pids(name) {
		all = append(all, pid)
	}
	for _, pid := range all {
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			fx.t.Fatal(err)
		}
	}
	fx.eventually(func() error {
		for _, m := range fx.observe(name) {
			if m.Redis.Running || m.Sentinel.Running {
				return fmt.Errorf("%+v still runs", m)
			}
		}
		return nil
	})
}

func TestClusterRecoversAfterAllProcessesDie(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t)
	members := fx.create("alpha", specWithoutFailover(3))
	// Member 1 is master when all die, and is again afterwards.
	fx.do(members[0].Redis, "CONFIG", "SET", "replica-priority", "0")
	fx.do(members[2].Redis, "CONFIG", "SET", "replica-priority", "0")
	fx.failover("alpha", 1)
	fx.do(fx.observe("alpha")[1].Redis, "SET", "frame", "content")
	ids, epochs := fx.sentinelIDs("alpha"), fx.epochs("alpha")
	fx.killEverything("alpha")
	fx.open()
	fx.apply("alpha", specWithoutFailover(3))
	if m := fx.synced("alpha", 3); m.Ordinal != 1 {
		t.Errorf("%s is the master, want member 1", m.ID)
	}
	if after := fx.sentinelIDs("alpha"); !maps.Equal(ids, after) {
		t.Errorf("the Sentinels were %v and are %v", ids, after)
	}
	if after := fx.epochs("alpha"); epochs[0] == "0" || !slices.Equal(epochs, after) {
		t.Errorf("the config-epochs were %v and are %v", epochs, after)
	}
	// Without backup the frames are gone, also those that a full copy had left
	// on a replica's disk.
	for _, m := range fx.observe("alpha") {
		if _, err := fx.command(m.Redis, "GET", "frame"); !errors.Is(err, redis.Nil) {
			t.Errorf("%s has the frame again, or %v", m.ID, err)
		}
	}
}

// specWithoutFailover is spec without a failover during the test.
func specWithoutFailover(replicas int) wire.ClusterSpec {
	s := spec(replicas)
	s.DownAfter = 60_000
	return s
}

func (fx *fixture) failover(name wire.ClusterName, to int) {
	fx.t.Helper()
	fx.eventually(func() error {
		members := fx.observe(name)
		if role, err := fx.command(members[to].Redis, "INFO", "replication"); err != nil || strings.Contains(role, "role:master") {
			return err
		}
		_, err := fx.command(members[0].Sentinel, "SENTINEL", "FAILOVER", "mymaster")
		return fmt.Errorf("member %d is no master yet: %v", to, err)
	})
	fx.synced(name, len(fx.observe(name)))
	fx.eventually(func() error {
		members := fx.observe(name)
		for _, m := range members {
			c := client(m.Sentinel, password)
			reply := fmt.Sprint(c.Do(fx.ctx, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster").Val())
			c.Close()
			if want := fmt.Sprintf("[%s %d]", fx.cfg.Host, members[to].Redis.Port); reply != want {
				return fmt.Errorf("the Sentinel of %s says %s, want %s", m.ID, reply, want)
			}
		}
		return nil
	})
}

// epochs are the master's config-epochs as the Sentinels have them.
func (fx *fixture) epochs(name wire.ClusterName) []string {
	fx.t.Helper()
	var epochs []string
	for _, m := range fx.observe(name) {
		c := client(m.Sentinel, password)
		_, rest, _ := strings.Cut(fmt.Sprint(c.Do(fx.ctx, "SENTINEL", "MASTER", "mymaster").Val()), "config-epoch ")
		c.Close()
		epoch, _, _ := strings.Cut(rest, " ")
		epochs = append(epochs, epoch)
	}
	return epochs
}

func (fx *fixture) sentinelIDs(name wire.ClusterName) map[string]bool {
	fx.t.Helper()
	ids := map[string]bool{}
	for _, m := range fx.observe(name) {
		ids[fx.do(m.Sentinel, "SENTINEL", "MYID")] = true
	}
	if len(ids) != len(fx.observe(name)) {
		fx.t.Errorf("the Sentinels' IDs are %v", ids)
	}
	return ids
}

func TestBackupKeepsFramesWhenEverythingDied(t *testing.T) {
	fx := newFixture(t)
	s := specWithoutFailover(3)
	s.Backup = true
	members := fx.create("alpha", s)
	fx.do(members[0].Redis, "SET", "frame", "content")
	fx.eventually(func() error {
		info := fx.do(members[0].Redis, "INFO", "persistence")
		if !strings.Contains(info, "aof_pending_bio_fsync:0") || !strings.Contains(info, "aof_enabled:1") {
			return errors.New(info)
		}
		return nil
	})
	fx.killEverything("alpha")
	fx.apply("alpha", s)
	fx.synced("alpha", 3)
	for _, m := range fx.observe("alpha") {
		if got := fx.do(m.Redis, "GET", "frame"); got != "content" {
			t.Errorf("%s has %q", m.ID, got)
		}
	}
}

func TestLeavingMasterStaysUntilAnotherIsPromoted(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t)
	fx.create("alpha", specWithoutFailover(2))
	fx.failover("alpha", 1)
	fx.apply("alpha", specWithoutFailover(1))
	members := fx.observe("alpha")
	if len(members) != 2 || !members[1].Redis.Running || !strings.Contains(members[1].Redis.Reason, "still the master") {
		t.Fatalf("the leaving master: %+v", members)
	}
	fx.killEverything("alpha")
	fx.apply("alpha", specWithoutFailover(1)) // nobody but the leaving master may start first
	fx.synced("alpha", 2)
	fx.failover("alpha", 0)
	fx.apply("alpha", specWithoutFailover(1))
	if members := fx.observe("alpha"); len(members) != 1 || members[0].Redis.Reason != "" {
		t.Errorf("after the failover: %+v", members)
	}
	fx.synced("alpha", 1)
}

// No member has data, so a wait would protect nothing, and never end.
func TestEmptyMembersStartAnewWhenMasterIsUnknown(t *testing.T) {
	fx := newFixture(t)
	fx.create("alpha", specWithoutFailover(2))
	fx.killEverything("alpha")
	for i := range 2 {
		if err := os.Remove(filepath.Join(fx.cfg.Dir, "alpha", fmt.Sprint(i), "sentinel.conf")); err != nil {
			t.Fatal(err)
		}
	}
	fx.apply("alpha", specWithoutFailover(2))
	if master := fx.synced("alpha", 2); master.Ordinal != 0 {
		t.Errorf("got the master %s, want the first member", master.ID)
	}
}

func TestLostSentinelLearnsMasterFromOthers(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t)
	members := fx.create("alpha", specWithoutFailover(3))
	fx.do(members[1].Redis, "CONFIG", "SET", "replica-priority", "0")
	fx.failover("alpha", 2)
	fx.kill("alpha", members[1].Sentinel)
	if err := os.Remove(filepath.Join(fx.cfg.Dir, "alpha", "1", "sentinel.conf")); err != nil {
		t.Fatal(err)
	}
	fx.apply("alpha", specWithoutFailover(3))
	master := fx.synced("alpha", 3)
	if got := fmt.Sprint(fx.sentinelMaster(1)); !strings.Contains(got, fmt.Sprint(master.Redis.Port)) {
		t.Errorf("the new Sentinel names %s, want port %d", got, master.Redis.Port)
	}
	if epochs := fx.epochs("alpha"); epochs[0] == "0" || epochs[1] != epochs[0] {
		t.Errorf("the config-epochs are %v", epochs)
	}
}
