package cli

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
)

// End of input never confirms a deletion, and a script is never asked.
func TestDeletionRequiresConfirmation(t *testing.T) {
	t.Parallel()
	for line, path := range map[string]string{
		"cluster remove old": "/v1/clusters/old", "storage remove old": "/v1/storage/old", "node remove old": "/v1/nodes/old",
		"cluster remove old --yes": "/v1/clusters/old", "backup delete old b --target s3": "/v1/framedbs/old/backups/b",
	} {
		f := newFakeAPI(t)
		f.Answer("DELETE "+path, struct{}{})
		for stdin, confirms := range map[string]bool{"y\n": true, "YES\r\n": true, "n\n": false, "\n": false, "": false, "y": false} {
			for _, terminal := range []bool{true, false} {
				prompts := terminal && !strings.Contains(line, "--yes")
				deletions, code := len(f.CallsWith("DELETE"))+1, command.ExitOK
				if prompts && !confirms {
					deletions, code = deletions-1, command.ExitFailed
				}
				o := clitest.Fixture{API: f, Terminal: terminal, Stdin: stdin}.Run(t, strings.Fields(line)...)
				if len(f.CallsWith("DELETE")) != deletions || o.Code != code || strings.Contains(o.Stderr, "[y/N]") != prompts {
					t.Errorf("%s, terminal %v, input %q: %+v", line, terminal, stdin, o)
				}
			}
		}
	}
}

func TestRemovedStorageHasNoClusterFields(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.Answer("DELETE /v1/storage/old", struct{}{})
	o := clitest.Fixture{API: f}.Run(t, "storage", "remove", "old", "-o", "json")
	if got := strings.Join(strings.Fields(o.Stdout), ""); got != `[{"framedb_id":"old","state":"removed"}]` {
		t.Errorf("printed %s", got)
	}
}
