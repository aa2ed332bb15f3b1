package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/procfs"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// fewPictures is a newcomer's first folder.
	fewPictures = 200
	// withoutMariaDB gives the new buckets of a single agent SQLite.
	withoutMariaDB = "FRAMEDB_MARIADBD=/nonexistent/mariadbd"
	// withMariaDB gives them MariaDB.
	withMariaDB = "FRAMEDB_MARIADBD=/usr/sbin/mariadbd"

	slowSync    = 10 * time.Millisecond
	syncWriters = 16
)

// measurePersonal measures the personal agent, and its engine against the one of servers.
func measurePersonal(b *bench) {
	for _, part := range []struct {
		name    string
		measure func(*bench, string)
	}{
		{"personal: the first call", measureFirstCall},
		{"personal: CPU time of a job on small images, SQLite against MariaDB", measureJobOnEngines},
		{"personal: 16 writers and slow syncs, SQLite against MariaDB", measureSlowSyncs},
	} {
		if !b.skips(part.name) {
			check(b.try(func(b *bench) { part.measure(b, part.name) }))
		}
	}
}

// newHome gives the programs an empty data directory. It returns the path of its agent's program, and a function that stops that.
func (p *pictureBench) newHome() (agent string, stop func() error) {
	data, binary := p.tempDir(), must(filepath.Abs(p.binary))
	check(os.Symlink(binary, filepath.Join(data, "framedb")))

	env := []string{"XDG_DATA_HOME=" + filepath.Join(data, "data"), "PATH=" + data + string(os.PathListSeparator) + os.Getenv("PATH")}
	stop = func() error { return command(binary, []string{"agent", "stop"}, env...).Run() }

	p.env = env
	p.cleanup(stop)
	return filepath.Join(data, "data", "framedb", "bin", "framedb"), stop
}

// secondsToFirstCall counts from the start of the interpreter.
func (p *pictureBench) secondsToFirstCall(order pictureOrder) float64 {
	start := time.Now()
	_, firstCall := p.run(order)
	return firstCall.Sub(start).Seconds()
}

func measureFirstCall(b *bench, name string) {
	p := &pictureBench{jobBench: jobBench{bench: b}, files: b.tempDir(), pictures: fewPictures}
	job := func(version string) pictureOrder {
		order := p.peer("job", 0)
		order.Folder, order.Name, order.Version = p.files, "vectors", version
		return order
	}

	// Python compiles a package at its first import.
	agent, stop := p.newHome()
	for _, order := range []pictureOrder{p.peer("make", 0), p.peer("daft", 0), job("1")} {
		p.run(order)
	}

	var inNewHome, later, afterStop, daft []float64
	for range b.starts {
		check(stop())
		agent, stop = p.newHome()

		daft = append(daft, p.secondsToFirstCall(p.peer("daft", 0)))
		inNewHome = append(inNewHome, p.secondsToFirstCall(job("1")))
		later = append(later, p.secondsToFirstCall(job("2")))

		check(stop())
		afterStop = append(afterStop, p.secondsToFirstCall(job("3")))
	}

	peer := fmt.Sprintf("Daft: %.2f s", median(daft))
	b.report(name+", in a new home directory", median(inNewHome), "s", goal{upper: 2}, peer)
	b.report(name+", while the agent runs", median(later), "s", goal{upper: 0.5}, peer)
	b.report(name+", after the agent has stopped", median(afterStop), "s", goal{}, peer)

	retry.Sleep(b.ctx, b.idle)
	now, _ := memoryMiB(processOf(agent))
	b.report("personal: memory of the idle agent", now, "MiB", goal{upper: 80})
}

// processOf returns the ID of the process that runs a program.
func processOf(program string) int {
	for _, process := range must(procfs.AllProcs()) {
		if running, _ := process.Executable(); running == program {
			return process.PID
		}
	}

	check(fmt.Errorf("%s is not running", program))
	return 0
}

// newEngineAgents returns an agent whose buckets get SQLite, and one whose buckets get MariaDB.
func (b *bench) newEngineAgents() (sqlite, mariadb *agent) {
	sqlite, mariadb = b.newAgent(), b.newAgent()
	sqlite.env = append(sqlite.env, withoutMariaDB)
	mariadb.env = append(mariadb.env, withMariaDB)
	return sqlite, mariadb
}

func measureJobOnEngines(b *bench, name string) {
	files := b.tempDir()
	start := func(a *agent) *pictureBench {
		return &pictureBench{jobBench: b.startJobBenchOn(a), files: files, pictures: b.scaled(b.pictures)}
	}

	first, second := b.newEngineAgents()
	sqlite, mariadb := start(first), start(second)
	sqlite.run(sqlite.peer("make", 0))

	var ours, theirs pictureCosts
	for range min(b.rounds, 3) {
		ours = append(ours, sqlite.measure(func() pictureOrder { return sqlite.newJob(0) }))
		theirs = append(theirs, mariadb.measure(func() pictureOrder { return mariadb.newJob(0) }))
	}
	sqlite.reportCost(name, ours, theirs, goal{upper: 1})
}

// delaySyncs runs an agent and its servers below strace, which makes each sync return late.
func (a *agent) delaySyncs() {
	const calls = "fsync,fdatasync"
	a.args = slices.Concat([]string{
		"--daemonize", "--follow-forks", "--seccomp-bpf", "--output=/dev/null", "--trace=" + calls,
		fmt.Sprintf("--inject=%s:delay_exit=%d", calls, slowSync.Microseconds()), a.binary,
	}, a.args)
	a.binary = "strace"
}

func measureSlowSyncs(b *bench, name string) {
	first, second := b.newEngineAgents()
	first.delaySyncs()
	second.delaySyncs()
	sqlite, mariadb := b.startJobBenchOn(first), b.startJobBenchOn(second)

	for _, row := range []struct {
		calls string
		side  func(jobBench) side
		goal  float64
	}{
		{"new objects", jobBench.creating, 0},
		{"replaces", jobBench.replacing, 1.25},
		{"deletes", jobBench.deleting, 1.25},
	} {
		b.compare(comparison{
			name: name + ", " + row.calls, peer: "MariaDB", ours: row.side(sqlite), theirs: row.side(mariadb),
			goal: row.goal, rounds: min(b.rounds, 5), slot: 500 * time.Millisecond,
		})
	}
}

func (j jobBench) putDocument(key string) error {
	data := documentOf(documentBytes, 0)
	return errOf(j.store.Put(j.ctx, objects.Key(key), bytes.NewReader(data), objects.PutOptions{Size: new(int64(len(data)))}))
}

func (j jobBench) creating() side {
	var count atomic.Int64
	return j.parallel(syncWriters, 1, func(int) error { return j.putDocument(fmt.Sprint("new/", count.Add(1))) })
}

func (j jobBench) replacing() side {
	return j.parallel(syncWriters, 1, func(writer int) error { return j.putDocument(fmt.Sprint("replaced/", writer)) })
}

// deleting first stores as many objects as the writers can delete if each call waits for one sync.
func (j jobBench) deleting() side {
	return func(d time.Duration) float64 {
		j.fill(j.store, "deleted/", syncWriters*int(d/slowSync+2), func(int) []byte { return documentOf(documentBytes, 0) })

		var count atomic.Int64
		return j.parallel(syncWriters, 1, func(int) error {
			return j.store.Delete(j.ctx, objects.Key(fmt.Sprintf("deleted/%07d.txt", count.Add(1)-1)), objects.Condition{})
		})(d)
	}
}
