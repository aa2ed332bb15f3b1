package jobs

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/framedb/framedb/agent"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/jobtest"
)

func TestMain(m *testing.M) {
	agenttest.RunCommand(agent.Version(), agent.AddCommands)
	testkit.RunAndCheckLeaks(m)
}

const (
	keysPerBucket = 70
	// shortLife is how many objects a program processes before it is killed.
	shortLife = 40
)

func TestJobGivesEachObjectItsResultOrANamedFailure(t *testing.T) {
	t.Parallel()
	runModel(t, agenttest.NewDeployment(t, 3), wire.EngineMariaDB, "site-n1", "site-n2")
}

func TestJobInSQLiteGivesEachObjectItsResultOrANamedFailure(t *testing.T) {
	t.Parallel()
	runModel(t, agenttest.NewDeployment(t, 1, agenttest.WithoutMariaDB), wire.EngineSQLite, "site-n1")
}

// runModel gives the set site a bucket on each of the first nodes.
func runModel(t *testing.T, d *agenttest.Deployment, engine wire.Engine, members ...string) {
	d.Env = append(d.Env, "FRAMEDB_NODE_TAG=site", "FRAMEDB_ORIGINS="+os.TempDir())
	d.StartReady()

	last := d.Agents[len(d.Agents)-1]
	for i, id := range members {
		const create = `{"framedb_id": %q, "node_tag": "site", "bodies": {"set": "site", "node": %q}}`
		last.Change(http.MethodPost, "/v1/storage", fmt.Sprintf(create, id, d.Agents[i].Name))
		last.AwaitEngine(id, engine)
	}

	random, rounds := testkit.Random(t), 0
	testkit.Repeat(t, func(t *testing.T) {
		rounds++
		r := &round{t: t, agents: d.Agents, members: members, random: random, name: fmt.Sprint("job", rounds), contents: map[place][]byte{}}
		r.folder = r.name + "-docs/"
		r.function = newFunction()
		r.version.Store(r.nextVersion())

		r.link()
		r.writeTwins()
		r.change(2 * keysPerBucket)
		r.storm()
		r.finish()
		t.Logf("with deaths: %+v", r.function.total())
		r.runWithoutDeaths()
		r.runChain()
		r.runQuickly()
		r.runUnderRateLimit()
		r.cleanUp()
	})
}

type place struct{ bucket, key string }

func (p place) path() string { return "/v1/framedbs/" + p.bucket + "/objects/" + p.key }

// round is the life of one job. Only the test's goroutine changes it.
type round struct {
	t            *testing.T
	agents       []*agenttest.Agent
	members      []string
	random       *rand.Rand
	name, folder string

	contents map[place][]byte // the present objects
	linked   linkedFolder
	version  atomic.Int64
	versions int64 // the highest so far
	// switches is odd while a version is taken back.
	switches atomic.Int64
	function *function
}

func (r *round) nextVersion() int64 {
	r.versions++
	return r.versions
}

func (r *round) someAgent() *agenttest.Agent { return r.agents[r.random.IntN(len(r.agents))] }

func (r *round) someMember() string { return r.members[r.random.IntN(len(r.members))] }

// request repeats a request until it succeeds. A missing object counts as a success.
func (r *round) request(method, path string, body []byte) (header http.Header, answer []byte) {
	r.t.Helper()
	testkit.Eventually(r.t, func() error {
		res, text, err := r.someAgent().Request(method, path, nil, bytes.NewReader(body))
		if err != nil && !bytes.Contains(text, []byte(`"field":"key"`)) {
			return fmt.Errorf("%s %s: %w", method, path, err)
		}

		header, answer = res.Header, text
		return nil
	})
	return header, answer
}

// change puts, replaces and deletes objects and linked files.
func (r *round) change(count int) {
	for range count {
		number, folder := r.random.IntN(keysPerBucket), r.folder
		if number%linkedEvery == 0 {
			folder = r.linked.prefix
		}

		at := place{r.someMember(), fmt.Sprint(folder, number)}
		content := fmt.Append(nil, kindFine, r.random.IntN(3)) // so an object often gets the same bytes again

		switch n := r.random.IntN(100); {
		case n < 8:
			r.remove(at)
			continue
		case n < 12:
			content = []byte(kindBad)
		case n < 13:
			content = []byte(kindFatal)
		case n < 20:
			content = append(content, testkit.Noise(at.key, 140_000)...)
		case n < 70:
			content = fmt.Append(content, " ", r.random.Uint64())
		}

		r.write(at, content)
	}
}

func (r *round) newProgram(random *rand.Rand, life int) *program {
	return &program{
		agent: r.agents[random.IntN(len(r.agents))], job: "site/" + r.name, life: life, function: r.function,
		hello: jobwire.Hello{Folder: r.folder, Version: fmt.Sprint(r.version.Load()), Batch: []int{1, 1, 4}[random.IntN(3)]},
	}
}

// storm lets programs come and go while everything else fails and changes.
func (r *round) storm() {
	ctx, stop := context.WithCancel(r.t.Context())
	var programs sync.WaitGroup
	defer programs.Wait()
	defer stop()

	for range 3 {
		random := rand.New(rand.NewPCG(r.random.Uint64(), 0))
		programs.Go(func() {
			testkit.Try(100*testkit.PollTimeout, func() error {
				r.runInStorm(ctx, random)
				return testkit.Holds(func() bool { return ctx.Err() != nil })()
			})
		})
	}

	faults := []func(){r.killAgent, r.killDatabase, r.killNode, r.newVersion, r.takeVersionBack, r.outage, r.loseMount}
	r.random.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
	for _, fault := range faults {
		r.change(22)
		r.disguise()
		fault()
		r.checkStoredResults(10)
	}
}

func (r *round) runInStorm(ctx context.Context, random *rand.Rand) {
	switches := r.switches.Load()
	p := r.newProgram(random, 1+random.IntN(2*shortLife))
	p.hello.Follow = random.IntN(4) == 0
	if random.IntN(8) == 0 {
		p.breaksAfter = 1 + random.IntN(10)
	}

	last := p.run(ctx)
	isCurrent := p.hello.Version == fmt.Sprint(r.version.Load()) && switches%2 == 0 && switches == r.switches.Load()
	if last != nil && last.Error != nil && (last.Error.Field != "version" || isCurrent) {
		r.t.Errorf("a program of the version %s has got %v", p.hello.Version, last.Error)
	}
}

func (r *round) killAgent() {
	a := r.someAgent()
	a.Kill()
	a.StartReady()
}

func (r *round) killDatabase() {
	for _, pid := range r.agents[r.random.IntN(len(r.members))].PIDs("mariadb") {
		syscall.Kill(pid, syscall.SIGKILL)
	}
}

func (r *round) killNode() {
	a := r.agents[r.random.IntN(len(r.members))]
	a.PowerOff()
	a.StartReady()
}

// newVersion first makes sure that the job has had the former version, so that it knows their order.
func (r *round) newVersion() {
	r.deploy()
	r.version.Store(r.nextVersion())
	r.deploy()
}

func (r *round) deploy() {
	testkit.Eventually(r.t, func() error {
		r.newProgram(r.random, 1).run(r.t.Context())

		job, err := r.tryStatus()
		if err == nil && job.Version != fmt.Sprint(r.version.Load()) {
			err = fmt.Errorf("the job has the version %s", job.Version)
		}
		return err
	})
}

func (r *round) tryStatus() (job wire.Job, err error) {
	_, text, err := r.someAgent().Request(http.MethodGet, "/v1/jobs/site/"+r.name, nil, nil)
	if err == nil {
		err = json.Unmarshal(text, &job)
	}
	if err == nil && len(job.Unreachable) > 0 {
		err = fmt.Errorf("%v do not answer", job.Unreachable)
	}
	return job, err
}

func (r *round) places() []place {
	return slices.SortedFunc(maps.Keys(r.contents), func(a, b place) int { return strings.Compare(a.path(), b.path()) })
}

// checkStoredResults demands that some results are what their metadata says, whether or not they are current.
func (r *round) checkStoredResults(count int) {
	places := r.places()
	for range count {
		at := places[r.random.IntN(len(places))]
		header, got := r.request(http.MethodGet, place{at.bucket, jobwire.ResultsFolder(wire.JobName(r.name)) + at.key}.path(), nil)
		if header.Get("ETag") == "" {
			continue
		}

		input, err := objects.ParseSum(header.Get(wire.HeaderMetaPrefix + "job-input"))
		if checksum, _, hasChecksum := strings.Cut(header.Get(wire.HeaderMetaPrefix+"job-input-bytes"), " "); hasChecksum {
			input, err = objects.ParseSum(checksum)
		} else if header.Get(wire.HeaderMetaPrefix+"job-linked") != "" {
			var isKnown bool
			if input, isKnown = r.linked.sums[fileVersion{at.bucket, input}]; !isKnown {
				continue // a scan has seen the file in the middle of a write
			}
		}

		if version := header.Get(wire.HeaderMetaPrefix + "job-version"); err != nil || !bytes.Equal(got, resultOf(version, input)) {
			r.t.Errorf("%v: got the result %.80q for the version %s and the input %v", at, got, version, input)
		}
	}
}

// runToTheEnd starts programs that live for this many objects, until one of them is told that nothing is left.
func (r *round) runToTheEnd(life int) wire.JobProgress {
	var last *jobwire.Message
	for starts := 0; last == nil || last.Message != ""; starts++ {
		if starts > 100 {
			r.t.Fatalf("the job has not ended after %d starts", starts)
		}

		if last = r.newProgram(r.random, life).run(r.t.Context()); last != nil && last.Error != nil {
			r.t.Fatalf("a program has got %v", last.Error)
		}
	}
	return *last.Progress
}

// finish runs the job with programs that are killed, and then with patient ones.
func (r *round) finish() {
	r.function.endOutage()
	r.change(22)
	r.disguise()
	r.check(r.runToTheEnd(shortLife), true)

	r.request(http.MethodPost, "/v1/jobs/site/"+r.name+"/retry", []byte("{}"))
	r.check(r.runToTheEnd(1<<30), false)
}

// check compares all results and failures with the objects. mayBlameFine allows for a fine object
// that was in work at three deaths by chance.
func (r *round) check(progress wire.JobProgress, mayBlameFine bool) {
	_, body := r.request(http.MethodGet, "/v1/jobs/site/"+r.name+"/results", nil)
	items, err := jobtest.ReadResults(bytes.NewReader(body))
	agenttest.Must(r.t, err)
	job, err := r.tryStatus()
	agenttest.Must(r.t, err)

	open := maps.Clone(r.contents)
	for _, m := range items {
		_, key, _ := jobwire.SplitResult(m.Item.Key)
		at := place{string(m.Item.Bucket), key}

		want := resultOf(fmt.Sprint(r.version.Load()), objects.SumOf(open[at]))
		if !isFine(open[at]) || m.Item.Checksum != objects.SumOf(want).String() || (m.Item.Inline && !bytes.Equal(m.Data, want)) {
			r.t.Errorf("%v: got the result %.80q for %.20q, want %.80q", at, m.Data, open[at], want)
		}
		delete(open, at)
	}

	for _, failure := range job.Failures {
		at := place{string(failure.Bucket), failure.Key}
		content, isKiller := string(open[at]), failure.Crashes >= schedule.MaxCrashes

		isRight := (content == kindBad && failure.Message == "it is bad") || (isKiller && (content == kindFatal || (mayBlameFine && content != "")))
		if !isRight {
			r.t.Errorf("%v: got the failure %+v for %.20q", at, failure, content)
		}
		delete(open, at)
	}

	progress.Reused, job.Reused = 0, 0
	progress.Drift, job.Drift = "", ""
	progress.LeftOut, job.LeftOut = "", "" // a file vanishes by getting a hidden name
	want := wire.JobProgress{Done: int64(len(items)), Failed: int64(len(job.Failures))}
	if len(open) > 0 || progress != want || job.JobProgress != want {
		r.t.Errorf("got %+v at the end and %+v in the status, want %+v; neither result nor failure have %v", progress, job.JobProgress, want, slices.Collect(maps.Keys(open)))
	}
}

func (r *round) cleanUp() {
	r.request(http.MethodDelete, "/v1/jobs/site/"+r.name, nil)
	for at := range r.contents {
		if origin, _ := r.fileOf(at); origin == nil {
			r.remove(at)
		}
	}
	r.unlink()

	for _, member := range r.members {
		var page objects.Page
		_, text := r.request(http.MethodGet, "/v1/framedbs/"+member+"/objects", nil)
		if err := json.Unmarshal(text, &page); err != nil || len(page.Objects) > 0 {
			r.t.Errorf("got %s in %s after the removal of the job and its inputs", text, member)
		}
	}
}
