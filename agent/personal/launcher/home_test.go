package launcher

import (
	"os"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/lib/netfs"
	"github.com/framedb/framedb/internal/lib/personal"
)

func TestHomeOnAParallelFileSystemMustExist(t *testing.T) {
	fresh, used := personal.Home(t.TempDir()), personal.Home(t.TempDir())
	if err := os.WriteFile(used.TokensFile(), nil, 0o600); err != nil {
		t.Fatal(err)
	}

	for kind, want := range map[netfs.Kind][2]bool{netfs.Local: {true, true}, netfs.Parallel: {false, true}, netfs.Remote: {}} {
		if got := [2]bool{mayLieOn(fresh, kind), mayLieOn(used, kind)}; got != want {
			t.Errorf("kind %d: got %v for a new and a used home, want %v", kind, got, want)
		}
	}
}

func TestHomeWarningIsOnlyForAParallelFileSystem(t *testing.T) {
	got := warningFor(netfs.Parallel)
	if !strings.Contains(got, "network file system") || !strings.Contains(got, "XDG_DATA_HOME") || strings.Contains(got, "\n") {
		t.Errorf("got %q, want the cause and the remedy in one line, which fits a header", got)
	}
	if got := warningFor(netfs.Local); got != "" {
		t.Errorf("got %q for a local disk, want no warning", got)
	}
}
