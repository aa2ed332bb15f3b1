package dev_test

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// aptOffering returns an apt-cache that offers these versions.
func aptOffering(redis, ffmpeg string) string {
	return `case $2 in redis-*) v=` + redis + `;; *) v=` + ffmpeg + `;; esac; printf '%s:\n  Installed: (none)\n  Candidate: %s\n' "$2" "$v"`
}

func TestSetupNamesWhatIsTooOld(t *testing.T) {
	const (
		redis6  = "echo Redis server v=6.0.16 sha=00000000:0 malloc=jemalloc-5.2.1 bits=64"
		redis10 = "echo Redis server v=10.0.1 sha=00000000:0 malloc=jemalloc-5.3.0 bits=64"
		install = "Installing "
	)
	ubuntu22, debian12 := aptOffering("5:6.0.16-1ubuntu1", "7:4.4.2-0ubuntu0.22.04.1"), aptOffering("5:7.0.15-1~deb12u7", "7:5.1.9-0+deb12u1")
	for name, c := range map[string]struct {
		programs     map[string]string
		fails        bool
		want, absent string
	}{
		"old Redis is offered":    {map[string]string{"apt-cache": ubuntu22}, true, "Redis 6.0.16, and FrameDB needs 7.0 or later. Add Redis's apt repository", install},
		"old Redis is installed":  {map[string]string{"apt-cache": debian12, "redis-server": redis6}, true, "PATH has Redis 6.0.16", install},
		"old ffmpeg is offered":   {map[string]string{"apt-cache": ubuntu22, "redis-server": redis10}, false, "ffmpeg 4.4.2, and video needs 5.1 or later", install},
		"old ffmpeg is installed": {map[string]string{"redis-server": redis10, "ffmpeg": "echo ffmpeg version 4.4.2-0ubuntu0.22.04.1"}, false, "PATH has ffmpeg 4.4.2", "Updating"},
		"ffmpeg is from git":      {map[string]string{"apt-cache": debian12, "ffmpeg": "echo ffmpeg version N-113000-g1234567"}, false, install + "redis-server ...", "or later"},
		"both are new enough":     {map[string]string{"apt-cache": debian12}, false, install + "redis-server ffmpeg ...", "or later"},
	} {
		t.Run(name, func(t *testing.T) {
			programs := map[string]string{"apt-get": "", "id": "echo 0"}
			for _, present := range strings.Fields("go redis-sentinel redis-benchmark mariadbd curl cc python3") {
				programs[present] = ""
			}
			maps.Copy(programs, c.programs)
			setup := exec.Command("bash", "./setup.sh")
			setup.Env = []string{"PATH=" + proctest.PathWith(t, programs), "STEP_LOGS=" + t.TempDir()}
			out, err := setup.CombinedOutput()
			if (err != nil) != c.fails || !strings.Contains(string(out), c.want) || strings.Contains(string(out), c.absent) {
				t.Errorf("got %v and\n%s\nwant %q without %q", err, out, c.want, c.absent)
			}
		})
	}
}

// machine is a Debian system of shell scripts. Those that would change it record their calls.
type machine struct {
	programs map[string]string
	dir      string
}

// newMachine returns a machine that has all programs but the missing ones, and where each package of conflicts would remove another.
func newMachine(t *testing.T, missing string, conflicts map[string]string) machine {
	m := machine{dir: t.TempDir()}
	record := `echo "${0##*/} $*" >>"$STEP_LOGS/calls"`

	aptGet := `case "$*" in` + "\n"
	for name, removed := range conflicts {
		aptGet += `*--simulate*" ` + name + `") echo "Remv ` + removed + ` [8.0.43]"; echo "Inst ` + name + `";;` + "\n"
	}
	aptGet += `*--simulate*) ;; *) ` + record + `;; esac`

	m.programs = map[string]string{"apt-get": aptGet, "apt-cache": "", "id": "echo 0", "systemctl": record, "update-rc.d": record, "service": record}
	for _, program := range strings.Fields("go redis-server redis-sentinel redis-benchmark mariadbd curl cc python3 ffmpeg") {
		if !slices.Contains(strings.Fields(missing), program) {
			m.programs[program] = ""
		}
	}
	return m
}

func (m machine) script(t *testing.T, args ...string) *exec.Cmd {
	cmd := exec.Command("bash", args...)
	cmd.Env = []string{"PATH=" + proctest.PathWith(t, m.programs), "SBIN=" + m.dir, "STEP_LOGS=" + m.dir}
	return cmd
}

func (m machine) wantCalls(t *testing.T, want ...string) {
	t.Helper()
	calls, err := os.ReadFile(filepath.Join(m.dir, "calls"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	if got := strings.TrimSpace(string(calls)); got != strings.Join(want, "\n") {
		t.Errorf("got the calls\n%s\nwant\n%s", got, strings.Join(want, "\n"))
	}
}

const (
	aptUpdate  = "apt-get update -q"
	aptInstall = "apt-get install -q -y --no-remove --no-install-recommends "
)

// Ubuntu 22.04 has no package mariadb-server-core.
func TestSetupFindsThePackageOfMariaDB(t *testing.T) {
	for _, name := range []string{"mariadb-server-core", "mariadb-server-core-10.6"} {
		m := newMachine(t, "mariadbd", nil)
		m.programs["apt-cache"] = "echo " + name + " - MariaDB"
		wantOutput(t, m.script(t, "./setup.sh"), false)
		m.wantCalls(t, aptUpdate, aptInstall+name)
	}
}

func TestSetupRemovesNoPackage(t *testing.T) {
	mysql := map[string]string{"mariadb-server-core": "mysql-server-core-8.0"}
	const withoutMariaDB = "would remove mysql-server-core-8.0\\. [^\n]*--external"

	t.Run("it goes on without MariaDB", func(t *testing.T) {
		m := newMachine(t, "mariadbd curl", mysql)
		wantOutput(t, m.script(t, "./setup.sh"), false, withoutMariaDB)
		m.wantCalls(t, aptUpdate, aptInstall+"curl")
	})
	t.Run("the next run needs no root", func(t *testing.T) {
		m := newMachine(t, "mariadbd", mysql)
		m.programs["id"] = "echo 1000"
		wantOutput(t, m.script(t, "./setup.sh"), false, withoutMariaDB)
		m.wantCalls(t)
	})
	t.Run("only the new package lists show the conflict", func(t *testing.T) {
		m := newMachine(t, "mariadbd", mysql)
		m.programs["apt-get"] = `[ "$1" = update ] || [ -e "$STEP_LOGS/calls" ] || exit 100; ` + m.programs["apt-get"]
		wantOutput(t, m.script(t, "./setup.sh"), false, withoutMariaDB)
		m.wantCalls(t, aptUpdate)
	})
	t.Run("it stops if FrameDB needs the package", func(t *testing.T) {
		m := newMachine(t, "redis-server curl", map[string]string{"redis-server": "valkey"})
		wantOutput(t, m.script(t, "./setup.sh"), true, "would remove valkey")
		m.wantCalls(t)
	})
	t.Run("a tool of the tests", func(t *testing.T) {
		m := newMachine(t, "", map[string]string{"npm": "nodejs"})
		wantOutput(t, m.script(t, "./require.sh", "npm", "npm"), true, "would remove nodejs")
		wantOutput(t, m.script(t, "./require.sh", "ip", "iproute2"), false, "Installing iproute2")
		m.wantCalls(t, aptUpdate, aptUpdate, aptInstall+"iproute2")
	})
}

func TestSetupTurnsOffOnlyTheServicesThatItInstalled(t *testing.T) {
	const both = aptInstall + "redis-server redis-sentinel"

	t.Run("with systemd", func(t *testing.T) {
		m := newMachine(t, "redis-server redis-sentinel", nil)
		wantOutput(t, m.script(t, "./setup.sh"), false, "redis-server is turned off", "redis-sentinel is turned off")
		m.wantCalls(t, aptUpdate, both, "systemctl disable --now redis-server", "systemctl disable --now redis-sentinel")
	})
	t.Run("without systemd, beside the user's Redis", func(t *testing.T) {
		m := newMachine(t, "redis-server redis-sentinel", nil)
		m.programs["dpkg-query"] = `case "$*" in *redis-server) printf installed;; *) exit 1;; esac`
		delete(m.programs, "systemctl")
		wantOutput(t, m.script(t, "./setup.sh"), false)
		m.wantCalls(t, aptUpdate, both, "update-rc.d redis-sentinel disable", "service redis-sentinel stop")
	})
	t.Run("neither way works", func(t *testing.T) {
		m := newMachine(t, "redis-sentinel", nil)
		m.programs["systemctl"], m.programs["update-rc.d"] = "exit 1", "exit 1"
		wantOutput(t, m.script(t, "./setup.sh"), false, "redis-sentinel could not be turned off")
	})
}

func TestSetupNamesAnOldPythonOnlyForTests(t *testing.T) {
	m := newMachine(t, "python3", nil)
	m.programs["apt-cache"] = "echo '  Candidate: 3.11.2-1+b1'"
	wantOutput(t, m.script(t, "./setup.sh"), true, "This system offers Python 3.11.2, and .* need 3.14 or later")

	m.programs["python3"] = "echo Python 3.9.18"
	wantOutput(t, m.script(t, "./setup.sh"), true, "PATH has Python 3.9.18, and .* need 3.14 or later")
	wantOutput(t, m.script(t, "./setup.sh", "servers"), false)

	m.programs["python3"] = "echo Python 3.15.1"
	wantOutput(t, m.script(t, "./setup.sh"), false)
	m.wantCalls(t, aptUpdate)
}

func TestSetupOfServersOmitsTheToolsOfTests(t *testing.T) {
	m := newMachine(t, "redis-sentinel redis-benchmark cc python3 ffmpeg", nil)
	wantOutput(t, m.script(t, "./setup.sh", "servers"), false)
	m.wantCalls(t, aptUpdate, aptInstall+"ffmpeg")
}

func TestSetupOfServersContinuesWithoutThem(t *testing.T) {
	for name, change := range map[string]func(programs map[string]string){
		"no apt-get":        func(p map[string]string) { delete(p, "apt-get") },
		"no sudo":           func(p map[string]string) { p["id"] = "echo 1000" },
		"sudo refuses":      func(p map[string]string) { p["id"], p["sudo"] = "echo 1000", "exit 1" },
		"the update fails":  func(p map[string]string) { p["apt-get"] = "exit 100" },
		"the install fails": func(p map[string]string) { p["apt-get"] = `[ "$1" = update ]` },
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t, "redis-server mariadbd ffmpeg", nil)
			change(m.programs)
			wantOutput(t, m.script(t, "./setup.sh", "servers"), false, "Continuing without")
			wantOutput(t, m.script(t, "./setup.sh"), true)

			delete(m.programs, "curl")
			wantOutput(t, m.script(t, "./setup.sh", "servers"), true)
		})
	}
}

func TestSetupOfServersInstallsTheOthersBesideAnOldRedis(t *testing.T) {
	m := newMachine(t, "redis-server ffmpeg", nil)
	m.programs["apt-cache"] = aptOffering("5:6.0.16-1", "7:5.1.9-0")
	wantOutput(t, m.script(t, "./setup.sh", "servers"), false, "needs 7.0 or later")
	m.wantCalls(t, aptUpdate, aptInstall+"ffmpeg")
}
