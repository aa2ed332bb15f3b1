package cli

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
)

func TestJobListFailsWithoutASilentBucket(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.Answer("GET /v1/jobs", wire.Jobs{Jobs: []wire.Job{{Bucket: "archive", Name: "words"}}, Unreachable: []wire.FrameDBID{"corpus"}})

	o := clitest.Fixture{API: f}.Run(t, "job", "list")
	if o.Code != command.ExitUnavailable || !strings.Contains(o.Stdout, "words") || !strings.Contains(o.Stderr, "the jobs of corpus are missing") {
		t.Errorf("got exit code %d and\n%s%s\nwant the other jobs, and a failure", o.Code, o.Stdout, o.Stderr)
	}
}
