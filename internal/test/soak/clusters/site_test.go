package clusters

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/newest"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

const orders wire.ClusterName = "orders"

const siteSize = 3

// site is a cluster of three members with backup, on one node or across three, and the ledger of its confirmed puts.
type site struct {
	*agenttest.Deployment
	api    *client.Client
	ledger []objects.Key
	puts   int
	disks  []agenttest.Disk // only after mountDisks

	// These are from the last time that the cluster was ready.
	status  wire.ClusterStatus
	members []wire.Resolved
	master  int
}

func newSite(t *testing.T, nodes int, binary string, preparations ...func(*site)) *site {
	s := &site{Deployment: agenttest.NewDeployment(t, nodes, "FRAMEDB_NODE_TAG=site")}
	for _, a := range s.Agents {
		a.Binary = binary
	}
	for _, prepare := range preparations {
		prepare(s)
	}
	s.StartReady()
	s.api = s.Agents[0].Client()

	// A busy machine must cause no failover by Sentinel.
	const create = "cluster create %s --node-tag site --replicas %d --quorum 2 --backup --across-nodes=%v --down-after 1m --wait %v"
	s.Agents[0].Framedb(fmt.Sprintf(create, orders, siteSize, nodes > 1, testkit.PollTimeout), 0)

	s.awaitReady()
	s.write(siteSize - 1)
	return s
}

// mountDisks gives each node a disk that can lose power.
func mountDisks(s *site) {
	for _, a := range s.Agents {
		s.disks = append(s.disks, a.MountDisk())
	}
}

func (s *site) awaitReady() {
	s.T.Helper()
	testkit.Until(s.T, "the cluster is ready", func() error {
		var row wire.Cluster
		err := s.Agents[0].Ask(http.MethodPost, "/v1/clusters/"+string(orders)+"/sync", "", &row)
		if err != nil || row.Status.Phase != wire.PhaseReady {
			return fmt.Errorf("got %+v, %v", row.Status, err)
		}
		if err := s.Agents[0].Ask(http.MethodGet, "/v1/instances?cluster="+string(orders), "", &s.members); err != nil {
			return err
		}

		s.status = row.Status
		_, s.master, _ = row.Status.Master.SplitMember()
		return s.hasInfo(s.master, "role:master", "connected_slaves:2") // the status may be from before a stop
	})
}

func (s *site) agentOf(member int) *agenttest.Agent {
	return s.Agents[slices.IndexFunc(s.Agents, func(a *agenttest.Agent) bool { return a.Host == s.members[member].Host })]
}

func (s *site) dirOf(member int) string {
	return filepath.Join(s.agentOf(member).ClusterDir(string(orders)), strconv.Itoa(member))
}

func (s *site) redis(member int) *redis.Client {
	m := s.members[member]
	return redis.NewClient(&redis.Options{
		Addr: net.JoinHostPort(m.Host, strconv.Itoa(m.Port)), Password: s.Agents[0].Password(),
		Protocol: 2, MaxRetries: -1, DialerRetries: 1, ReadTimeout: testkit.PollTimeout,
	})
}

func (s *site) hasInfo(member int, lines ...string) error {
	rdb := s.redis(member)
	defer rdb.Close()
	return agenttest.ContainsAll(rdb.Info(s.T.Context(), "replication", "persistence").String(), lines...)
}

func (s *site) stampOf(member int) uint64 {
	rdb := s.redis(member)
	defer rdb.Close()

	stamp, err := newest.Read(s.T.Context(), rdb)
	agenttest.Must(s.T, err)
	return stamp.Number
}

func (s *site) store() *objects.Store {
	store, err := s.api.Objects(s.T.Context(), wire.FrameDBID(orders))
	agenttest.Must(s.T, err)
	return store
}

// put adds a confirmed put to the ledger.
func (s *site) put(replicas int) {
	s.T.Helper()
	s.puts++
	key := objects.Key(fmt.Sprint("order-", s.puts))
	ack := "master"
	if replicas > 0 {
		ack = fmt.Sprint("replicated:", replicas)
	}

	testkit.Until(s.T, "a confirmed put", func() error {
		path := fmt.Sprintf("/v1/framedbs/%s/objects/%s?ack=%s", orders, key, ack)
		return s.Agents[0].Ask(http.MethodPut, path, string(key), new(any))
	})
	s.ledger = append(s.ledger, key)
}

// write puts, and waits until the members have passed the put to their files.
func (s *site) write(replicas int) {
	s.T.Helper()
	s.put(replicas)

	for member := range siteSize {
		testkit.Eventually(s.T, func() error { return s.hasInfo(member, "aof_buffer_length:0") })
	}
}

// outdate writes, and waits until all earlier copies are provably older than those of the master and a replica.
func (s *site) outdate(replica, confirmations int) {
	before := s.stampOf(s.master)
	s.write(confirmations)
	testkit.Until(s.T, "the stamp rises", testkit.Holds(func() bool { return newest.IsOlder(before, s.stampOf(replica)) }))
	s.write(confirmations)
}

// awaitStamp waits until the owner has noted a stamp, and all members have one.
func (s *site) awaitStamp() {
	testkit.Until(s.T, "a noted stamp", testkit.Holds(func() bool {
		s.awaitReady()
		return newest.Record{Noted: s.status.Stamp}.ExpectsStamp()
	}))
	s.write(siteSize - 1)
}

// missing returns the ledger's objects that the cluster lacks.
func (s *site) missing() (keys []objects.Key) {
	for _, key := range s.ledger {
		var exists bool
		testkit.Eventually(s.T, func() (err error) {
			exists, err = s.store().Exists(s.T.Context(), key)
			return err
		})
		if !exists {
			keys = append(keys, key)
		}
	}
	return keys
}

// powerOff ends members with their agents. The agents go first, so they start no failover in between.
func (s *site) powerOff(members ...int) {
	for _, member := range members {
		s.agentOf(member).Kill()
	}
	for _, member := range members {
		testkit.Until(s.T, "the servers end", testkit.Holds(func() bool {
			pids := proctest.Below(s.dirOf(member), "")
			for _, pid := range pids {
				syscall.Kill(pid, syscall.SIGKILL)
			}
			return len(pids) == 0
		}))
	}
}

// saveDisk copies a member's backup, and returns the function that puts the copy back.
func (s *site) saveDisk(member int) (restore func()) {
	saved, files := s.T.TempDir(), filepath.Join(s.dirOf(member), "appendonlydir")
	agenttest.Must(s.T, os.CopyFS(saved, os.DirFS(files)))

	return func() {
		s.emptyDisk(member)
		agenttest.Must(s.T, os.CopyFS(files, os.DirFS(saved)))
	}
}

func (s *site) emptyDisk(member int) {
	agenttest.Must(s.T, os.RemoveAll(filepath.Join(s.dirOf(member), "appendonlydir")))
}

// disconnect keeps a replica from its master, and returns the function that ends that.
func (s *site) disconnect(member int) (reconnect func()) {
	ctx, rdb := s.T.Context(), s.redis(member)
	login, err := rdb.ConfigGet(ctx, "masteruser").Result()
	agenttest.Must(s.T, err)
	agenttest.Must(s.T, rdb.ConfigSet(ctx, "masteruser", "nobody").Err())
	agenttest.Must(s.T, rdb.ClientKillByFilter(ctx, "TYPE", "master").Err())

	return func() {
		defer rdb.Close()
		agenttest.Must(s.T, rdb.ConfigSet(ctx, "masteruser", login["masteruser"]).Err())
	}
}

// startExcept starts the nodes of two members, and returns the agent of one.
func (s *site) startExcept(last int) *agenttest.Agent {
	first, second := s.agentOf((last+1)%siteSize), s.agentOf((last+2)%siteSize)
	agenttest.Must(s.T, first.Start())
	second.StartReady()
	agenttest.Must(s.T, first.WaitReady())
	return first
}
