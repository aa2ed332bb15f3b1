package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	mastersPassword = "password-of-the-benchmark"
	// betweenKills is the least time that an owner leaves between two failovers.
	betweenKills = 5 * time.Second
)

// measureMasters measures the start and the failover of a cluster without backup, in both layouts of processes.
func measureMasters(b *bench) {
	for _, acrossNodes := range []bool{false, true} {
		layout := "one node"
		if acrossNodes {
			layout = "across nodes"
		}

		check(b.try(func(b *bench) { b.killMasters(layout, b.binary, acrossNodes) }))
		if b.release != "" {
			check(b.try(func(b *bench) { b.killMasters(layout+", the release", b.release, acrossNodes) }))
		}
	}
}

func (b *bench) killMasters(label, binary string, acrossNodes bool) {
	passwordFile := filepath.Join(b.tempDir(), "password")
	check(os.WriteFile(passwordFile, []byte(mastersPassword), 0o600))

	agents, _ := b.newDeployment()
	for _, a := range agents {
		a.binary = binary
		a.args = append(a.args, "--node-tag", "site")
		a.env = append(a.env, "FRAMEDB_PASSWORD_FILE="+passwordFile)
	}
	b.start(agents...)

	a, start := agents[0], time.Now()
	spec := wire.ClusterSpec{NodeTag: "site", Replicas: 3, Quorum: 2, AcrossNodes: acrossNodes}
	must(a.api.CreateCluster(b.ctx, wire.CreateCluster{Name: benchCluster, ClusterSpec: spec, NotAcrossNodes: !acrossNodes}, timeout))
	b.report("start of a cluster, "+label, time.Since(start).Seconds(), "s", goal{})

	store := must(a.api.Objects(b.ctx, wire.FrameDBID(benchCluster)))
	put := func(ctx context.Context) error {
		_, err := store.Put(ctx, "order", strings.NewReader("order"), objects.PutOptions{})
		return err
	}

	var pauses []float64
	for kill := range b.kills {
		if kill > 0 {
			retry.Sleep(b.ctx, betweenKills)
		}

		var pid int
		a.await(b.ctx, func(ctx context.Context) (err error) {
			pid, err = readyMasterPID(ctx, a.api)
			return err
		})
		a.await(b.ctx, put)

		killed := time.Now()
		check(syscall.Kill(pid, syscall.SIGKILL))
		a.await(b.ctx, put)
		pauses = append(pauses, time.Since(killed).Seconds())
	}
	b.report("pause of puts when the master dies, "+label, median(pauses), "s", goal{},
		fmt.Sprintf("%.2f to %.2f s", slices.Min(pauses), slices.Max(pauses)))
}

// readyMasterPID returns the process ID of the master, if the cluster is ready.
func readyMasterPID(ctx context.Context, api *client.Client) (int, error) {
	row, err := api.SyncCluster(ctx, benchCluster)
	if err != nil {
		return 0, err
	}
	members, err := api.Instances(ctx, client.InstanceQuery{Cluster: benchCluster})
	if err != nil {
		return 0, err
	}

	i := slices.IndexFunc(members, func(m wire.Resolved) bool { return m.ID == row.Status.Master })
	if i < 0 || row.Status.Phase != wire.PhaseReady {
		return 0, fmt.Errorf("the cluster is %s: %s", row.Status.Phase, row.Status.Reason)
	}

	rdb := redis.NewClient(&redis.Options{Addr: net.JoinHostPort(members[i].Host, strconv.Itoa(members[i].Port)), Password: mastersPassword})
	defer rdb.Close()
	return strconv.Atoi(rdb.InfoMap(ctx, "server").Item("Server", "process_id"))
}
