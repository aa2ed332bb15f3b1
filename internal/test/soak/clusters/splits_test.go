package clusters

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestLedgerSurvivesStallsAndMovingSplits(t *testing.T) {
	testkit.Wide(t)
	t.Parallel()
	s := newSplits(t, testkit.Random(t))
	steps := []func(){s.stallMaster, s.cutMasterBriefly, s.moveSplit, s.moveSplitToALaggard}

	// All rounds share one cluster, so its members collect many histories.
	until := time.Now().Add(testkit.SoakLength(t))
	for more := true; more; more = time.Now().Before(until) {
		for _, i := range s.random.Perm(len(steps)) {
			steps[i]()
			s.check()
		}
	}
}

// splits is a cluster across three servers with default timers. A writer on each server makes default puts.
type splits struct {
	*agenttest.Lab
	random *rand.Rand
	redis  map[int]*redis.Client // by server, from 1
	master int                   // as of the last check

	mu     sync.Mutex
	ledger []objects.Key // guarded by mu
}

func newSplits(t *testing.T, random *rand.Rand) *splits {
	s := &splits{Lab: agenttest.NewLab(t, siteSize), random: random, redis: map[int]*redis.Client{}}
	d := s.Deployment()
	for _, a := range d.Agents {
		a.Env = []string{"FRAMEDB_NODE_TAG=site"}
	}
	d.StartReady()
	d.Agents[0].AwaitOutput("cluster create orders --node-tag site --across-nodes --wait 2m", 0)

	var row wire.Cluster
	api := d.Agents[0].Client()
	testkit.Eventually(t, func() (err error) {
		row, err = api.SyncCluster(t.Context(), orders)
		return err
	})

	ctx, cancel := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	for i, a := range d.Agents {
		socket := a.RedisSocket(string(orders.Member(slices.Index(row.Placement, a.Name))))
		s.redis[i+1] = redis.NewClient(&redis.Options{Network: "unix", Addr: socket, Password: a.Password(), Protocol: 2})
		writers.Go(func() { s.write(ctx, a) })
	}
	t.Cleanup(func() {
		cancel()
		writers.Wait()
		for _, rdb := range s.redis {
			rdb.Close()
		}
	})

	s.check()
	return s
}

func (s *splits) write(ctx context.Context, via *agenttest.Agent) {
	for n := 0; retry.Sleep(ctx, 4*writeEvery); n++ {
		key := objects.Key(fmt.Sprint(via.Name, "-", n))
		if via.Ask(http.MethodPut, fmt.Sprintf("/v1/framedbs/%s/objects/%s", orders, key), string(key), new(any)) == nil {
			s.mu.Lock()
			s.ledger = append(s.ledger, key)
			s.mu.Unlock()
		}
	}
}

func (s *splits) acknowledged() []objects.Key {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.ledger)
}

// awaitWrites waits for more puts than the writers can have begun before.
func (s *splits) awaitWrites() {
	s.T.Helper()
	want := len(s.acknowledged()) + 2*siteSize
	testkit.Until(s.T, "acknowledged puts", testkit.Holds(func() bool { return len(s.acknowledged()) >= want }))
}

// replication returns a member's INFO, or nothing if the member does not answer.
func (s *splits) replication(server int) string {
	return s.redis[server].Info(s.T.Context(), "replication").Val()
}

// check waits until all members follow one master, which must have the whole ledger.
func (s *splits) check() {
	s.awaitWrites()
	want := s.acknowledged()

	var keys []string
	testkit.Until(s.T, "one master with two replicas", func() (err error) {
		var all string
		for server, rdb := range s.redis {
			info := s.replication(server)
			if agenttest.ContainsAll(info, "role:master", "min_slaves_good_slaves:2") == nil {
				s.master = server
				keys, err = rdb.Keys(s.T.Context(), "node-*").Result()
				return err
			}
			all += info
		}
		return fmt.Errorf("got %s", all)
	})

	slices.Sort(keys)
	lost := slices.DeleteFunc(slices.Clone(want), func(key objects.Key) bool {
		_, isKept := slices.BinarySearch(keys, string(key))
		return isKept
	})
	if len(lost) > 0 {
		s.T.Fatalf("got %d of %d acknowledged puts, want also %v", len(want)-len(lost), len(want), lost)
	}
	s.T.Logf("server %d is the master, and has all %d puts", s.master, len(want))
}

// anyReplica returns the server of one replica.
func (s *splits) anyReplica() int { return (s.master+s.random.IntN(2))%siteSize + 1 }

// awaitPromotion waits until a replica of the last check acts as a master.
func (s *splits) awaitPromotion() {
	s.T.Helper()
	testkit.Until(s.T, "a promotion", testkit.Holds(func() bool {
		for server := range s.redis {
			if server != s.master && strings.Contains(s.replication(server), "role:master") {
				return true
			}
		}
		return false
	}))
}

func (s *splits) stallMaster() {
	s.T.Log("stall the master until a replica is promoted")
	pid, err := strconv.Atoi(s.redis[s.master].InfoMap(s.T.Context(), "server").Item("Server", "process_id"))
	agenttest.Must(s.T, err)

	agenttest.Must(s.T, syscall.Kill(pid, syscall.SIGSTOP))
	defer syscall.Kill(pid, syscall.SIGCONT)
	s.awaitPromotion()
}

func (s *splits) cutMasterBriefly() {
	s.T.Log("cut the master off until a replica is promoted")
	s.Cut(s.master, true)
	s.awaitPromotion()
	s.Cut(s.master, false)
}

func (s *splits) moveSplit() { s.moveSplitFrom(s.anyReplica()) }

// moveSplitToALaggard makes Sentinel choose as it does if it has not yet reconnected to the other replica.
func (s *splits) moveSplitToALaggard() {
	laggard := s.anyReplica()
	s.T.Logf("make Sentinel prefer server %d", laggard)
	agenttest.Must(s.T, s.redis[laggard].ConfigSet(s.T.Context(), "replica-priority", "50").Err())
	s.moveSplitFrom(laggard)
	agenttest.Must(s.T, s.redis[laggard].ConfigSet(s.T.Context(), "replica-priority", "100").Err())
}

// moveSplitFrom cuts a replica off, and then the master in its place. Writes must resume each time.
func (s *splits) moveSplitFrom(laggard int) {
	s.T.Logf("cut server %d off, and then the master", laggard)
	s.Cut(laggard, true)
	s.awaitWrites()

	s.Cut(s.master, true)
	s.Cut(laggard, false)
	s.awaitPromotion()
	s.awaitWrites()
	s.Cut(s.master, false)
}
