package agenttest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
)

// LatestFormat is the data format of the latest release, whose clients must work with the agents under test.
const LatestFormat = 13

const latestRelease = "56ac5bb2"

// releases has the last commit of each data format, and says what the format has brought. Scripts read these lines.
var releases = map[int]string{
	1:  "97f293b",  // clusters, instances, backups and the spool
	2:  "317ea352", // recorded groups
	3:  "f0b1a576", // cameras, recordings, runs and local sources
	4:  "e7f8fc0e", // stages
	5:  "75797e62", // named data and placed mappings
	6:  "2fc0204c", // buckets and jobs
	7:  "784e3b9b", // links, and a bucket's folder and records
	8:  "2ec66ff8", // SQLite
	9:  "15408590", // ephemeral nodes
	10: "9d0c56fe", // checkpoints
	11: "b23fe76c", // further options and sources of jobs
	12: "e25fa42d", // stamps in the data of clusters

	LatestFormat: latestRelease, // three copies
}

// buildRelease unpacks commit $1 into $2 and builds it there. The flags are those of
// deploy/build.sh, so that the dependencies come from the build cache.
const buildRelease = `set -euo pipefail
cd "$(git rev-parse --show-toplevel)"
git archive "$1" | tar -x -C "$2"
GOFLAGS=$(<deploy/goflags) CGO_ENABLED=0 go -C "$2" build -ldflags '-s -w' -o framedb ./agent/cmd/framedb`

// treePrefix and a commit name the directory of a release.
const treePrefix = "framedb-release-"

// Release returns the source tree of the latest release and its framedb command. It builds
// them from the repository's history once, and keeps them in the user's cache directory.
// It marks the test as slow: see [testkit.Slow].
//
// Today's clients refuse the agent of a release. Use [Agent.Framedb], which then runs the
// release's own command, or plain HTTP.
func Release(t testing.TB) (tree, binary string) {
	t.Helper()
	return ReleaseOf(t, LatestFormat)
}

// ReleaseOf is like [Release], for the last release of a data format. A format before the latest marks the test as wide.
func ReleaseOf(t testing.TB, format int) (tree, binary string) {
	t.Helper()
	testkit.Slow(t)
	if format != LatestFormat {
		testkit.Wide(t)
	}

	commit, found := releases[format]
	if !found {
		t.Fatalf("data format %d has no release", format)
	}
	return built(t, commit)
}

// isRelease reports whether the agent has the command of a release.
func (a *Agent) isRelease() bool {
	return strings.HasPrefix(filepath.Base(filepath.Dir(a.Binary)), treePrefix)
}

// Upgrade stops all agents that run, and then starts all with the command under test.
func (d *Deployment) Upgrade() {
	d.T.Helper()
	for _, a := range d.Agents {
		a.MustStop()
		a.Binary = Binary()
	}
	d.StartReady()
}

func built(t testing.TB, commit string) (tree, binary string) {
	t.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	tree = filepath.Join(cache, treePrefix+commit)
	binary = filepath.Join(tree, "framedb")
	if _, err := os.Stat(binary); err == nil {
		return tree, binary
	}

	if err := os.MkdirAll(cache, 0o700); err != nil {
		t.Fatal(err)
	}
	// Tests of several packages ask at once. The releases are built in turn, so that the dependencies
	// that they share are compiled once.
	lock, err := os.Create(filepath.Join(cache, "framedb-building.lock"))
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(binary); err == nil {
		return tree, binary
	}
	work, err := os.MkdirTemp(cache, "framedb-building-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(work)
	if out, err := exec.Command("bash", "-c", buildRelease, "bash", commit, work).CombinedOutput(); err != nil {
		t.Fatalf("cannot build release %s; a shallow clone needs `git fetch --unshallow`: %v\n%s", commit, err, out)
	}
	if err := os.Rename(work, tree); err != nil {
		if _, missing := os.Stat(binary); missing != nil { // otherwise, another test was faster
			t.Fatal(err)
		}
	}
	return tree, binary
}
