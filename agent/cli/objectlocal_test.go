package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/internal/test/testkit"
)

// fails runs a command that must end with this code and message.
func (s objectFixture) fails(code int, message string, args ...string) {
	s.Helper()
	if got := s.run(args...); got.Code != code || !strings.Contains(got.Stderr, message) {
		s.Errorf("%v: got %+v, want exit code %d and %q", args, got, code, message)
	}
}

func TestObjectCopyTakesLocalPaths(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	onObjects(t, func(t *testing.T, s objectFixture) {
		const content = "\x00\x1b\xff"
		from, to := t.TempDir(), t.TempDir()
		file := clitest.Write(t, filepath.Join(from, "a.bin"), []byte(content))

		s.ok("cp", file, "mem/one/")
		s.ok("cp", from, "corpus/all/")
		if got := s.ok("cat", "mem/one/a.bin", "corpus/all/a.bin").Stdout; got != content+content {
			t.Errorf("cat: got %q, want %q twice", got, content)
		}

		s.ok("cp", "mem/one/a.bin", filepath.Join(to, "b.bin"))
		s.ok("cp", "corpus/all/", to)
		s.ok("cp", "mem/one/a.bin", to+"/new/")
		for _, name := range []string{"a.bin", "b.bin", "new/a.bin"} {
			if got := read(t, filepath.Join(to, name)); string(got) != content {
				t.Errorf("%s: got %q, want %q", name, got, content)
			}
		}

		s.fails(command.ExitConflict, "there is an object", "cp", "--if-absent", file, "mem/one/")
		s.fails(command.ExitUsage, "--if-absent", "cp", "--if-absent", "mem/one/a.bin", file)
		s.fails(command.ExitUsage, "both arguments", "cp", file, ".")
		s.fails(command.ExitUsage, "begin a local path", "cp", "My clip.mp4", "mem/")
		s.fails(command.ExitNotFound, `give "./testdata/"`, "cp", "testdata/", "mem/")
		s.fails(command.ExitNotFound, "absent", "cat", "mem/one/a.bin", "mem/absent")

		s.fails(command.ExitNotFound, "absent", "get", "mem/absent", to+"/unused/")
		if _, err := os.Stat(filepath.Join(to, "unused")); err == nil {
			t.Error("got a directory for a missing object, want none")
		}
	})
}

func TestObjectChangesFailWithoutTheirReplicas(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	onObjects(t, func(t *testing.T, s objectFixture) {
		dir := t.TempDir()
		for _, name := range []string{"a", "b", "c", "d", "e", "f", "g", "h"} { // fewer files get no batch
			clitest.Write(t, filepath.Join(dir, name), []byte(name))
		}
		s.ok("put", "mem/dir/", dir)

		// The cluster has no replica, so neither a batch nor an identical object may pass.
		for _, args := range [][]string{{"put", "mem/new/", dir}, {"put", "mem/dir/", dir}, {"rm", "mem/dir/a"}, {"put", "corpus/dir/", dir}} {
			s.fails(command.ExitUsage, "--replicas -1: give", append(args, "--replicas=-1")...)
			if got := s.run(append(args, "--replicas=1")...); got.Code == 0 || !strings.Contains(got.Stderr, "replica") {
				t.Errorf("%v: got %+v, want an error about replicas", args, got)
			}
		}
	})
}
