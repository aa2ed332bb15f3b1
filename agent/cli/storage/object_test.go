package storage

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
)

func TestObjectCommandsRejectBadInput(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.Refuse("GET /v1/storage/corpus", wire.CodeNotFound)
	f.Answer("GET /v1/instances", []wire.Resolved{})
	file := clitest.Write(t, filepath.Join(t.TempDir(), "f"), nil)
	for line, code := range map[string]int{
		"put": command.ExitUsage, "put corpus": command.ExitUsage, "put corpus/": command.ExitUsage, "put corpus/ -": command.ExitUsage, "put Corpus/x " + file: command.ExitUsage, "put /x " + file: command.ExitUsage,
		"put corpus/x /no/such/file": command.ExitUsage, "put corpus/a/../b " + file: command.ExitUsage, "put corpus/x " + file + " --parallel 0": command.ExitUsage,
		"put corpus/x " + file + " --ttl soon": command.ExitUsage, "put corpus/x " + file: command.ExitNotFound,
		"get corpus/../x": command.ExitUsage, "get corpus/ -": command.ExitUsage, "get corpus/x -o json": command.ExitUsage, "get corpus/x": command.ExitNotFound,
		"stat corpus": command.ExitUsage, "stat corpus/x": command.ExitNotFound, "ls Corpus": command.ExitUsage, "ls corpus": command.ExitNotFound,
		"rm corpus/": command.ExitUsage, "rm corpus/a/": command.ExitUsage, "rm corpus/x": command.ExitNotFound, "rm -r corpus/ --parallel 65": command.ExitUsage,
		"cp corpus/a/ corpus/b": command.ExitUsage, "cp corpus/a/ corpus/a/b/": command.ExitUsage, "cp corpus/ corpus/b/": command.ExitUsage, "cp corpus/x": command.ExitUsage, "cp corpus/x corpus/..": command.ExitUsage,
	} {
		if o := (clitest.Fixture{API: f}).Run(t, append([]string{"object"}, strings.Fields(line)...)...); o.Code != code || o.Stdout != "" {
			t.Errorf("object %s: exit %d, want %d: %s%s", line, o.Code, code, o.Stdout, o.Stderr)
		}
	}
	if o := (clitest.Fixture{API: f}).Run(t, "object", "get", "corpus", file); o.Code != command.ExitUsage || !strings.Contains(o.Stderr, "did you mean corpus/f?") {
		t.Errorf("get with a space for the slash: exit %d: %s", o.Code, o.Stderr)
	}
	if o := (clitest.Fixture{API: f}).Run(t, "object", "put", file, "corpus/x"); o.Code != command.ExitUsage || !strings.Contains(o.Stderr, "object put corpus/x "+file) {
		t.Errorf("put with swapped arguments: got exit %d and %q, want the right order", o.Code, o.Stderr)
	}
	if o := (clitest.Fixture{API: f}).Run(t, "link", "corpus/x/", file); !strings.Contains(o.Stderr, "did you mean bucket link?") {
		t.Errorf("a command without its group: got %q, want the whole command", o.Stderr)
	}
	if o := (clitest.Fixture{API: f}).Run(t, "object", "put", "corpus/x", file); !strings.Contains(o.Stderr, "framedb bucket create") {
		t.Errorf("put into a missing bucket: got %q, want the command that creates one", o.Stderr)
	}
	if o := (clitest.Fixture{API: f, Terminal: true}).Run(t, "object", "get", "corpus/x"); o.Code != command.ExitUsage {
		t.Errorf("get to a terminal: exit %d: %s", o.Code, o.Stderr)
	}
}

// A local folder may have the name of a bucket.
func TestObjectPutArgumentsAreNotSwappedIfBothExist(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, folder := range []string{"corpus/docs", "new/docs"} {
		if err := os.MkdirAll(folder, 0o700); err != nil {
			t.Fatal(err)
		}
	}

	if areSwapped("corpus/docs/", "new/docs") {
		t.Error("got swapped arguments, want a put of new/docs")
	}
}
