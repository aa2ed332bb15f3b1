package jobs_test

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit/linktest"
)

func TestJobComparesTheBytesOfLinkedFiles(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"keeps the results of touched files":           touchedFilesAreReused,
		"makes no call for a changed ctime":            ctimeAloneCostsNoCall,
		"calls again for a ctime without a checksum":   ctimeDecidesWithoutChecksum,
		"replaces the results of swapped files":        swappedFilesAreProcessed,
		"gives a reader no result of a swapped file":   readerComparesSwappedFiles,
		"drops a result whose file is swapped in work": swapDuringCallDropsResult,
		"lets the stamp decide for a released result":  releasedResultFollowsStamp,
		"redoes a result whose bytes come back":        redoTakesOutdatedResult,
		"makes no call for a file it cannot compare":   uncomparedFileCostsNoCall,
	})
}

// finishWith is like finish, for all counts.
func (w worker) finishWith(want wire.JobProgress, wantKeys ...string) {
	w.t.Helper()
	last, keys := w.run()

	if last.Op != jobwire.OpEnd || countsOf(*last.Progress) != want || !slices.Equal(keys, wantKeys) {
		w.t.Fatalf("got %s (%v) with %+v after %v, want %+v after %v", last.Op, last.Error, last.Progress, keys, want, wantKeys)
	}
}

// scan spares the next run a provisional pass over the former listing.
func (fx *fixture) scan() {
	fx.t.Helper()
	fx.call(http.MethodPost, "/v1/buckets/corpus/scan", "{}")
}

// large is too large to travel with its item.
func large(text string) string { return strings.Repeat(text, bodies.MaxInline+1) }

func touchedFilesAreReused(fx *fixture) {
	origin := fx.linkDocs("a", "b", "c")
	origin.Write("large", large("x"))
	fx.connect("corpus/upper", docs).finish(4, 0, "docs/a", "docs/b", "docs/c", "docs/large")

	// A new name is a new object.
	origin.WriteAll(map[string]string{"a": "a", "b": "z", "large": large("x")})
	origin.Rename("c", "d")
	fx.connect("corpus/upper", docs).finishWith(wire.JobProgress{Done: 4, Reused: 2}, "docs/b", "docs/d")
	fx.wantResults("corpus/upper", map[string]string{"docs/a": "A", "docs/b": "Z", "docs/d": "C", "docs/large": ""})

	// Nobody reads them again.
	origin.Unmount()
	if got := fx.status("corpus/upper").JobProgress; got.Done != 4 || got.Left != 0 {
		fx.t.Errorf("got %+v without the files, want all done", got)
	}
	origin.Mount()
	fx.connect("corpus/upper", docs).finish(4, 0)

	origin.Write("a", "y")
	fx.connect("corpus/upper", docs).finish(4, 0, "docs/a")
}

func ctimeAloneCostsNoCall(fx *fixture) {
	origin := fx.linkDocs()
	origin.Write("large", large("x"))
	chmod := func(mode os.FileMode) {
		origin.ChangeCtime("large", func(path string) error { return os.Chmod(path, mode) })
	}

	w := fx.connect("corpus/upper", docs)
	m := w.take()
	chmod(0o664)
	w.Answer(m.ID, "done")
	w.finishWith(wire.JobProgress{Done: 1, Reused: 1})

	fx.awaitNoWorkers("corpus/upper")
	chmod(0o644)
	fx.connect("corpus/upper", docs).finishWith(wire.JobProgress{Done: 1, Reused: 1})
}

// linkTwins links two files of one size and one time, as a tar gives them.
func (fx *fixture) linkTwins(a, b string) *linktest.Origin {
	origin := fx.linkDocs()
	origin.WriteTwins(map[string]string{"a": a, "b": b})
	return origin
}

func swappedFilesAreProcessed(fx *fixture) {
	origin := fx.linkTwins("a", "b")
	fx.connect("corpus/upper", docs).finish(2, 0, "docs/a", "docs/b")

	for _, want := range []map[string]string{{"docs/a": "B", "docs/b": "A"}, {"docs/a": "A", "docs/b": "B"}} {
		origin.Swap("a", "b")
		fx.connect("corpus/upper", docs).finish(2, 0, "docs/a", "docs/b")
		fx.wantResults("corpus/upper", want)
	}
}

func ctimeDecidesWithoutChecksum(fx *fixture) {
	origin := fx.linkTwins(strings.Repeat("a", 1<<20+1), strings.Repeat("b", 1<<20+1))
	hello := jobwire.Hello{Folder: "docs/", JobSelection: wire.JobSelection{Include: []string{"a"}}}

	w := fx.connect("corpus/upper", hello)
	w.Answer(w.await(jobwire.OpItem).ID, "done") // a call without a start takes no time
	w.finish(1, 0)
	fx.connect("corpus/upper", hello).finish(1, 0)

	origin.Swap("a", "b")
	fx.connect("corpus/upper", hello).finish(1, 0, "docs/a")
}

func readerComparesSwappedFiles(fx *fixture) {
	origin := fx.linkTwins("a", "b")
	origin.Write("c", "c")
	fx.connect("corpus/upper", docs).finish(3, 0, "docs/a", "docs/b", "docs/c")

	origin.Swap("a", "b")
	origin.Write("c", "c")
	fx.scan()
	fx.wantResults("corpus/upper", map[string]string{"docs/c": "C"})
}

func swapDuringCallDropsResult(fx *fixture) {
	origin := fx.linkTwins(large("a"), large("b"))
	w := fx.connect("corpus/upper", jobwire.Hello{Folder: "docs/", JobSelection: wire.JobSelection{Include: []string{"a"}}})

	m := w.take()
	origin.Swap("a", "b")
	w.Answer(m.ID, "A")

	w.Answer(w.take().ID, "B")
	w.await(jobwire.OpEnd)
	fx.wantResults("corpus/upper", map[string]string{"docs/a": "B"})
}

func releasedResultFollowsStamp(fx *fixture) {
	origin := fx.linkDocs("a")
	fx.connect("corpus/upper", docs).finish(1, 0, "docs/a")

	page := decode[objects.Page](fx, http.MethodGet, "/v1/framedbs/corpus/objects?prefix=docs/", "")
	meta := wire.HeaderMetaPrefix
	fx.put("corpus/results/upper/docs/a", "A", meta+"job-input", fmt.Sprint(page.Objects[0].Sum), meta+"job-version", "1", meta+"job-linked", "true")

	origin.ChangeCtime("a", func(path string) error { return os.Chmod(path, 0o664) })
	fx.connect("corpus/upper", docs).finish(1, 0)

	origin.Write("a", "a")
	fx.connect("corpus/upper", docs).finish(1, 0, "docs/a")
}

func redoTakesOutdatedResult(fx *fixture) {
	origin := fx.linkDocs("a")
	fx.connect("corpus/upper", docs).finish(1, 0, "docs/a")

	origin.Write("a", "longer")
	fx.scan()
	fx.wantRedone("upper", `{"all":true}`, 1)

	origin.Write("a", "a")
	fx.scan()
	fx.connect("corpus/upper", docs).finish(1, 0, "docs/a")
}

// The mount vanishes between the listing and the comparison.
func uncomparedFileCostsNoCall(fx *fixture) {
	origin := fx.linkDocs("a")
	fx.connect("corpus/upper", docs).finish(1, 0, "docs/a")
	origin.Write("a", "a")
	fx.scan()

	unmount, mount := sync.OnceFunc(origin.Unmount), sync.OnceFunc(origin.Mount)
	cfg := fx.serviceConfig(func(prefix string) {
		if prefix == jobwire.ResultsFolder("upper") {
			unmount()
		}
	})
	cfg.Links = fx.Buckets.Links()
	_, receive := fx.pipeTo(fx.newService(cfg), jobs.Scope{}, docs)

	m := receive()
	for ; m.Op == jobwire.OpProgress; m = receive() {
		if strings.Contains(m.Progress.Paused, "mount may be missing") {
			mount()
		}
	}
	if m.Op != jobwire.OpEnd || m.Progress.Done != 1 {
		fx.t.Errorf("got %s with %+v, want the end without a call", m.Op, m.Progress)
	}
}
