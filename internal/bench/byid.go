package main

import (
	"os"
	"slices"

	"github.com/framedb/framedb/client/wire"
)

const manyClients = 16

// commonSizes are measured with one client and with many. The largest size has only one.
func commonSizes() []int { return []int{4 << 10, 100 << 10, 1 << 20, segmentSize} }

// compareOnDisk compares the clients of a bucket and of an instance with MinIO and with plain files.
func (c *s3Comparison) compareOnDisk() {
	peers := []*objectWay{c.minio.s3Way(), c.fileServerWay()}
	python := c.pythonWay("bucket, Python", c.bucket.pids, 1, "objects", "unix://"+c.bucket.agent.socket, s3Bucket)

	var ours []*objectWay
	for _, s := range []*s3System{c.bucket, c.instance} {
		ours = append(ours, c.goWay(s.name, s.agent, s3Bucket, s.pids), s.s3Way())
	}

	// A bucket's first files also create the 256 folders of its records.
	if !c.small {
		ours[0].measure(objectLoad{Call: "put", Size: 129 << 10, Objects: 1024, Clients: manyClients, Series: c.nextSeries()})
	}

	for _, size := range append(commonSizes(), c.large) {
		calls := []string{"put", "get"}
		if size == segmentSize {
			calls = append(calls, "range")
		}
		c.compareCosts(costComparison{size: size, clients: 1, calls: calls, ours: append([]*objectWay{python}, ours...), peers: peers})
	}
	for _, size := range commonSizes() {
		c.compareCosts(costComparison{size: size, clients: manyClients, calls: []string{"put", "get"}, ours: ours, peers: peers})
	}

	ingestion := []*objectWay{c.bucket.ingestionWay(), c.instance.ingestionWay()}
	for _, size := range []int{4 << 10, 100 << 10, 1 << 20} {
		c.compareCosts(costComparison{size: size, clients: 1, calls: []string{"put"}, ours: ingestion, peers: peers})
	}
}

// compareInMemory compares a cluster's objects with go-redis, and the FrameDB class with redis-py.
func (b *bench) compareInMemory(n *node) {
	pids := slices.DeleteFunc(slices.Clone(n.pids), func(pid int) bool { return pid == os.Getpid() })
	compare := func(ours, peer *objectWay, clients int, sizes ...int) {
		for _, size := range sizes {
			b.compareCosts(costComparison{
				size: size, clients: clients, calls: []string{"put", "get"}, ours: []*objectWay{ours}, peers: []*objectWay{peer},
			})
		}
	}

	ours, peer := b.goWay("cluster", n.agent, wire.FrameDBID(benchCluster), pids), b.redisWay(n.unix, pids)
	compare(ours, peer, 1, append(commonSizes(), b.s3Sizes().large)...)
	compare(ours, peer, manyClients, commonSizes()...)

	redis := n.unix.redis.Options()
	compareClass := func(name string, readers int) {
		class := b.pythonWay(name, pids, readers, "class", "unix://"+n.socket, string(benchSource))
		compare(class, b.pythonWay("redis-py", pids, readers, "redis", redis.Addr, redis.Password), 1, commonSizes()...)
	}
	compareClass("cluster, FrameDB class", 1)
	compareClass("cluster, FrameDB class, 4 readers", 4)
}
