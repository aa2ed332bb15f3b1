package main

import (
	"context"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redisdial"
)

// measureTLS compares a cluster with TLS and one without, over TCP.
func measureTLS(b *bench) {
	a, certs := b.newAgent(), b.tempDir()
	check(exec.CommandContext(b.ctx, b.binary, "certs", "localhost", "--dir", certs).Run())
	for key, file := range map[string]string{
		"TLS_CA": "ca.crt", "TLS_CERT": "localhost.crt", "TLS_KEY": "localhost.key",
		"REDIS_TLS_CERT": "localhost_redis.crt", "REDIS_TLS_KEY": "localhost_redis.key",
	} {
		a.env = append(a.env, "FRAMEDB_"+key+"_FILE="+filepath.Join(certs, file))
	}
	b.start(a)
	secure, plain := b.remoteCluster(a, "secure", true), b.remoteCluster(a, "plain", false)

	const size, key = 300 << 10, "frame"
	pairs := []frames.Pair{{Key: key, Value: newData(size)}}
	write := func(to *target) side {
		return b.serial(1, func() error { return to.framedb.Put(b.ctx, pairs, frames.PutOptions{}) })
	}
	read := func(to *target) side {
		check(to.framedb.Put(b.ctx, pairs, frames.PutOptions{}))
		return b.serial(1, func() error { return to.get(b.ctx, []string{key}, size) })
	}
	b.compare(comparison{name: "write " + sizeName(size) + ", TLS", peer: "plaintext", bytes: size, ours: write(secure), theirs: write(plain)})
	b.compare(comparison{name: "read " + sizeName(size) + ", TLS", peer: "plaintext", bytes: size, ours: read(secure), theirs: read(plain)})
}

// remoteCluster creates a cluster of one member, and connects as an application on another node does.
func (b *bench) remoteCluster(a *agent, name wire.ClusterName, tls bool) *target {
	spec := wire.ClusterSpec{NodeTag: benchTag, Replicas: 1, Quorum: 1, TLS: tls}
	must(a.api.CreateCluster(b.ctx, wire.CreateCluster{Name: name, ClusterSpec: spec}, timeout))
	master := must(a.api.Instances(b.ctx, client.InstanceQuery{Cluster: name}))[0].Instance
	master.Socket = ""
	ca := must(a.api.Status(b.ctx)).CA
	authority := redisdial.NewAuthority(time.Hour, func(context.Context) (string, error) { return ca, nil })
	cluster := frames.New(frames.Config{Password: must(a.api.Credentials(b.ctx)), Authority: authority}, name, []wire.Instance{master})
	b.cleanup(cluster.Close)
	return &target{transport: "TCP", framedb: cluster}
}
