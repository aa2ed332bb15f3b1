package main

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// fileRounds bounds the rounds of the group files. Each stores or reads a whole folder.
const fileRounds = 3

// measureFiles measures what many small files cost, as the processor time of all processes.
func measureFiles(b *bench) {
	for _, part := range []struct {
		name    string
		measure func(*bench, string)
	}{
		{"files: object put of a folder, 3 KB each", func(b *bench, name string) { b.compareFolderPuts(name, 20_000, 3000, 0.125) }},
		{"files: object put of a folder, 100 KiB each", func(b *bench, name string) { b.compareFolderPuts(name, 1000, 100<<10, 0.6) }},
		{"files: a shuffled epoch with decoding", compareEpochs},
	} {
		if !b.skips(part.name) {
			check(b.try(func(b *bench) { part.measure(b, part.name) }))
		}
	}
}

// serverTime returns the processor time of an agent and its databases.
func (a *agent) serverTime() time.Duration {
	return cpuTime(slices.Concat([]int{a.Pid}, a.serverPIDs("mariadbd"), a.serverPIDs("mysqld"))...)
}

// commandTime runs a command, and returns its processor time.
func commandTime(cmd *exec.Cmd) time.Duration {
	if output, err := cmd.CombinedOutput(); err != nil {
		check(fmt.Errorf("%s: %w: %s", cmd, err, output))
	}
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
}

// putFolder returns the processor time of the agent's own command, of the agent and of its database.
func (a *agent) putFolder(folder, dir string) time.Duration {
	before := a.serverTime()
	own := commandTime(command(a.binary, []string{"--addr", "unix://" + a.socket, "object", "put", jobBucket + "/" + folder, dir}))
	return own + a.serverTime() - before
}

// makeRandomFiles returns a directory of files that cannot be compressed.
func (b *bench) makeRandomFiles(files, size int) string {
	dir, data, random := b.tempDir(), make([]byte, size), rand.NewChaCha8([32]byte{})

	for i := range files {
		path := filepath.Join(dir, fmt.Sprintf("%04d", i/filesInDirectory), fmt.Sprintf("IMG_%07d.jpg", i))
		if i%filesInDirectory == 0 {
			check(os.Mkdir(filepath.Dir(path), 0o755))
		}

		random.Read(data)
		check(os.WriteFile(path, data, 0o644))
	}
	return dir
}

// compareFolderPuts stores the same files under a new prefix in each round.
func (b *bench) compareFolderPuts(name string, files, size int, most float64) {
	files = b.scaled(files)
	dir, present := b.makeRandomFiles(files, size), b.startJobBench().agent

	var released *agent
	if b.release != "" {
		released = b.newReleasedAgent()
		b.start(released)
		must(released.api.CreateBucket(b.ctx, wire.CreateBucket{Name: jobBucket}, timeout))
	}

	var ours, theirs, copies []float64
	millisEach := func(total time.Duration) float64 { return total.Seconds() * 1e3 / float64(files) }
	for round := range min(b.rounds, fileRounds) {
		folder := fmt.Sprintf("round-%d/", round)
		ours = append(ours, millisEach(present.putFolder(folder, dir)))
		if released != nil {
			theirs = append(theirs, millisEach(released.putFolder(folder, dir)))
		}

		check(b.try(func(b *bench) {
			copies = append(copies, millisEach(commandTime(command("cp", []string{"-r", dir, b.tempDir()}))))
		}))
	}

	if released != nil {
		b.reportMillis(name+", processor time against the release", ours, theirs, most)
	}
	b.reportMillis(name+", processor time against cp -r, which syncs nothing", ours, copies, 0)
}

// reportMillis reports the ratio of two medians of the milliseconds for one file.
func (b *bench) reportMillis(name string, ours, theirs []float64, most float64) {
	detail := fmt.Sprintf("a file: %.3f ms against %.3f ms", median(ours), median(theirs))
	b.report(name, median(ours)/median(theirs), "times", goal{upper: most}, detail)
}

// compareEpochs lets python/bench_epoch.py read the same pictures from files, a bucket and a link.
func compareEpochs(b *bench, name string) {
	pictures, dir, j := b.scaled(2000), b.tempDir(), b.startJobBench()

	cmd := command(b.torchProgram(), []string{filepath.Join(b.scripts, "bench_epoch.py"), dir, fmt.Sprint(pictures)},
		"FRAMEDB_ADDR=unix://"+j.agent.socket)
	cmd.Stderr = os.Stderr
	orders, answers := must(cmd.StdinPipe()), json.NewDecoder(must(cmd.StdoutPipe()))
	check(cmd.Start())
	b.cleanup(func() error {
		orders.Close()
		return cmd.Wait()
	})

	var meanBytes float64
	check(answers.Decode(&meanBytes)) // the pictures are written
	j.agent.putFolder("stored/", dir)
	j.link("linked/", dir)
	j.scan(wire.ScanLinks{Folder: "linked/", IfNew: true}, pictures)

	sources := []string{dir, jobBucket + "/stored/", jobBucket + "/linked/"}
	millis := make([][]float64, len(sources))
	for round := range min(b.rounds, fileRounds) {
		for turn := range sources {
			i, before := (round+turn)%len(sources), j.agent.serverTime()
			must(fmt.Fprintln(orders, sources[i]))

			var seconds float64
			check(answers.Decode(&seconds))
			if sources[i] != dir {
				seconds += (j.agent.serverTime() - before).Seconds()
			}
			millis[i] = append(millis[i], seconds*1e3/float64(pictures))
		}
	}

	name = fmt.Sprintf("%s, pictures of %.0f KiB, processor time against plain files", name, meanBytes/1024)
	b.reportMillis(name+", stored", millis[1], millis[0], 1.6)
	b.reportMillis(name+", linked", millis[2], millis[0], 1.3)
}

// torchProgram returns the Python of `make test-models`, because PyTorch is too large to install twice.
func (b *bench) torchProgram() string { return b.pythonWith("torch") }

// pythonWith returns the Python of a library that has an environment of its own.
func (b *bench) pythonWith(library string) string {
	prepare := exec.CommandContext(b.ctx, "python3", filepath.Join(b.pythonDir, "check.py"), "bench", library)
	prepare.Stderr = os.Stderr
	return strings.TrimSpace(string(must(prepare.Output())))
}
