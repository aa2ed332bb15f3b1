package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/csv"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/sentinel"
)

// node is an agent with a cluster of one member, to which benchSource is mapped.
type node struct {
	*agent
	db        *client.FrameDB
	unix, tcp *target
	pids      []int // of this process, the agent and Redis
	lastFrame atomic.Uint64
}

// target holds the connections of FrameDB and its peers to the master, over one transport.
type target struct {
	transport string
	framedb   *frames.Cluster
	redis     *redis.Client
	args      []string // address and password for redis-benchmark
	// redial replaces TCP connections before a round. The kernel tunes each connection
	// separately: with BBR, writes of 1 MiB take twice as long on some of them.
	redial func(round int)
}

func (b *bench) startNode() *node {
	n := &node{agent: b.newAgent()}
	b.start(n.agent)
	b.createCluster(n.agent, 1)
	b.mapSource(n.api, benchSource, nil)
	n.pids = append(n.serverPIDs("redis"), n.Pid, os.Getpid())
	n.db, n.unix = b.connect(n.agent)
	n.tcp = b.connectTCP(n.agent)
	return n
}

// connect opens the data path as an application on the agent's node does.
func (b *bench) connect(a *agent) (*client.FrameDB, *target) {
	db := must(client.Open(b.ctx, configFor(a)))
	b.cleanup(db.Close)
	cluster, _, err := db.Cluster(b.ctx, benchSource)
	check(err)
	_, socket, err := cluster.Master(b.ctx)
	check(err)
	if socket == "" {
		check(errors.New("the client does not use the unix socket of Redis"))
	}
	return db, b.unixTarget(cluster, socket, must(db.Client().Credentials(b.ctx)))
}

func (b *bench) unixTarget(cluster *frames.Cluster, socket, password string) *target {
	rdb := redis.NewClient(&redis.Options{Network: "unix", Addr: socket, Password: password})
	b.cleanup(rdb.Close)
	return &target{transport: "unix", framedb: cluster, redis: rdb, args: []string{"-s", socket, "-a", password}}
}

// connectTCP connects as an application on another node does.
func (b *bench) connectTCP(a *agent) *target {
	password := must(a.api.Credentials(b.ctx))
	master := must(a.api.Source(b.ctx, benchSource)).Routes[0].Members[0]
	master.Socket = ""
	sentinels := sentinel.New(sentinel.Config{Password: password})
	b.cleanup(sentinels.Close)
	port := strconv.Itoa(master.Port)
	t := &target{transport: "TCP", args: []string{"-h", master.Host, "-p", port, "-a", password}}
	closeAll := func() error { return errors.Join(t.framedb.Close(), t.redis.Close()) }
	dial := func() {
		t.framedb = frames.New(frames.Config{Password: password, Sentinels: sentinels}, benchCluster, []wire.Instance{master})
		t.redis = redis.NewClient(&redis.Options{Addr: net.JoinHostPort(master.Host, port), Password: password})
		// Connect now, so that the measurement does not include the time to connect.
		must(t.framedb.Get(b.ctx, "none")).Release()
		check(t.redis.Ping(b.ctx).Err())
	}
	dial()
	b.cleanup(closeAll)
	t.redial = func(int) { check(closeAll()); dial() }
	return t
}

// nextFrame returns a key that has not been used before.
func (n *node) nextFrame(source wire.SourceID) wire.FrameKey {
	return wire.NewFrameKey(source, 0, 0, n.lastFrame.Add(1))
}

// redisBenchmark returns a side that runs redis-benchmark with one connection. That tool
// takes a number of requests, so the side adjusts the number until a run fills the slot.
func (b *bench) redisBenchmark(to *target, pipeline int, args ...string) side {
	const minBatches = 5
	batches := minBatches
	return func(d time.Duration) float64 {
		ctx, cancel := context.WithTimeout(b.ctx, timeout)
		defer cancel()
		for {
			load := []string{"--csv", "-c", "1", "-P", strconv.Itoa(pipeline), "-n", strconv.Itoa(batches * pipeline)}
			cmd := exec.CommandContext(ctx, "redis-benchmark", slices.Concat(to.args, load, args)...)
			cmd.Stderr = os.Stderr
			out := must(cmd.Output())
			lines := must(csv.NewReader(bytes.NewReader(out)).ReadAll())
			if len(lines) == 0 || len(lines[0]) < 2 {
				check(fmt.Errorf("redis-benchmark printed no result: %q", out))
			}
			rate := must(strconv.ParseFloat(lines[len(lines)-1][1], 64)) // "inf" for a run below 1 ms
			factor := min(10, rate*d.Seconds()/float64(batches*pipeline))
			batches = max(minBatches, int(float64(batches)*factor))
			if factor < 2 {
				return rate
			}
		}
	}
}

// marker is the first and the last byte of every frame.
const marker = 'F'

// newData returns the data of a frame. Like JPEG, it is incompressible.
func newData(size int) []byte {
	data := make([]byte, size)
	rand.Read(data)
	data[0], data[size-1] = marker, marker
	return data
}

// verify checks the length and both ends of data from newData.
func verify(data []byte, size int) error {
	if len(data) != size || data[0] != marker || data[size-1] != marker {
		return fmt.Errorf("read %d bytes that differ from the %d written", len(data), size)
	}
	return nil
}
