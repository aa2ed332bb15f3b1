package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// catchUpTimeout bounds the wait for three complete copies.
const catchUpTimeout = time.Hour

// measureCopies compares a bucket with three copies with MinIO on three nodes, and times the catch-up of new members.
func measureCopies(b *bench) {
	if _, err := exec.LookPath("minio"); err != nil {
		fmt.Fprintln(os.Stderr, "bench: skipping the comparison of three copies: minio is not in PATH; conda-forge has the package minio-server")
	} else if !b.skipsAll(copiesCases(), "three copies, Go") || !b.skips(copiesDiskRow) {
		check(b.try(compareCopies))
	}

	files := cmp.Or(b.objects, 10_000)
	if b.small {
		files = 100
	}
	for _, n := range []int{files / 10, files} {
		if name := fmt.Sprintf("three copies: catch-up with %d files", n); !b.skips(name) {
			check(b.try(func(b *bench) { measureCatchUp(b, name, n) }))
		}
	}
}

const copiesDiskRow = "three copies: disk for a stored byte"

func copiesCases() []costCase { return putsAndGets(1, 100<<10, segmentSize) }

func compareCopies(b *bench) {
	f := b.startFleetAgents()
	standby := f.createCopies()
	ours := b.goWay("three copies", standby, s3Bucket, f.storePIDs())
	minio := b.startMinIOCluster()
	peer := minio.s3Way()

	comparison := costComparison{ours: []*objectWay{b.withTouchedMemory(ours)}, peer: b.withTouchedMemory(peer)}
	b.compareCosts(comparison, copiesCases()...)

	// The sweep has yet to free the deleted objects, so this bucket is a new one.
	const stored = "stored"
	must(f.agent.api.CreateBucket(b.ctx, wire.CreateBucket{Name: stored, NodeTag: fleetTag, Copies: 3}, timeout))
	load := objectLoad{Call: callPut, Size: segmentSize, Objects: 20, Clients: 1, Series: b.nextSeries()}
	minio.bucket = stored
	check(minio.makeBucket(b.ctx))
	peer.measure(load)
	b.goWay(stored, f.agent, stored, nil).measure(load)

	var oursOnDisk, theirsOnDisk float64
	for i, n := range f.nodes {
		oursOnDisk += usageOf(filepath.Join(n.dir, "bodies", stored+".*"))
		theirsOnDisk += usageOf(filepath.Join(minio.dir, fmt.Sprint(i), stored))
	}
	accepted := float64(load.Size * load.Objects)
	b.report(copiesDiskRow, oursOnDisk/accepted, "bytes", goal{}, fmt.Sprintf("MinIO: %.2f", theirsOnDisk/accepted))
}

// createCopies creates a bucket with three copies. It returns the agent of a standby, beside which two of three programs run.
func (f *fleet) createCopies() *agent {
	must(f.agent.api.CreateBucket(f.ctx, wire.CreateBucket{Name: s3Bucket, NodeTag: fleetTag, Copies: 3}, 0))
	members := f.awaitCopies().Members

	standby := members[slices.IndexFunc(members, func(m wire.StorageMember) bool { return !m.Active })].Node
	return f.nodes[slices.IndexFunc(f.nodes, func(n *fleetNode) bool { return n.name == standby })].agent
}

func usageOf(pattern string) (bytes float64) {
	for _, dir := range must(filepath.Glob(pattern)) {
		bytes += (&s3System{dir: dir}).diskUsage()
	}
	return bytes
}

// smallestFile is the least size of an object that a bucket keeps in a file.
const smallestFile = 128<<10 + 1

// measureCatchUp gives a bucket with one copy three, so two members fetch each file.
func measureCatchUp(b *bench, name string, files int) {
	f := b.startFleetAgents()
	must(f.agent.api.CreateBucket(b.ctx, wire.CreateBucket{Name: s3Bucket, NodeTag: fleetTag, Node: f.nodes[0].name}, timeout))
	load := objectLoad{Call: callPut, Size: smallestFile, Objects: files, Clients: manyClients, Series: b.nextSeries()}
	b.goWay("bucket", f.agent, s3Bucket, nil).measure(load)

	start := time.Now()
	must(f.agent.api.UpdateBucket(b.ctx, s3Bucket, wire.UpdateBucket{Copies: 3}, 0))
	f.awaitCopies()
	took := time.Since(start)

	var peak float64
	var used time.Duration
	for _, n := range f.nodes[1:] {
		_, own := memoryMiB(n.Pid)
		peak, used = max(peak, own), max(used, cpuTime(n.Pid))
	}
	b.report(name, took.Seconds(), "s", goal{}, fmt.Sprintf("a new member's agent: %.1f s of CPU time, at most %.0f MiB", used.Seconds(), peak))
}

func (f *fleet) awaitCopies() (p wire.PersistentInstance) {
	check(f.until(catchUpTimeout, func() (err error) {
		if p, err = f.agent.api.PersistentInstance(f.ctx, s3Bucket); err == nil && (p.Status.CompleteCopies < 3 || p.Status.Phase != wire.PhaseReady) {
			err = fmt.Errorf("the bucket has the members %+v", p.Members)
		}
		return err
	}))
	return p
}

// storePIDs returns the agents and their databases.
func (f *fleet) storePIDs() (pids []int) {
	for _, n := range f.nodes {
		pids = append(append(pids, n.Pid), n.serverPIDs("mariadbd")...)
	}
	return pids
}

// startMinIOCluster starts three servers with one drive each. They store two parts of data and one of parity.
func (b *bench) startMinIOCluster() *s3System {
	dir, ports := b.tempDir(), freePorts(3)

	var drives []string
	for i, port := range ports {
		drives = append(drives, fmt.Sprintf("http://%s:%d%s/%d", b.minioHost, port, dir, i))
	}

	var servers []*server
	var pids []int
	for _, port := range ports {
		args := append([]string{"server", "--quiet", "--address", fmt.Sprint(b.minioHost, ":", port)}, drives...)
		server := b.startMinIOServer(b.tempDir(), args, "MINIO_CI_CD=1") // it otherwise refuses drives on the system's disk
		servers, pids = append(servers, server), append(pids, server.Pid)
	}

	s := b.newS3System("MinIO", fmt.Sprint(b.minioHost, ":", ports[0]), s3Bucket, dir, pids...)
	servers[0].await(b.ctx, s.makeBucket)
	return s
}
