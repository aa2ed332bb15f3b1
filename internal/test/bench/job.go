package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

const (
	jobBucket  = "corpus"
	jobWorkers = 4
	// manyObjects is the size of the job with which -objects compares.
	manyObjects = 100_000
	// tinyBytes is the size of those objects, because only their number matters.
	tinyBytes = 64
)

// jobOrder is the input of python/bench_job.py. Its output is a batchResult.
type jobOrder struct {
	Addresses []string     `json:"addresses"` // one for each worker
	Folder    string       `json:"folder"`
	Name      wire.JobName `json:"name"`
	Batch     int          `json:"batch"`
	// Files is a directory. If it is set, a multiprocessing.Pool processes that in place of the job.
	Files string `json:"files"`
}

// jobBench is an agent with a bucket.
type jobBench struct {
	*bench
	agent *agent
	store *objects.Store
}

// measureJob measures the goals of jobs. Each part has agents of its own.
func measureJob(b *bench) {
	for _, part := range []struct {
		name    string
		measure func(*bench, string)
	}{
		{"job: workers busy at 20 ms, one document in 100 at 2 s", measureBusyJob},
		{"job: idle workers, batches of 32", measureIdleJob},
		{"job: calls under way with workers=50, if an API refuses 2 %", measureAPIJob},
		{"job: workers=50, if an API allows 5 calls a second", measureLimitedJob},
		{"job: many objects", measureManyObjects},
		{"job: a large object, the agent's processor time against one verification", measureLargeInput},
		{"job: read on their own node, of three", measureJobLocality},
		{"job: table()", measureTable},
		{"job: small pictures to a table", measurePictures},
		{"job: small pictures, calls repeated after a kill half way", measureKilledPictures},
		{"job: a video", measureVideoJob},
		{"job: the rows of one file", measureRowJob},
		{"job: checkpoints, small images", measureCheckpointedImages},
		{"job: checkpoints, rows", measureCheckpointedRows},
		{"job: checkpoints, small files", measureCheckpointedFiles},
		{"job: checkpoints, memory", measureCheckpointMemory},
		{"job: prepare, photos of 2 to 12 MP", measurePreparedPhotos},
		{"job: prepare, a video of 1080p", measurePreparedVideo},
		{"job: prepare, eight simulated cores", measureSimulatedCores},
	} {
		if !b.skips(part.name) {
			check(b.try(func(b *bench) { part.measure(b, part.name) }))
		}
	}
}

func (b *bench) startJobBench() jobBench { return b.startJobBenchOn(b.newAgent()) }

func (b *bench) startJobBenchOn(a *agent) jobBench {
	b.start(a)
	must(a.api.CreateBucket(b.ctx, wire.CreateBucket{Name: jobBucket}, timeout))
	return jobBench{bench: b, agent: a, store: must(a.api.Objects(b.ctx, jobBucket))}
}

// scaled returns a count, or a small share of it with -small.
func (b *bench) scaled(n int) int {
	if b.small {
		return n / 50
	}
	return n
}

// fill stores n documents below a prefix.
func (b *bench) fill(store *objects.Store, prefix string, n int, document func(int) []byte) {
	errs := make([]error, 64)
	var puts sync.WaitGroup

	for first := range errs {
		puts.Go(func() {
			for i := first; i < n && errs[first] == nil; i += len(errs) {
				data := document(i)
				size := int64(len(data))
				key := objects.Key(fmt.Sprintf("%s%07d.txt", prefix, i))
				_, errs[first] = store.Put(b.ctx, key, bytes.NewReader(data), objects.PutOptions{Size: &size})
			}
		})
	}

	puts.Wait()
	check(errors.Join(errs...))
}

// documentOf returns a document that begins with the milliseconds that it takes.
func documentOf(size, millis int) []byte { return fmt.Appendf(nil, "%-*d", size, millis) }

// withDocuments stores the same documents as objects below docs/, and as files. It returns their directory.
func (j jobBench) withDocuments(n, usual, everyHundredth int) string {
	files := j.bench.withDocuments(batchJob{}, n, usual, everyHundredth).Folder
	j.fill(j.store, "docs/", n, func(i int) []byte {
		if i%100 == 0 {
			return documentOf(documentBytes, everyHundredth)
		}
		return documentOf(documentBytes, usual)
	})
	return files
}

func (j jobBench) order(name wire.JobName, workers, batch int) jobOrder {
	addresses := slices.Repeat([]string{"unix://" + j.agent.socket}, workers)
	return jobOrder{Addresses: addresses, Folder: jobBucket + "/docs/", Name: name, Batch: batch}
}

// runJob fails unless the workers store that many results.
func (b *bench) runJob(order jobOrder, documents int) (result batchResult) {
	cmd := command(b.pythonProgram(), []string{filepath.Join(b.scripts, "bench_job.py")})
	cmd.Stdin, cmd.Stderr = bytes.NewReader(must(json.Marshal(order))), os.Stderr
	check(json.Unmarshal(must(cmd.Output()), &result))

	if result.Documents != documents {
		check(fmt.Errorf("job %s has stored %d results, want %d", order.Name, result.Documents, documents))
	}
	check(b.ctx.Err())
	return result
}

func measureBusyJob(b *bench, name string) {
	j, n := b.startJobBench(), b.scaled(2000)
	files := j.withDocuments(n, 20, 2000)

	order := j.order("busy", jobWorkers, 1)
	ours := b.runJob(order, n)
	order.Files = files
	pool := b.runJob(order, n)

	detail := fmt.Sprintf("%d documents in %.1f s; multiprocessing.Pool: %.0f %%", n, ours.Seconds, 100*pool.Busy)
	b.report(name, 100*ours.Busy, "%", goal{lower: 90}, detail)
}

// measureIdleJob reports the median rates. A round is a whole job, so there are at most three.
func measureIdleJob(b *bench, name string) {
	j, n := b.startJobBench(), b.scaled(8000)
	files := j.withDocuments(n, 0, 0)

	var ours, pool []float64
	for round := range min(b.rounds, 3) {
		order := j.order(wire.JobName(fmt.Sprint("idle-", round)), jobWorkers, 32)
		ours = append(ours, float64(n)/b.runJob(order, n).Seconds)

		order.Files = files
		pool = append(pool, float64(n)/b.runJob(order, n).Seconds)
	}

	peer := fmt.Sprintf("multiprocessing.Pool, with a file for each result and no fsync: %.0f", median(pool))
	b.report(name, median(ours), "documents/s", goal{lower: 1000}, peer)
}

// jobCost is what a job over many objects has cost.
type jobCost struct {
	objects int
	each    time.Duration // processor time of the agent and the database, for one object
	rate    float64
	peakMiB float64 // of the agent
}

func (c jobCost) String() string {
	return fmt.Sprintf("%d objects: %v of processor time each, %.0f/s, %.0f MiB", c.objects, c.each.Round(time.Microsecond), c.rate, c.peakMiB)
}

func measureManyObjects(b *bench, name string) {
	var base jobCost
	check(b.try(func(b *bench) {
		j := b.startJobBench()
		base = j.processMany(b.scaled(manyObjects))
		j.reportNothingToDo(name+", nothing to do against a listing", base.objects)
	}))

	b.report(name+", the agent's memory", base.peakMiB, "MiB", goal{}, base)
	if b.objects == 0 {
		return
	}

	more := b.startJobBench().processMany(b.scaled(b.objects))
	b.report(name+", growth of the agent's memory", more.peakMiB/base.peakMiB, "times", goal{upper: 1.5}, more)
	b.report(name+", growth of the cost for each", float64(more.each)/float64(base.each), "times", goal{upper: 1.5})
}

func (j jobBench) processMany(n int) jobCost {
	j.fill(j.store, "docs/", n, func(int) []byte { return documentOf(tinyBytes, 0) })

	// The peak should be that of the job, not that of the puts. See proc_pid_clear_refs(5).
	check(os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", j.agent.Pid), []byte("5"), 0))
	pids := slices.Concat([]int{j.agent.Pid}, j.agent.serverPIDs("mariadbd"), j.agent.serverPIDs("mysqld"))
	before := cpuTime(pids...)

	result := j.runJob(j.order("many", jobWorkers, 32), n)
	_, peak := memoryMiB(j.agent.Pid)
	return jobCost{objects: n, each: (cpuTime(pids...) - before) / time.Duration(n), rate: float64(n) / result.Seconds, peakMiB: peak}
}

func (j jobBench) reportNothingToDo(name string, n int) {
	var ours, listings []float64
	for range min(j.rounds, 3) {
		ours = append(ours, j.runJob(j.order("many", 1, 32), 0).Seconds)
		listings = append(listings, j.timeListing(n).Seconds())
	}

	detail := fmt.Sprintf("%d objects: %.2f s against %.2f s", n, median(ours), median(listings))
	j.report(name, median(ours)/median(listings), "times", goal{upper: 3}, detail)
}

func (j jobBench) timeListing(want int) time.Duration {
	start, listed := time.Now(), 0
	for opts := (objects.ListOptions{Prefix: "docs/"}); ; {
		page := must(j.store.List(j.ctx, opts))
		listed += len(page.Objects)

		opts.Cursor = page.Next
		if page.Next == "" {
			break
		}
	}

	if listed != want {
		check(fmt.Errorf("the listing has %d objects, want %d", listed, want))
	}
	return time.Since(start)
}

// measureLargeInput compares the agent with this process, which hashes a plain file of the same bytes.
func measureLargeInput(b *bench, name string) {
	j, size := b.startJobBench(), int64(1<<30)
	if b.small {
		size = 64 << 20
	}

	file := must(os.Create(filepath.Join(b.tempDir(), "plain")))
	b.cleanup(file.Close)
	must(io.CopyN(file, rand.NewChaCha8([32]byte{}), size))
	must(j.store.Put(b.ctx, "docs/large", io.NewSectionReader(file, 0, size), objects.PutOptions{Size: &size}))

	before := cpuTime(os.Getpid())
	must(io.CopyBuffer(xxh3.New(), io.NewSectionReader(file, 0, size), make([]byte, 1<<20)))
	verification := cpuTime(os.Getpid()) - before

	before = cpuTime(j.agent.Pid)
	b.runJob(j.order("large", 1, 1), 1)
	used := cpuTime(j.agent.Pid) - before

	detail := fmt.Sprintf("%s: %.3f s against %.3f s", sizeName(int(size)), used.Seconds(), verification.Seconds())
	b.report(name, used.Seconds()/verification.Seconds(), "times", goal{upper: 1.5}, detail)
}

// measureJobLocality gives each node a third of the documents, and one worker.
func measureJobLocality(b *bench, name string) {
	defer func(agents int) { b.agents = agents }(b.agents)
	b.agents = 3

	f, each := b.startFleet(), b.scaled(500)
	must(f.agent.api.CreateBucket(b.ctx, wire.CreateBucket{Name: jobBucket, NodeTag: fleetTag, EachNode: true}, fleetTimeout))

	order := jobOrder{Folder: jobBucket + "/docs/", Name: "local", Batch: 1}
	for _, node := range f.nodes {
		store := must(node.api.Objects(b.ctx, wire.FrameDBID(jobBucket+"-"+node.name)))
		b.fill(store, fmt.Sprintf("docs/%s/", node.name), each, func(int) []byte { return documentOf(documentBytes, 20) })
		order.Addresses = append(order.Addresses, "unix://"+node.socket)
	}

	total := each * len(f.nodes)
	result := b.runJob(order, total)
	status := must(f.agent.api.Job(jobBucket, order.Name).Status(b.ctx))

	detail := fmt.Sprintf("%d documents in %.1f s", total, result.Seconds)
	b.report(name, 100*float64(status.ReadLocally)/float64(total), "%", goal{lower: 90}, detail)
}
