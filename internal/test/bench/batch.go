package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/framedb/framedb/client/wire"
)

const documentBytes = 4 << 10

// batchJob is the input of python/bench_batch.py.
type batchJob struct {
	Way      string        `json:"way"` // framedb, streams or pool
	Folder   string        `json:"folder"`
	Batch    int           `json:"batch"` // the documents that a worker takes at once
	Binary   string        `json:"binary"`
	Address  string        `json:"address"`
	Source   wire.SourceID `json:"source"`
	Redis    string        `json:"redis"`
	Password string        `json:"password"`

	documents int
}

// batchResult is its output. Busy is the share of the time in which the workers have worked.
type batchResult struct {
	Documents     int
	Seconds, Busy float64
}

// measureBatch gives a folder of documents to four Python workers.
func measureBatch(b *bench) {
	n := b.startNode()
	server := n.unix.redis.Options()
	job := batchJob{Way: "framedb", Batch: 1, Binary: b.binary, Address: "unix://" + n.socket, Source: "docs", Redis: server.Addr, Password: server.Password}
	b.mapSource(n.api, job.Source, []byte(`{"groups":true,"ref_count":1}`))

	b.reportBusy("workers busy at 20 ms", b.withDocuments(job, 1500, 20, 20))
	b.reportBusy("workers busy at 20 ms, one document in 100 at 2 s", b.withDocuments(job, 2000, 20, 2000))

	job = b.withDocuments(job, 4000, 0, 0)
	for _, job.Batch = range []int{1, 32} {
		b.compareIdleWorkers(job)
	}
}

// withDocuments gives a job a folder. Each document begins with the milliseconds that it takes.
func (b *bench) withDocuments(job batchJob, n, usual, everyHundredth int) batchJob {
	job.Folder, job.documents = b.tempDir(), n
	for i := range n {
		millis := usual
		if i%100 == 0 {
			millis = everyHundredth
		}
		check(os.WriteFile(filepath.Join(job.Folder, fmt.Sprintf("%06d.txt", i)), fmt.Appendf(nil, "%-*d", documentBytes, millis), 0o600))
	}
	return job
}

func (b *bench) runBatch(job batchJob) (result batchResult) {
	cmd := command(b.pythonProgram(), []string{filepath.Join(b.scripts, "bench_batch.py")})
	cmd.Stdin, cmd.Stderr = bytes.NewReader(must(json.Marshal(job))), os.Stderr
	check(json.Unmarshal(must(cmd.Output()), &result))

	if result.Documents != job.documents {
		check(fmt.Errorf("the workers of %s got %d of %d documents", job.Way, result.Documents, job.documents))
	}
	check(b.ctx.Err())
	return result
}

func (b *bench) reportBusy(name string, job batchJob) {
	if b.skips(name) {
		return
	}

	result := b.runBatch(job)
	b.report(name, 100*result.Busy, "%", goal{lower: 90}, fmt.Sprintf("%d documents in %.1f s", result.Documents, result.Seconds))
}

// compareIdleWorkers reports the median rate of each way. A round is a whole job, so there are at most three.
func (b *bench) compareIdleWorkers(job batchJob) {
	name := fmt.Sprint("idle workers, batches of ", job.Batch)
	if b.skips(name) {
		return
	}

	ways, rates := []string{"framedb", "pool", "streams"}, map[string][]float64{}
	for round := range min(b.rounds, len(ways)) {
		for turn := range ways {
			job.Way = ways[(round+turn)%len(ways)]
			rates[job.Way] = append(rates[job.Way], float64(job.documents)/b.runBatch(job).Seconds)
		}
	}

	peers := fmt.Sprintf("multiprocessing.Pool: %.0f; Redis Streams: %.0f", median(rates["pool"]), median(rates["streams"]))
	b.report(name, median(rates["framedb"]), "documents/s", goal{}, peers)
}
