package jobs

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

const nobody = 65534

// tryToChange prints the kind of its path and the size of the resolved file. Then it writes to both.
const tryToChange = `
	if [ -L "$1" ]; then kind=link; else kind=copy; fi
	file=$(realpath -e "$1") && size=$(wc -c <"$file") || exit 1
	printf '%s %s' $kind $size
	chmod u+w "$1"; echo other >"$1"; rm -f "$file"; true`

// pathUser is a user of job run, with mounts of its own as in a container.
type pathUser struct {
	id     int
	mounts string // a script that has the agent's folder of bodies in $bodies
}

// startSharedBucket starts an agent with two large objects, whose data directory is as open as the package's.
func startSharedBucket(t *testing.T) *agenttest.Agent {
	if os.Geteuid() != 0 {
		t.Skip("only root can change the user, and mount")
	}

	a := startBucket(t, agenttest.AnonymousAdmin)
	a.Framedb("object cp corpus/docs/a corpus/docs/b", 0)
	agenttest.Must(t, os.Chmod(a.Dir, 0o755))
	return a
}

// jobRun prepares job run for corpus/docs/. Its temporary folder has 1 MiB, and no reflinks.
func (u pathUser) jobRun(ctx context.Context, a *agenttest.Agent, args ...string) *exec.Cmd {
	// The user may be unable to reach the program by its path.
	script := fmt.Sprintf(`mount -t tmpfs -o size=1m none "$TMPDIR"
		%s
		exec setpriv --reuid %d --clear-groups /proc/self/fd/3 job run corpus/docs/ "$@" 3<"$0"`, u.mounts, u.id)

	temporary := filepath.Join(a.Dir, "temporary")
	agenttest.Must(a.T, os.MkdirAll(temporary, 0o700))

	cmd := a.Command(ctx, "unshare", append([]string{"--mount", "sh", "-ec", script, agenttest.Binary()}, args...)...)
	cmd.Env = append(cmd.Env, "TMPDIR="+temporary, "bodies="+filepath.Join(a.Dir, "bodies"))
	cmd.Dir = "/"
	return cmd
}

func TestJobRunPathServesEachUserAndChangesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		user         pathUser
		kind, advice string
	}{
		"root":                   {pathUser{}, "copy", "could change"},
		"owner":                  {pathUser{nobody, `chown 65534 "$bodies"/*/??/*`}, "copy", "could change"},
		"another user":           {pathUser{id: nobody}, "link", ""},
		"container":              {pathUser{nobody, `mount -t tmpfs none "$bodies"`}, "copy", "cannot reach"},
		"root, read-only mounts": {pathUser{0, `mount --bind -o ro "$bodies" "$bodies"`}, "link", ""},
	} {
		t.Run(name, func(t *testing.T) {
			a := startSharedBucket(t)
			args := []string{"use", "--content-type", "text/plain", "--", "sh", "-c", tryToChange, "sh", "{}"}
			out, err := c.user.jobRun(t.Context(), a, args...).CombinedOutput()
			if err != nil {
				t.Fatalf("got %v: %s", err, out)
			}

			a.Framedb("bucket check corpus", 0)
			a.Framedb("job results corpus use", 0, `"docs/a","value":"`+c.kind+` 240001"`)

			notes := strings.Count(string(out), "is a copy")
			if notes != min(len(c.advice), 1) || !strings.Contains(string(out), c.advice) {
				t.Errorf("got %q, want the advice %q once, and no other", out, c.advice)
			}
		})
	}
}

func TestJobRunCopiesADatabaseInWALMode(t *testing.T) {
	a := startSharedBucket(t)
	const head = "SQLite format 3\x00\x10\x00\x02\x02"
	a.Framedb("object put corpus/docs/c "+agenttest.File(t, head+strings.Repeat("x", 200_000)), 0)

	out, err := pathUser{id: nobody}.jobRun(t.Context(), a, "use", "--", "wc", "-c", "{}").CombinedOutput()
	if err != nil || !strings.Contains(string(out), "WAL mode") {
		t.Errorf("got %q and %v, want a copy because of the mode", out, err)
	}
}

func TestJobRunMakesNoCopyForStdinOrIfUnguarded(t *testing.T) {
	a := startSharedBucket(t)
	noRoom := pathUser{mounts: `head -c 900000 /dev/zero >"$TMPDIR/filler"`}

	for _, args := range [][]string{
		{"stdin", "--", "sh", "-c", "cat >/dev/null; echo other >/dev/stdin"},
		{"unguarded", "--unguarded", "--", "test", "-L", "{}"},
	} {
		_, err := agenttest.Output(noRoom.jobRun(t.Context(), a, args...))
		agenttest.Must(t, err)
	}
	a.Framedb("bucket check corpus", 0)
}

func TestJobRunOnAFullTemporaryDiskBlamesNoObject(t *testing.T) {
	a := startSharedBucket(t)
	noRoom := pathUser{mounts: `head -c 900000 /dev/zero >"$TMPDIR/filler"`}

	var output agenttest.Log
	cmd := noRoom.jobRun(t.Context(), a, "size", "--", "wc", "-c", "{}")
	cmd.Stdout, cmd.Stderr = &output, &output
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	agenttest.Must(t, cmd.Start())

	testkit.Eventually(t, func() error {
		return agenttest.ContainsAll(output.All(), "the job is paused", "set TMPDIR", "could change the stored file")
	})

	// The filler becomes the copy of a worker that was killed.
	temporary := fmt.Sprintf("/proc/%d/root%s/temporary/", cmd.Process.Pid, a.Dir)
	agenttest.Must(t, os.Mkdir(temporary+"killed", 0o700))
	agenttest.Must(t, os.Rename(temporary+"filler", temporary+"killed/copy"))
	agenttest.Must(t, os.Rename(temporary+"killed", temporary+"framedb-local-killed"))

	if err := cmd.Wait(); err != nil {
		t.Errorf("got %v, want all objects done: %s", err, output.All())
	}
}
