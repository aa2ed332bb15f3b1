package cli

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/client/wire"
)

func TestCommandsSayThatTheirBucketIsDown(t *testing.T) {
	t.Parallel()
	const want = "waiting for bucket corpus, which is degraded: its server does not run\n"

	row := wire.PersistentInstance{ID: "corpus", Status: wire.StorageStatus{Phase: wire.PhaseDegraded, Reason: "its server does not run"}}
	row.Bodies = &wire.Bodies{Node: "node1", Set: "site"}
	f := newFakeAPI(t)
	serve := func() {
		f.Answer("GET /v1/storage", []wire.PersistentInstance{row})
		f.Answer("GET /v1/storage/corpus", row)
	}

	serve()
	for _, line := range []string{
		"job results corpus words", "job results site words", "job status corpus words", "job list corpus", "object stat corpus/a",
		"backup create corpus --target s3", "backup restore gone b --to corpus --target s3",
	} {
		if o := (clitest.Fixture{API: f}).Run(t, strings.Fields(line)...); !strings.HasPrefix(o.Stderr, want) {
			t.Errorf("%s: got %q, want %q first", line, o.Stderr, want)
		}
	}
	if o := (clitest.Fixture{API: f}).Run(t, "job", "results", "other", "words"); strings.Contains(o.Stderr, "waiting") {
		t.Errorf("got %q, want nothing about another bucket", o.Stderr)
	}

	row.Status.Ready.TiDB = 1
	serve()
	if o := (clitest.Fixture{API: f}).Run(t, "job", "results", "corpus", "words"); strings.Contains(o.Stderr, "waiting") {
		t.Errorf("got %q, want nothing about a degraded bucket whose database answers", o.Stderr)
	}
}
