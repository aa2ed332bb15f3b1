package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

const (
	// linkedFiles is the size of the tree whose scans are compared with find.
	linkedFiles = 200_000
	// filesInDirectory is how many files each directory of a tree has.
	filesInDirectory = 1000
	linkedBytes      = 4 << 10
)

// measureLinks measures the scans of links.
func measureLinks(b *bench) {
	const name = "links: "
	files := b.scaled(linkedFiles)
	tree := b.makeTree(files)

	var peakMiB float64
	check(b.try(func(b *bench) {
		j := b.startJobBench()
		peakMiB = j.peakOfScan(tree, files)
		j.compareScans(name, tree, files)
		j.reportFirstCall(name+"from the link to a job's first call", tree)
	}))

	b.report(name+"the agent's memory in a scan", peakMiB, "MiB", goal{}, fmt.Sprintf("%d files", files))
	if b.objects > 0 {
		more := b.scaled(b.objects)
		peak := b.startJobBench().peakOfScan(b.makeTree(more), more)
		b.report(name+"growth of the agent's memory", peak/peakMiB, "times", goal{upper: 1.5}, fmt.Sprintf("%d files: %.0f MiB", more, peak))
	}
}

// makeTree returns a directory of old files. They are sparse, because a scan reads no bytes.
// Their modification times are set back, as after cp -p, which makes a scan cost more. The kernel's cache has all.
func (b *bench) makeTree(files int) string {
	tree, old := b.tempDir(), time.Now().Add(-time.Hour)

	for i := range files {
		path := filepath.Join(tree, fmt.Sprintf("%04d", i/filesInDirectory), fmt.Sprintf("IMG_%07d.jpg", i))
		if i%filesInDirectory == 0 {
			check(os.Mkdir(filepath.Dir(path), 0o755))
		}

		check(os.WriteFile(path, nil, 0o644))
		check(os.Truncate(path, linkedBytes))
		check(os.Chtimes(path, old, old))
	}
	return tree
}

func (j jobBench) link(folder, tree string) {
	must(j.agent.api.CreateLink(j.ctx, jobBucket, wire.LinkSpec{Folder: folder, Origin: tree}, 0))
}

// scan fails unless the link then shows this many files.
func (j jobBench) scan(scan wire.ScanLinks, files int) {
	if got := must(j.agent.api.ScanLinks(j.ctx, jobBucket, scan, nil))[0].Scan.Files; got != int64(files) {
		check(fmt.Errorf("the scan has found %d files, want %d", got, files))
	}
}

func (j jobBench) peakOfScan(tree string, files int) (mib float64) {
	j.link("memory/", tree)
	j.scan(wire.ScanLinks{Folder: "memory/", IfNew: true}, files)

	_, peak := memoryMiB(j.agent.Pid)
	return peak
}

// compareScans counts the processor time of the agent and its database.
func (j jobBench) compareScans(name, tree string, files int) {
	pids := slices.Concat([]int{j.agent.Pid}, j.agent.serverPIDs("mariadbd"), j.agent.serverPIDs("mysqld"))
	costOf := func(f func()) float64 {
		before := cpuTime(pids...)
		f()
		return (cpuTime(pids...) - before).Seconds()
	}

	var first, again, find []float64
	for round := range min(j.rounds, 5) {
		folder := fmt.Sprintf("round-%d/", round)
		first = append(first, costOf(func() {
			j.link(folder, tree)
			j.scan(wire.ScanLinks{Folder: folder, IfNew: true}, files)
		}))
		again = append(again, costOf(func() { j.scan(wire.ScanLinks{Folder: folder}, files) }))

		cmd := command("find", []string{tree, "-type", "f", "-printf", `%P %s %T@\n`})
		check(cmd.Run())
		find = append(find, (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds())
	}

	report := func(what string, ours []float64, most float64) {
		detail := fmt.Sprintf("%d files: %.2f s against %.2f s", files, median(ours), median(find))
		j.report(name+what+", processor time against find -printf", median(ours)/median(find), "times", goal{upper: most}, detail)
	}
	report("a first scan", first, 5)
	report("a rescan", again, 3)
}

// reportFirstCall says how much of the first scan had passed at a job's first call.
func (j jobBench) reportFirstCall(name, tree string) {
	ctx, stop := context.WithCancel(j.ctx)
	defer stop()

	start := time.Now()
	j.link("docs/", tree)

	var firstCall time.Duration
	_, err := j.agent.api.Job(jobBucket, "first").Run(ctx, client.JobOptions{Folder: "docs/"}, func(context.Context, *client.JobItem) (client.JobResult, error) {
		if firstCall == 0 {
			firstCall = time.Since(start)
		}
		stop()
		return client.JobResult{}, nil
	})
	if firstCall == 0 {
		check(fmt.Errorf("the job has made no call: %w", err))
	}

	scan := must(j.agent.api.ScanLinks(j.ctx, jobBucket, wire.ScanLinks{Folder: "docs/", IfNew: true}, nil))[0].Scan
	j.report(name, firstCall.Seconds(), "s", goal{}, fmt.Sprintf("the scan has ended after %.2f s", scan.Ended.Sub(start).Seconds()))
}
