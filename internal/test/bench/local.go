package main

import (
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// These are the names of the ways in the group local.
const (
	bucketGo      = "bucket, Go"
	bucketPython  = "bucket, Python"
	clusterPython = "cluster, Python"
)

// measureLocal measures what a program pays for objects on the store's own node.
func measureLocal(b *bench) {
	for _, part := range []func(*bench){compareLocalBucket, compareLocalCluster, compareLargeFile} {
		check(b.try(part))
	}
}

func (b *bench) bucketCases() []costCase {
	cases := commonCases()
	for i, c := range cases {
		if c.size == 100<<10 || c.size == 1<<20 {
			c.calls = append(c.calls, callGetMany)
		}
		if c.size >= 1<<20 {
			c.calls = append(c.calls, callGetInto)
		}
		if c.size == segmentSize && c.clients == 1 {
			c.calls = append(c.calls, callRange)
		}
		cases[i] = c
	}

	// The first view comes before any other read, so the agent has yet to verify the file.
	large := []string{callPut, callFirstView, callLaterView, callGet, callGetInto}
	return append(cases, costCase{size: b.s3Sizes().large, clients: 1, calls: large})
}

// skipsAll reports whether -match excludes each row of the ways.
func (b *bench) skipsAll(cases []costCase, ways ...string) bool {
	for _, c := range cases {
		for _, call := range c.calls {
			if slices.ContainsFunc(ways, func(way string) bool { return !b.skips(c.row(call, way)) }) {
				return false
			}
		}
	}
	return true
}

// compareLocalBucket compares a bucket's clients with MinIO, and with plain files in the calling program.
func compareLocalBucket(b *bench) {
	cases := b.bucketCases()
	if b.skipsAll(cases, bucketGo, bucketPython) {
		return
	}
	if _, err := exec.LookPath("minio"); err != nil {
		fmt.Fprintln(os.Stderr, "bench: skipping the comparison of a bucket: minio is not in PATH; conda-forge has the package minio-server")
		return
	}

	bucket, peer := b.startBucket(), b.startMinIO().s3Way()
	fmt.Fprintln(os.Stderr, "bench: the bucket's agent has the socket", bucket.agent.socket)

	inGo := b.goWay(bucket.name, bucket.agent, s3Bucket, bucket.pids)
	inGo.limit = b.plainFileWay()
	inPython := b.pythonWay(bucketPython, bucket.pids, 1, "objects", "unix://"+bucket.agent.socket, s3Bucket)
	inPython.limit = b.pythonWay("plain file", nil, 1, "files", b.tempDir())

	b.reportIdleServers(bucket.name, inGo, peer)
	b.createRecordFolders(inGo)
	b.compareCosts(costComparison{ours: []*objectWay{inPython, inGo}, peer: peer}, cases...)
}

// compareLocalCluster compares Python's objects in a cluster with redis-py, which is also their limit.
func compareLocalCluster(b *bench) {
	if b.skipsAll(commonCases(), clusterPython) {
		return
	}

	n := b.startNode()
	fmt.Fprintln(os.Stderr, "bench: the cluster's agent has the socket", n.socket)

	ours := b.pythonWay(clusterPython, n.servers(), 1, "objects", "unix://"+n.socket, string(benchCluster))
	peer := b.redisPyWay(n, 1)

	b.reportIdleServers("cluster", ours, peer)
	b.compareCosts(costComparison{ours: []*objectWay{ours}, peer: peer, objects: objectsInMemory}, commonCases()...)
}

// reportIdleServers shows the CPU time that the servers take without calls. The other rows include it.
func (b *bench) reportIdleServers(name string, ours, peer *objectWay) {
	row := byID + "idle servers, " + name
	if b.skips(row) {
		return
	}

	oursBefore, peerBefore, start := cpuTime(ours.servers...), cpuTime(peer.servers...), time.Now()
	retry.Sleep(b.ctx, b.idle)
	percent := func(way *objectWay, before time.Duration) float64 {
		return 100 * (cpuTime(way.servers...) - before).Seconds() / time.Since(start).Seconds()
	}
	b.report(row, percent(ours, oursBefore), "% of a core", goal{}, fmt.Sprintf("%s: %.2f %%", peer.name, percent(peer, peerBefore)))
}

// localSeconds is the output of python/bench_local.py: the time of each round's read.
type localSeconds struct{ File, Open, Local []float64 }

// largeFileRow begins the rows of compareLargeFile.
const largeFileRow = "Python reads %s on the node against a plain file, %s"

// compareLargeFile compares an object on its bucket's node with a plain file. The page cache has both.
// The path is a symbolic link here. A path that is a copy also costs the time to write it. A reflink avoids
// that, but its reads do not share the file's page cache.
func compareLargeFile(b *bench) {
	size := int64(1 << 30)
	if b.small {
		size = 64 << 20
	}
	if b.skips(fmt.Sprintf(largeFileRow, sizeName(int(size)), "")) {
		return
	}

	a := b.newAgent()
	b.start(a)
	must(a.api.CreateStorage(b.ctx, wire.CreateStorage{ID: "corpus", StorageSpec: wire.StorageSpec{NodeTag: benchTag, Bodies: &wire.Bodies{}}}, timeout))

	file := must(os.Create(filepath.Join(b.tempDir(), "plain")))
	b.cleanup(file.Close)
	must(io.CopyN(file, rand.NewChaCha8([32]byte{}), size))
	check(file.Sync())

	must(must(a.api.Objects(b.ctx, "corpus")).Put(b.ctx, "large", io.NewSectionReader(file, 0, size), objects.PutOptions{Size: &size}))

	script := filepath.Join(b.scripts, "bench_local.py")
	cmd := command(b.pythonProgram(), []string{script, "unix://" + a.socket, "corpus", "large", file.Name(), strconv.Itoa(1 + b.rounds)})
	cmd.Stderr = os.Stderr
	var seconds localSeconds
	check(json.Unmarshal(must(cmd.Output()), &seconds))

	first, second := seconds.Open[0], seconds.Open[1]
	plain := median(seconds.File[1:])
	report := func(which string, took float64, g goal) {
		name := fmt.Sprintf(largeFileRow, sizeName(int(size)), which)
		b.report(name, took/plain, "times", g, fmt.Sprintf("%.3f s against %.3f s", took, plain))
	}
	report("first read", first, goal{})
	report("second read", second, goal{upper: 1.5})
	report("later reads by open", median(seconds.Open[1:]), goal{upper: 1.5})
	report("later reads by local", median(seconds.Local[1:]), goal{upper: 1.5})
}
