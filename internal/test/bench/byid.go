package main

import (
	"os"
	"slices"
	"strconv"

	"github.com/framedb/framedb/client/wire"
)

const (
	manyClients = 16
	// objectsInMemory is the length of a series in Redis, whose calls take microseconds.
	objectsInMemory = 1024
)

// commonSizes are measured with one client and with many. The largest size has only one.
func commonSizes() []int { return []int{4 << 10, 100 << 10, 1 << 20, segmentSize} }

// putsAndGets returns a case for each size.
func putsAndGets(clients int, sizes ...int) (cases []costCase) {
	for _, size := range sizes {
		cases = append(cases, costCase{size: size, clients: clients, calls: []string{callPut, callGet}})
	}
	return cases
}

// commonCases returns the puts and gets of the common sizes, with one client and with many.
func commonCases() []costCase {
	return slices.Concat(putsAndGets(1, commonSizes()...), putsAndGets(manyClients, commonSizes()...))
}

// compareOnDisk compares S3, an instance's Go client and ingestion with MinIO. The group local has a
// bucket's own clients.
//
// MinIO's small puts can vary by a factor of two between runs, so publish the worse ratio of two runs.
func (c *s3Comparison) compareOnDisk() {
	instance := c.goWay(c.instance.name, c.instance.agent, s3Bucket, c.instance.pids)
	ours, peer := []*objectWay{c.bucket.s3Way(), instance, c.instance.s3Way()}, c.minio.s3Way()
	c.createRecordFolders(ours[0])

	ranges := costCase{size: segmentSize, clients: 1, calls: []string{callRange}}
	c.compareCosts(costComparison{ours: ours, peer: peer}, slices.Concat(commonCases(), []costCase{ranges}, putsAndGets(1, c.large))...)

	ingestion := costComparison{ours: []*objectWay{c.bucket.ingestionWay(), c.instance.ingestionWay()}, peer: peer}
	for _, size := range []int{4 << 10, 100 << 10, 1 << 20} {
		c.compareCosts(ingestion, costCase{size: size, clients: 1, calls: []string{callPut}})
	}
}

// createRecordFolders ages a new bucket, whose first files also create the 256 folders of its records.
func (b *bench) createRecordFolders(bucket *objectWay) {
	if !b.small {
		bucket.measure(objectLoad{Call: callPut, Size: smallestFile, Objects: 1024, Clients: manyClients, Series: b.nextSeries()})
	}
}

// compareInMemory compares a cluster's objects with go-redis, and the FrameDB class with redis-py.
//
// Go puts from a bytes.Reader. Other readers cost a further copy, and above 4 MiB a second one in Redis.
// The class reads a source's frames from shared memory once it has seen a frame of 256 KiB there.
func (b *bench) compareInMemory(n *node) {
	compare := func(ours, peer *objectWay, cases ...costCase) {
		b.compareCosts(costComparison{ours: []*objectWay{ours}, peer: peer, objects: objectsInMemory}, cases...)
	}

	ours, peer := b.goWay("cluster", n.agent, wire.FrameDBID(benchCluster), n.servers()), b.redisWay(n.unix, b.masterPID(n))
	compare(ours, peer, slices.Concat(commonCases(), putsAndGets(1, b.s3Sizes().large))...)

	compareClass := func(name string, readers int) {
		class := b.pythonWay(name, n.servers(), readers, "class", "unix://"+n.socket, string(benchSource))
		compare(class, b.redisPyWay(n, readers), putsAndGets(1, commonSizes()...)...)
	}
	compareClass("cluster, FrameDB class", 1)
	compareClass("cluster, FrameDB class, 4 readers", 4)
}

func (b *bench) redisPyWay(n *node, readers int) *objectWay {
	redis := n.unix.redis.Options()
	return b.pythonWay("redis-py", b.masterPID(n), readers, "redis", redis.Addr, redis.Password)
}

// servers returns the process IDs of the agent, Redis and Sentinel.
func (n *node) servers() []int {
	return slices.DeleteFunc(slices.Clone(n.pids), func(pid int) bool { return pid == os.Getpid() })
}

// masterPID returns the only server of a plain Redis client, which needs neither the agent nor Sentinel.
func (b *bench) masterPID(n *node) []int {
	info := n.unix.redis.InfoMap(b.ctx, "server")
	check(info.Err())
	return []int{must(strconv.Atoi(info.Item("Server", "process_id")))}
}
