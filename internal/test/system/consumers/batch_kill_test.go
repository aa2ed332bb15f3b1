package consumers

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/internal/test/testkit"
)

const (
	jobWindow = 8
	// jobLead is how many files the writer sends at most without noting them, even within one second.
	jobLead = jobWindow + 36

	// embedScript rejects the bad file. The slow file changes with each start, and its second line has
	// that start's number. Its first delivery lasts until the test has killed the job and opens the gate.
	embedScript = `read -r text; read -r version
case $text in
bad) exit 1 ;;
slow) if [ "$version" = "$start" ] && mkdir "slow-$start" 2>/dev/null; then flock -s gate true; fi ;;
esac
echo "{\"text\":\"$text\"}"`
	storeScript = `echo "$FRAMEDB_META" >>results`
)

// job is a writer, a stage with two workers, and a program that stores the stage's results.
type job struct {
	*batch
	random   *rand.Rand
	files    contents // the good ones
	probe    *camera
	writer   *program
	workers  []*program
	restarts int
}

// The job is killed after a random amount of work, and never after a time, so the machine's speed
// does not matter. FRAMEDB_TEST_SEED chooses other points and orders.
func TestBatchFinishesAfterKills(t *testing.T) {
	t.Parallel()
	seed, _ := strconv.ParseUint(os.Getenv("FRAMEDB_TEST_SEED"), 10, 64)
	fx := newFixture(t, 1)
	j := &job{batch: fx.batch(t, "docs", false), random: rand.New(rand.NewPCG(seed, 0)), probe: fx.camera(t, "probe")}
	j.files = contents{"0-slow.txt": "slow"}
	j.write(contents{"30-bad.txt": "bad"})

	gate, err := os.Create(filepath.Join(j.dir, "gate"))
	must(t, err)
	defer gate.Close()

	victims := []string{"writer", "workers", "agent", "Redis"}
	for _, i := range j.random.Perm(len(victims)) {
		must(t, syscall.Flock(int(gate.Fd()), syscall.LOCK_EX))
		j.addFiles(2 * jobLead)

		// More than jobLead new results show that the slow file does not hold back the others.
		wanted := len(j.filesIn(j.results())) + jobLead + 1 + j.random.IntN(jobLead/2)
		j.runUntil(fmt.Sprint("the slow file has begun, and ", wanted, " files have a result"), func() bool {
			_, err := os.Stat(fmt.Sprint(j.dir, "/slow-", j.restarts))
			return err == nil && len(j.filesIn(j.results())) >= wanted
		})
		j.checkRepeats()
		j.kill(victims[i])
		must(t, syscall.Flock(int(gate.Fd()), syscall.LOCK_UN))
	}

	j.addFiles(5)
	j.runUntil("the writer has exited", func() bool { return j.writer.hasExited() })
	j.wantExit(j.writer, 1, "corpus/30-bad.txt: failed in group embed", fmt.Sprintf(" %d 1 0 ", len(j.files)))
	j.wantExit(j.workers[2], 1, "group embed")
	j.checkRepeats()
	if got := j.filesIn(j.results()); len(got) != len(j.files) {
		t.Errorf("got results for %d files, want %d", len(got), len(j.files))
	}
}

// addFiles adds files whose names sort between the earlier ones.
func (j *job) addFiles(n int) {
	for i := range n {
		name := fmt.Sprintf("%d-%d.txt", i+1, len(j.files))
		j.files[name] = fmt.Sprint("text ", len(j.files))
		j.write(contents{name: j.files[name]})
	}
}

// startAll starts the programs in a random order. The last of j.workers stores the results.
func (j *job) startAll() {
	j.write(contents{"0-slow.txt": fmt.Sprint("slow\n", j.restarts)})
	script := fmt.Sprintf("start=%d\n%s", j.restarts, embedScript)

	const embed = "consume docs --group embed --spread --forward --until-end --exec"
	lines := [][]string{
		{"ingest --source docs --format data --wait-for embed,store --resume progress.json corpus --window", strconv.Itoa(jobWindow)},
		{embed, script},
		{embed, script},
		{"consume embed.* --group store --until-end --exec", storeScript},
	}

	programs := make([]*program, len(lines))
	for _, i := range j.random.Perm(len(lines)) {
		programs[i] = j.start(lines[i][0], lines[i][1])
	}
	j.writer, j.workers = programs[0], programs[1:]
}

// runUntil starts the job, and returns when a condition holds. A machine that stalls the writer for
// ten seconds interrupts the job just as a kill does, so that counts as one more.
func (j *job) runUntil(description string, holds func() bool) {
	j.startAll()
	testkit.Until(j.t, description, testkit.Holds(func() bool {
		isReached := holds()
		if strings.Contains(j.writer.output(), "its writer has sent no heartbeat") {
			j.kill("writer")
			j.startAll()
			return false
		}
		return isReached
	}))
}

// kill kills a victim and then the rest of the job. It returns when the cluster works.
func (j *job) kill(victim string) {
	j.t.Logf("killing %s", victim)
	j.restarts++

	agent := j.agents[0]
	switch victim {
	case "writer":
		j.writer.kill()
	case "agent":
		agent.Kill()
	case "Redis":
		for _, pid := range agent.RedisPIDs() {
			must(j.t, syscall.Kill(pid, syscall.SIGKILL))
		}
	}

	for _, worker := range j.workers {
		worker.kill()
	}
	j.writer.kill()

	if !agent.Running() {
		must(j.t, agent.Start())
		must(j.t, agent.WaitReady())
	}
	testkit.Until(j.t, "the cluster takes frames", func() error { return j.probe.put(len(j.files), []byte("x"), frames.PutOptions{}) })
}

// results returns the whole lines that storeScript has written.
func (j *job) results() []string {
	text, _ := os.ReadFile(filepath.Join(j.dir, "results"))
	lines := strings.Split(string(text), "\n")
	return lines[:len(lines)-1]
}

// filesIn returns the files that have a result, which must be made of their own text.
func (j *job) filesIn(results []string) map[string]bool {
	files := map[string]bool{}
	for _, meta := range results {
		name := fileOf(j.t, []byte(meta))
		if !strings.Contains(meta, strconv.Quote(j.files[name])) {
			j.t.Fatalf("got the result %s, want the text %q", meta, j.files[name])
		}
		files[name] = true
	}
	return files
}

// checkRepeats bounds the results of files that had one already. Each restart repeats the files that
// were not noted, and those that the interrupted run has left in the groups. A consumer that the
// machine stalls also loses its frames to another.
func (j *job) checkRepeats() {
	now := j.results()
	repeats := len(now) - len(j.filesIn(now))
	j.t.Logf("%d results, of which %d are repeats after %d restarts", len(now), repeats, j.restarts)
	if limit := j.restarts*(jobLead+jobWindow) + jobWindow; repeats > limit {
		j.t.Errorf("got %d repeats, want at most %d", repeats, limit)
	}
}
