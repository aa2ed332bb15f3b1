package launcher

import (
	"os"
	"testing"

	"github.com/framedb/framedb/internal/disk/netfs"
	"github.com/framedb/framedb/internal/personal"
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
