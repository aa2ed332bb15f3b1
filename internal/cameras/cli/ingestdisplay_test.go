package cli

import (
	"fmt"
	"net/http"
	"regexp"
	"sync"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/internal/cameras/filerun"
)

func TestIngestDrawsStatusLineOnTerminal(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	dir := files(t, map[string][]byte{"a.png": nil, "b.png": gray(1, 1)})

	// The frame stays unanswered until the status line has asked for the spool.
	asked := make(chan struct{})
	noteAsked := sync.OnceFunc(func() { close(asked) })
	f.On("GET /v1/ingest", func(w http.ResponseWriter, _ *http.Request) {
		noteAsked()
		fmt.Fprintln(w, "{}")
	})
	f.On("POST /v1/ingest/cam-1", func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-asked:
		case <-r.Context().Done():
		}
		fmt.Fprintln(w, clitest.AcceptedLine)
		fmt.Fprintln(w, `{"end":{"frames":1,"failed":0}}`)
	})

	o := clitest.Fixture{API: f, Terminal: true}.Run(t, "ingest", "--source", "cam-1", "--timeout", "1m", dir)

	const erase = `\r\x1b\[K`
	for _, want := range []string{
		erase + `[^\r]*a\.png: it is empty[^\r]*\n`,
		erase + `cam-1: 0 frames, 0\.0 a second, \d failed`,
		erase + `framedb: 1 of 2 files failed`,
	} {
		if !regexp.MustCompile(want).MatchString(o.Stderr) {
			t.Errorf("got %q, want a match of %s", o.Stderr, want)
		}
	}
}

func TestIngestBarCountsFailedFilesAsPassed(t *testing.T) {
	got := filesLine(filerun.FileCounts{Done: 150, Failed: 50, Left: 100}, 12.5)
	if want := "[==========     ] files: 150 done, 50 failed, 100 left; 12.5 frames/s"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
