package agenttest

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// latestRelease is the commit whose agents and clients must work with those under test.
const latestRelease = "97f293b"

// buildRelease unpacks commit $1 into $2 and builds it there. The flags are those of
// deploy/build.sh, so that the dependencies come from the build cache.
const buildRelease = `set -euo pipefail
cd "$(git rev-parse --show-toplevel)"
git archive "$1" | tar -x -C "$2"
GOFLAGS=$(<deploy/goflags) CGO_ENABLED=0 go -C "$2" build -ldflags '-s -w' -o framedb ./agent/cmd/framedb`

// Release returns the source tree of the latest release and its framedb command. It builds
// them from the repository's history once, and keeps them in the user's cache directory.
func Release(t testing.TB) (tree, binary string) {
	t.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	tree = filepath.Join(cache, "framedb-release-"+latestRelease)
	binary = filepath.Join(tree, "framedb")
	if _, err := os.Stat(binary); err == nil {
		return tree, binary
	}
	if err := os.MkdirAll(cache, 0o700); err != nil {
		t.Fatal(err)
	}
	work, err := os.MkdirTemp(cache, "framedb-building-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(work)
	if out, err := exec.Command("bash", "-c", buildRelease, "bash", latestRelease, work).CombinedOutput(); err != nil {
		t.Fatalf("cannot build release %s; a shallow clone needs `git fetch --unshallow`: %v\n%s", latestRelease, err, out)
	}
	if err := os.Rename(work, tree); err != nil {
		if _, missing := os.Stat(binary); missing != nil { // otherwise, another test was faster
			t.Fatal(err)
		}
	}
	return tree, binary
}
