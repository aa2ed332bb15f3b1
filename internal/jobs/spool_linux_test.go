package jobs_test

import (
	"bytes"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/internal/jobs"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/test/testkit"
)

func TestResultNeedsNoRoomInASpool(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"WaitsWithoutASpool": func(fx *fixture) {
			fx.spool = func() (*folders.Spool, error) { return nil, unix.EROFS }
			fx.fillBucket()
			fx.wantStoredOnce(5, func() {})
		},
		"WaitsWithAShortSpool": func(fx *fixture) {
			fx.fillBucket()
			fx.wantStoredOnce(5, fx.breakableSpool())
		},
		"StreamsWithAShortSpool": func(fx *fixture) { fx.wantStoredOnce(17, fx.breakableSpool()) },
	})
}

// fillBucket leaves room for 4 MiB.
func (fx *fixture) fillBucket() {
	fx.put("corpus/filler", strings.Repeat("x", 2<<20))
	fx.resize("6Mi")
}

// breakableSpool returns a function after which the spool keeps its bytes, and takes no more.
func (fx *fixture) breakableSpool() func() {
	file, err := os.CreateTemp(fx.t.TempDir(), "")
	must(fx.t, err)
	readOnly, err := os.Open(file.Name())
	must(fx.t, err)
	fx.t.Cleanup(func() { readOnly.Close() })

	descriptor := int(file.Fd())
	fx.spool = func() (*folders.Spool, error) { return &folders.Spool{File: file}, nil }
	return func() { must(fx.t, unix.Dup3(int(readOnly.Fd()), descriptor, unix.O_CLOEXEC)) }
}

// wantStoredOnce sends a result in parts, and calls midway between two of them. It enlarges a bucket that is full.
func (fx *fixture) wantStoredOnce(parts int, midway func()) {
	fx.putDocs("a")
	send, receive := fx.pipeTo(fx.secondService(func(string) {}), jobs.Scope{}, docs)
	result := testkit.Noise("result", parts*jobwire.MaxData)

	m := receive()
	for m.Op != jobwire.OpItem {
		m = receive()
	}
	for i, part := range slices.Collect(slices.Chunk(result, jobwire.MaxData)) {
		if i == 3 {
			midway()
		}
		send(jobwire.Message{Op: jobwire.OpResult, ID: m.ID, Data: part, More: i+1 < parts})
	}

	for m = receive(); m.Op == jobwire.OpProgress; m = receive() {
		if strings.Contains(m.Progress.Paused, "is full") {
			fx.resize("")
		}
	}
	if m.Op != jobwire.OpEnd {
		fx.t.Fatalf("got %s, want the end without another call", m.Op)
	}

	if stored := fx.call(http.MethodGet, objectPath("corpus/results/upper/docs/a"), ""); !bytes.Equal(stored, result) {
		fx.t.Errorf("got %d other bytes, want the %d that were sent", len(stored), len(result))
	}
}
