package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

const (
	distantRoundTrip = 75 * time.Millisecond
	// loopObjects limits the plain loop, whose rate does not depend on their number.
	loopObjects = 20
	// headerBytes is what the function without prefetch reads.
	headerBytes = 2000
)

// distantKind is a prefix with objects of one size.
type distantKind struct {
	label       string
	size, count int
}

// distantOrder is the input of python/bench_job_distant.py.
type distantOrder struct {
	Way     string `json:"way"` // loop, daft, job, personal or headers
	Objects int    `json:"objects"`
	// Digest is the right result for each object.
	Digest int64 `json:"digest"`

	Endpoint  string `json:"endpoint"`
	Region    string `json:"region"`
	AccessKey string `json:"access_key"`
	SecretKey string `json:"secret_key"`
	Bucket    string `json:"bucket"`
	Prefix    string `json:"prefix"`

	Address string `json:"address"`
	Origin  string `json:"origin"`
	Folder  string `json:"folder"`
	Name    string `json:"name"`
}

// distantRun is what one way has done.
type distantRun struct {
	traffic
	rate float64 // objects a second
	// program and agent are processor times.
	program, agent time.Duration
}

// distantBench is MinIO behind a relay, and an agent that may link it.
type distantBench struct {
	*bench
	minio *s3System
	relay *relay
	agent *agent
	runs  int // so far
}

// measureDistant compares a job on a link to S3 with Daft and with a plain loop.
func measureDistant(b *bench) {
	if _, err := exec.LookPath("minio"); err != nil {
		fmt.Fprintln(os.Stderr, "bench: skipping the jobs on S3: minio is not in PATH; conda-forge has the package minio-server")
		return
	}

	d := b.startDistantBench()
	d.warmUp()

	for _, kind := range []distantKind{{"20 KB", 20_000, 1000}, {"200 KB", 200_000, 1000}, {"20 MB", 20_000_000, 32}} {
		kind.count = max(b.scaled(kind.count), 4)
		if name := "job on S3, " + kind.label; !b.skips(name) {
			d.compareWays(name, kind)
		}
	}
}

func (b *bench) startDistantBench() *distantBench {
	d := &distantBench{bench: b, minio: b.startMinIO(), agent: b.newAgent()}
	d.relay = b.startRelay(d.minio.client.EndpointURL().Host, distantRoundTrip)

	dir := b.tempDir()
	write := func(name, text string) string {
		check(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		return filepath.Join(dir, name)
	}
	config := fmt.Sprintf("origins: [{name: lake, endpoint: %q, bucket: %s, insecure: true, access_key_file: %q, secret_key_file: %q}]",
		d.relay.addr, s3Bucket, write("access", s3test.AccessKey), write("secret", s3test.SecretKey))

	d.agent.env = append(d.agent.env, "FRAMEDB_CONFIG="+write("agent.yaml", config))
	b.start(d.agent)
	must(d.agent.api.CreateBucket(b.ctx, wire.CreateBucket{Name: jobBucket}, timeout))
	return d
}

// warmUp runs each way once, because Python compiles a package at its first import.
func (d *distantBench) warmUp() {
	order := d.upload(distantKind{size: headerBytes, count: 1})
	for _, way := range []string{"loop", "daft", "job"} {
		d.runWay(way, order)
	}
}

// upload stores the objects past the relay.
func (d *distantBench) upload(kind distantKind) distantOrder {
	data, prefix := newData(kind.size), fmt.Sprint(kind.size, "/")

	var puts errgroup.Group
	puts.SetLimit(8)
	for i := range kind.count {
		puts.Go(func() error { return d.minio.put(fmt.Sprintf("%s%05d", prefix, i), data) })
	}
	check(puts.Wait())

	return distantOrder{
		Objects: kind.count, Digest: int64(kind.size) + int64(crc32.ChecksumIEEE(data[:headerBytes])),
		Endpoint: "http://" + d.relay.addr, Region: s3test.Region, AccessKey: s3test.AccessKey, SecretKey: s3test.SecretKey,
		Bucket: s3Bucket, Prefix: prefix, Address: "unix://" + d.agent.socket, Origin: "lake:" + prefix,
	}
}

// runWay fails unless each object gets the right result. A job has a new link or agent, of which the cache has nothing.
func (d *distantBench) runWay(way string, order distantOrder) distantRun {
	d.runs++
	order.Way, order.Name = way, fmt.Sprint("run-", d.runs)
	order.Folder = jobBucket + "/" + order.Name + "/"
	if way == "loop" {
		order.Objects = min(order.Objects, loopObjects)
	}

	env, agent := []string{"PYTHONDONTWRITEBYTECODE="}, d.agent.Pid
	if way == "personal" {
		home := &pictureBench{jobBench: jobBench{bench: d.bench}}
		program, stop := home.newHome()
		defer stop()

		check(command(d.binary, []string{"agent", "start"}, home.env...).Run())
		env, agent = append(env, home.env...), processOf(program)
	}

	cmd := command(d.pythonProgram(), []string{filepath.Join(d.scripts, "bench_job_distant.py")}, env...)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(must(json.Marshal(order))), os.Stderr

	var result struct {
		Seconds float64 `json:"seconds"`
		Right   int     `json:"right"`
	}
	d.relay.take()
	before := cpuTime(agent)
	output, err := cmd.Output()
	if err != nil {
		check(fmt.Errorf("the way %s has failed after the output %q: %w", way, output, err))
	}

	check(json.Unmarshal(output, &result))
	if result.Right != order.Objects {
		check(fmt.Errorf("the way %s has %d right results, want %d", way, result.Right, order.Objects))
	}
	return distantRun{
		traffic: d.relay.take(), rate: float64(order.Objects) / result.Seconds,
		program: cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), agent: cpuTime(agent) - before,
	}
}

// compareWays has at most three rounds. The counts are those of the last.
func (d *distantBench) compareWays(name string, kind distantKind) {
	order := d.upload(kind)
	loop := d.runWay("loop", order)

	var job, personal, daft distantRun
	var ratios, jobRates, personalRates, daftRates []float64
	for range min(d.rounds, 3) {
		daft, job = d.runWay("daft", order), d.runWay("job", order)
		ratios, jobRates, daftRates = append(ratios, daft.rate/job.rate), append(jobRates, job.rate), append(daftRates, daft.rate)

		personal = d.runWay("personal", order)
		personalRates = append(personalRates, personal.rate)
	}

	count := float64(kind.count)
	d.report(name+", time against Daft", median(ratios), "times", goal{upper: 1},
		fmt.Sprintf("%d objects: %.1f/s; Daft: %.1f/s; a plain loop: %.1f/s", kind.count, median(jobRates), median(daftRates), loop.rate))
	d.report(name+", downloads for an object", float64(job.bytes)/count/float64(kind.size), "times", goal{upper: 1.05},
		fmt.Sprintf("up to %d at once; Daft: %.2f, up to %d", job.atOnce, float64(daft.bytes)/count/float64(kind.size), daft.atOnce))
	d.report(name+", requests for an object", float64(job.requests)/count, "requests", goal{upper: 2.05},
		fmt.Sprintf("and %d listings in all; Daft: %.2f, and %d", job.listings, float64(daft.requests)/count, daft.listings))
	d.report(name+", processor time", (job.program + job.agent).Seconds(), "s", goal{},
		fmt.Sprintf("the agent: %.2f s, without its database; Daft: %.2f s", job.agent.Seconds(), daft.program.Seconds()))
	d.report(name+", by its URL on the personal agent, time against the link", median(jobRates)/median(personalRates), "times", goal{upper: 1.11},
		fmt.Sprintf("%.1f/s, with the creation of its bucket; %.2f downloads and %.2f requests for an object, and %d listings; CPU time: %.2f s",
			median(personalRates), float64(personal.bytes)/count/float64(kind.size), float64(personal.requests)/count, personal.listings,
			(personal.program+personal.agent).Seconds()))

	if kind.size > 1<<20 {
		headers := d.runWay("headers", order)
		d.report(name+", transferred for headers with prefetch=False", 100*float64(headers.bytes)/count/float64(kind.size), "%", goal{upper: 1},
			fmt.Sprintf("%.1f/s, with %.2f requests for an object", headers.rate, float64(headers.requests)/count))
	}
}
