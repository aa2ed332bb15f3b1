package soak

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// The sources. cam-1 uses no queue, cam-2 also uses a list, and cam-3 also uses a stream.
// Frames of anon are sent without keys.
const (
	cam1 wire.SourceID = "cam-1"
	cam2 wire.SourceID = "cam-2"
	cam3 wire.SourceID = "cam-3"
	anon wire.SourceID = "anon"
)

var sources = []wire.SourceID{cam1, cam2, cam3, anon}

// The queues that frames, and decrements, are pushed to.
const (
	frameList   = "in"
	frameStream = "in-stream"
	decrList    = "framedb:decr"
	decrStream  = "framedb:decr:stream"
)

// waitTimeout limits every wait. It is generous because the machine may be busy.
const waitTimeout = 2 * time.Minute

// fixture is an agent with one cluster of three members, and a client of each kind. A
// second agent could take the cluster over, and must not.
type fixture struct {
	*agenttest.Agent
	t       *testing.T
	api     *client.Client
	db      *client.FrameDB
	cluster *frames.Cluster

	// era counts kills of the master, and life kills of the agent. Each is incremented both
	// before and after a kill.
	era, life atomic.Int64
	stats     stats
	checks    uint64 // number of worlds started
}

// stats counts the events of a run.
type stats struct {
	steps, frames, retries             atomic.Int64
	agents, masters, replicas, clients atomic.Int64 // killed
	drains                             atomic.Int64 // agents killed while the spool was in use
	lost                               atomic.Int64 // frames lost in a failover or agent crash, as their level permits
	uncertain                          atomic.Int64 // calls that were never repeated
	planned, restarts, full            atomic.Int64 // failovers, restarts of the master, times it was full
}

func (s *stats) String() string {
	return fmt.Sprintf("%d steps (%d of them retries), %d frames, killed: %d agents (%d with frames in the spool), %d masters, %d replicas, %d clients; %d planned failovers, %d restarts of the master, %d times full; %d frames lost as their level allows",
		s.steps.Load(), s.retries.Load(), s.frames.Load(), s.agents.Load(), s.drains.Load(), s.masters.Load(), s.replicas.Load(), s.clients.Load(),
		s.planned.Load(), s.restarts.Load(), s.full.Load(), s.lost.Load())
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	d := agenttest.NewDeployment(t, 1, agenttest.QuickSpill)
	fx := &fixture{t: t, Agent: d.Agents[0]}
	d.StartReady()
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var err error
	fx.api, fx.db, err = fx.open()
	must(err)
	t.Cleanup(func() { fx.db.Close() })
	spec := wire.ClusterSpec{NodeTag: "node-1", Replicas: 3, Quorum: 2}
	_, err = fx.api.CreateCluster(ctx, wire.CreateCluster{Name: "c", ClusterSpec: spec}, waitTimeout)
	must(err)
	// Start the second agent only after the cluster has an owner.
	d.Add("zz-other").StartReady()
	for _, s := range sources {
		_, err = fx.api.CreateMapping(ctx, s, wire.CreateMapping{NodeTag: "node-1"})
		must(err)
	}
	for s, q := range map[wire.SourceID]wire.IngestQueue{
		cam2: {Kind: wire.QueueList, Cluster: "c", Key: frameList},
		cam3: {Kind: wire.QueueStream, Cluster: "c", Key: frameStream},
	} {
		_, err = fx.api.PutIngestion(ctx, s, wire.IngestionSpec{Queue: &q})
		must(err)
	}
	fx.cluster, _, err = fx.db.Cluster(ctx, cam1)
	must(err)
	must(fx.ready(ctx))
	must(fx.registerSizes(ctx))
	return fx
}

// startReady starts an agent and waits until it is ready.
func startReady(a *agenttest.Agent) error {
	if err := a.Start(); err != nil {
		return err
	}
	return a.WaitReady()
}

// eventually polls until f returns nil.
func eventually(desc string, timeout time.Duration, f func() error) error {
	if err := testkit.Try(timeout, f); err != nil {
		return fmt.Errorf("%s: %w", desc, err)
	}
	return nil
}

// open creates new clients.
func (fx *fixture) open() (*client.Client, *client.FrameDB, error) {
	db, err := client.Open(fx.t.Context(), client.Config{Addrs: []string{fx.SocketAddr()}, AddrsOnly: true, RetryFor: waitTimeout})
	if err != nil {
		return nil, nil, err
	}
	return db.Client(), db, nil
}

// registerSizes registers all sizes with the cluster, as happens when an agent first ingests a
// source's frames.
func (fx *fixture) registerSizes(ctx context.Context) error {
	for _, s := range sources {
		f := ingest.Frame{Key: wire.NewFrameKey(s, 0, 0, 0)}
		for _, size := range allSizes {
			f.Sizes = append(f.Sizes, ingest.Size{Name: size, Data: []byte("x")})
		}
		r, err := fx.api.Ingest(ctx, s, []ingest.Frame{f}, client.IngestOptions{Level: replicated})
		if err == nil && r[0].Error != nil {
			err = r[0].Error
		}
		if err != nil {
			return err
		}
		if err := fx.drain(ctx); err != nil { // it may have gone through the spool
			return err
		}
		if done, err := fx.db.DecrBatchKeys(ctx, s, []wire.Decrement{{Key: f.Key.Count(), By: 1}}); err != nil || done[0].Deleted != 3 {
			return fmt.Errorf("the first frame of %s: %+v, %w", s, done, err)
		}
	}
	return fx.fence(ctx)
}

// fence waits until all earlier writes have reached every member.
func (fx *fixture) fence(ctx context.Context) error {
	return eventually("all members have everything", waitTimeout, func() error {
		return fx.cluster.Put(ctx, []frames.Pair{{Key: "fence", Value: []byte("x")}}, frames.PutOptions{Replicas: 2, ReplicaTimeout: 5 * time.Second})
	})
}

// ready returns when the cluster has all of its members, in sync.
func (fx *fixture) ready(ctx context.Context) error {
	return eventually("the cluster is ready", waitTimeout, func() error {
		c, err := fx.api.Cluster(ctx, "c")
		if err == nil && c.Status.Phase != wire.PhaseReady {
			err = fmt.Errorf("it is %s: %s", c.Status.Phase, c.Status.Reason)
		}
		if err != nil {
			return err
		}
		rdb, err := fx.cluster.Redis(ctx)
		if err != nil {
			return err
		}
		info, err := rdb.Info(ctx, "replication").Result()
		if n := strings.Count(info, "state=online"); err == nil && n != 2 {
			err = fmt.Errorf("%d replicas are in sync", n)
		}
		return err
	})
}

// drain expires all leases and waits until no work is pending in the agent or in queues.
func (fx *fixture) drain(ctx context.Context) error {
	return eventually("nothing is on its way", waitTimeout, func() error {
		st, err := fx.api.IngestStatus(ctx, "")
		if err != nil {
			return err
		}
		if st.MemoryBytes > 0 || st.SpoolFrames > 0 {
			return fmt.Errorf("%+v", st)
		}
		for _, l := range st.Lanes {
			if l.MemoryFrames > 0 || l.SpoolFrames > 0 {
				return fmt.Errorf("%+v", l)
			}
		}
		return fx.idle(ctx)
	})
}

func (fx *fixture) idle(ctx context.Context) error {
	rdb, err := fx.cluster.Redis(ctx)
	if err != nil {
		return err
	}
	leases, err := rdb.ZRange(ctx, "framedb:leases", 0, -1).Result()
	if err != nil {
		return err
	}
	for _, l := range leases {
		if err := rdb.ZAddXX(ctx, "framedb:leases", redis.Z{Score: 1, Member: l}).Err(); err != nil {
			return err
		}
	}
	waiting := map[string]int64{"leases": int64(len(leases))}
	for _, list := range []string{frameList, frameList + ":taken:" + string(fx.Name), decrList} {
		n, err := rdb.LLen(ctx, list).Result()
		if err != nil {
			return err
		}
		waiting[list] = n
	}
	for _, stream := range []string{frameStream, decrStream} {
		n, err := rdb.XLen(ctx, stream).Result()
		if err != nil {
			return err
		}
		waiting[stream] = n
	}
	old, err := fx.oldClient(ctx)
	if err != nil {
		return err
	}
	defer old.Close()
	if waiting[frames.DeleteQueue], err = old.LLen(ctx, frames.DeleteQueue).Result(); err != nil {
		return err
	}
	for desc, n := range waiting {
		if n > 0 {
			return fmt.Errorf("%d wait in %s", n, desc)
		}
	}
	return nil
}

// oldClient is connected to the database of the first FrameDB's delete queue.
func (fx *fixture) oldClient(ctx context.Context) (*redis.Client, error) {
	rdb, err := fx.cluster.Redis(ctx)
	if err != nil {
		return nil, err
	}
	o := *rdb.Options()
	o.DB, o.OnConnect = frames.DeleteQueueDB, nil
	return redis.NewClient(&o), nil
}

// masterPID is the process of the master.
func (fx *fixture) masterPID(ctx context.Context) (int, error) {
	rdb, err := fx.cluster.Redis(ctx)
	if err != nil {
		return 0, err
	}
	info, err := rdb.Info(ctx, "server").Result()
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(info) {
		var pid int
		if n, _ := fmt.Sscanf(line, "process_id:%d", &pid); n == 1 {
			return pid, nil
		}
	}
	return 0, errors.New("INFO names no process")
}

// killAgent kills the agent and starts it again.
func (fx *fixture) killAgent() error {
	fx.life.Add(1)
	fx.Kill()
	fx.life.Add(1)
	fx.stats.agents.Add(1)
	return startReady(fx.Agent)
}

// killMaster kills the master's process. Unreplicated writes are lost.
func (fx *fixture) killMaster(ctx context.Context) error {
	pid, err := fx.masterPID(ctx)
	if err != nil {
		return err
	}
	fx.era.Add(1)
	fx.stats.masters.Add(1)
	return syscall.Kill(pid, syscall.SIGKILL)
}

// killReplica kills a replica's process.
func (fx *fixture) killReplica(ctx context.Context) error {
	master, err := fx.masterPID(ctx)
	if err != nil {
		return err
	}
	for _, pid := range fx.RedisPIDs() {
		if pid != master {
			fx.stats.replicas.Add(1)
			return syscall.Kill(pid, syscall.SIGKILL)
		}
	}
	return errors.New("there is no replica")
}
