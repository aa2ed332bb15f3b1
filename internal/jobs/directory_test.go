package jobs_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/test/testkit/linktest"
)

func TestJobOnADirectory(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"is scanned for a reader":                    directoryIsScannedForReader,
		"is scanned for the web UI":                  directoryIsScannedForStatus,
		"gives results without files":                directoryHasMissingInputs,
		"gives no outdated result of a missing file": directoryHasOutdatedOrphans,
		"fails a file that its call rewrites":        directoryFailsRewrittenFile,
		"retries a touch and an earlier change":      directoryRetriesOtherChanges,
		"guards the files of an older worker":        directoryGuardsOlderWorker,
		"names files that come and go":               directoryNamesDrift,
		"knows which files it would take":            directorySelectsFile,
	})
}

const directoryBucket = "photos-0123abcd"

// directory is a bucket in the form of a directory's.
type directory struct {
	*linktest.Origin
	fx *fixture
}

// directory has files whose text is their name.
func (fx *fixture) directory(names ...string) directory {
	d := directory{linktest.NewOrigin(fx.t), fx}
	for _, name := range names {
		d.Write(name, name)
	}

	fx.Bucket(directoryBucket, fx.database)
	fx.call(http.MethodPost, "/v1/buckets/"+directoryBucket+"/links", fmt.Sprintf(`{"folder": "d/", "origin": %q}`, d.Path))
	return d
}

// job returns a new handle.
func (d directory) job() *client.Job {
	return d.fx.Client().JobOn(wire.Directory{Path: d.Path, Bucket: directoryBucket, Folder: "d/"}, "upper")
}

// run returns the keys of the calls. during may be nil.
func (d directory) run(job *client.Job, opts client.JobOptions, during func(key string)) (calls []string, err error) {
	_, err = job.Run(d.fx.t.Context(), opts, func(_ context.Context, item *client.JobItem) (client.JobResult, error) {
		calls = append(calls, string(item.Key))
		if during != nil {
			during(string(item.Key))
		}
		return client.JobResult{Data: []byte(opts.Version)}, nil
	})
	return calls, err
}

func (d directory) finish(job *client.Job, opts client.JobOptions) *client.Job {
	d.fx.t.Helper()
	_, err := d.run(job, opts, nil)
	must(d.fx.t, err)
	return job
}

func (d directory) wantRead(job *client.Job, opts client.JobResultsOptions, want string) {
	d.fx.t.Helper()
	got := ""
	opts.Partial = true
	opts.OnEnd = func(end wire.JobProgress) { got += fmt.Sprintf("(%d left, %d gone)", end.Left, end.MissingInputs) }

	for result, err := range job.ReadResults(d.fx.t.Context(), opts) {
		must(d.fx.t, err)
		got += string(result.Key) + " "
	}
	if got != want {
		d.fx.t.Errorf("got %s, want %s", got, want)
	}
}

func directoryIsScannedForReader(fx *fixture) {
	d := fx.directory("a", "b")
	job := d.finish(d.job(), client.JobOptions{})

	d.WriteAll(map[string]string{"a": "z", "b": "b", "c": "c"})
	d.wantRead(job, client.JobResultsOptions{}, "b (2 left, 0 gone)")

	d.Unmount()
	defer d.Mount()
	d.wantRead(d.job(), client.JobResultsOptions{}, "b (2 left, 0 gone)")
}

func directoryIsScannedForStatus(fx *fixture) {
	d := fx.directory("a", "b")
	d.finish(d.job(), client.JobOptions{})

	d.WriteAll(map[string]string{"a": "z", "b": "b"})
	if got := fx.status(directoryBucket + "/upper?scan=true"); got.Done != 1 || got.Left != 1 {
		fx.t.Errorf("got %+v, want the replaced file left and the touched one done", got.JobProgress)
	}
}

func directoryHasMissingInputs(fx *fixture) {
	d := fx.directory("a", "b", "c", "d", "e")
	d.finish(d.finish(d.job(), client.JobOptions{}).Then("next"), client.JobOptions{})

	d.WriteAll(map[string]string{"b": "b", "d": "other"})
	for _, name := range []string{"a", "c", "e"} {
		d.Remove(name)
	}

	all := client.JobResultsOptions{MissingInputs: true}
	d.wantRead(d.job(), all, "a b c e (1 left, 3 gone)")
	d.wantRead(d.job().Then("next"), all, "a b c e (0 left, 3 gone)")
	d.wantRead(d.job(), client.JobResultsOptions{}, "b (1 left, 3 gone)")

	all.Selection.Exclude = []string{"a", "b"}
	d.wantRead(d.job(), all, "c e (1 left, 2 gone)")

	route := "/v1/jobs/" + directoryBucket + "/upper/results?missing_inputs=true&after=" + directoryBucket + "/results/upper/d/c"
	if got := string(fx.call(http.MethodGet, route, "")); strings.Count(got, `"key"`) != 1 {
		fx.t.Errorf("got %s, want only the last result", got)
	}
}

func directoryHasOutdatedOrphans(fx *fixture) {
	d := fx.directory("a", "b")
	d.finish(d.finish(d.job(), client.JobOptions{}).Then("next"), client.JobOptions{})

	d.Remove("a")
	d.finish(d.job(), client.JobOptions{Version: "2"})
	d.Remove("b")

	all := client.JobResultsOptions{MissingInputs: true}
	d.wantRead(d.job(), all, "b (0 left, 1 gone)")
	d.wantRead(d.job().Then("next"), all, "(0 left, 0 gone)")
}

// ofEachSize returns a text that travels with its item, one that is read whole, and one that is sketched.
func ofEachSize(last string) map[string]string {
	return map[string]string{"small": last, "medium": large("x") + last, "huge": strings.Repeat("x", 1<<20) + last}
}

func directoryFailsRewrittenFile(fx *fixture) {
	d := fx.directory("shrunk")
	d.WriteAll(ofEachSize("a"))

	calls, err := d.run(d.job(), client.JobOptions{}, func(key string) { d.Write(key, ofEachSize("b")[key]) })
	if len(calls) != 4 || err == nil || !strings.Contains(err.Error(), "changed during its call") {
		fx.t.Errorf("got %v after %v, want a failure after one call for each file", err, calls)
	}
	if got := fx.status(directoryBucket + "/upper").Failed; got != 4 {
		fx.t.Errorf("got %d failures, want 4", got)
	}
	d.finish(d.job(), client.JobOptions{})
}

func directoryRetriesOtherChanges(fx *fixture) {
	d := fx.directory("a", "b")
	untouched := ofEachSize("a")
	d.WriteAll(untouched)

	calls, err := d.run(d.job(), client.JobOptions{}, func(key string) {
		if text, found := untouched[key]; found {
			d.Write(key, text)
			delete(untouched, key)
		} else if key == "a" {
			d.Write("b", "changed while its item waits")
		}
	})
	if len(calls) != 9 || err != nil {
		fx.t.Errorf("got %v after %v, want a second call for all but the first file", err, calls)
	}
}

func directoryGuardsOlderWorker(fx *fixture) {
	d := fx.directory("a")
	w := fx.connect(directoryBucket+"/upper", jobwire.Hello{Folder: "d/"})

	m := w.take()
	d.Write("a", "b")
	w.Send(jobwire.Message{Op: jobwire.OpFail, ID: m.ID, Message: "after its write"})
	w.finish(0, 1)

	w = fx.connect(directoryBucket+"/upper", jobwire.Hello{Folder: "d/", Follow: true})
	m = w.take()
	d.Write("a", "c")
	w.Answer(m.ID, "done")
	if m := w.take(); string(m.Data) != "c" {
		fx.t.Errorf("got %q with follow, want the new bytes", m.Data)
	}
}

func directoryNamesDrift(fx *fixture) {
	d := fx.directory("p1", "p2", "p3", "p4", "p5", "p6", "z")
	var warnings []string
	opts := client.JobOptions{Exclude: []string{"*.done"}, Warn: func(text string) { warnings = append(warnings, text) }}

	_, err := d.run(d.job(), opts, func(key string) {
		fx.awaitStatus(directoryBucket+"/upper", func(job wire.Job) bool { return job.Unmatched != "" || job.LeftOut != "" })
		if key == "p2" {
			d.Write("p2.mask", "mask")
		} else if key != "p2.mask" {
			d.Rename(key, key+".done")
		}
	})
	must(fx.t, err)

	for _, want := range []string{`vanished during the run: "p1", "p3", "p4", "p5", "p6" and 1 more.`, `inputs: "p2.mask".`} {
		if !slices.ContainsFunc(warnings, func(text string) bool { return strings.Contains(text, want) }) {
			fx.t.Errorf("got %q, want %s", warnings, want)
		}
	}

	warnings = nil
	d.Rename("p2", "between two runs")
	d.finish(d.job(), opts)
	if warnings != nil {
		fx.t.Errorf("got %q, want no warning", warnings)
	}
}

func directorySelectsFile(fx *fixture) {
	d := fx.directory("a.csv")
	first := d.finish(d.job(), client.JobOptions{Include: []string{"*.csv"}, Exclude: []string{"out"}})
	next := d.finish(first.Then("next"), client.JobOptions{})

	for name, want := range map[string]bool{"b.csv": true, "sub/b.csv": true, "b.jsonl": false, "out/b.csv": false, ".b.csv": false} {
		for _, job := range []*client.Job{first, next} {
			if got, err := job.SelectsFile(fx.t.Context(), name); got != want || err != nil {
				fx.t.Errorf("%s: got %v, %v, want %v", name, got, err, want)
			}
		}
	}
}
