package deploy_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// packageHost is a machine for the package's scripts. Its systemctl prints its calls.
type packageHost struct {
	t    *testing.T
	run  string // stands for /run
	path string
}

// newPackageHost returns a machine on which dpkg has this status for redis-server, and on which the service
// of that name has this file.
func newPackageHost(t *testing.T, status, unit string, isActive bool) packageHost {
	t.Helper()
	touch, err := exec.LookPath("touch")
	if err != nil {
		t.Fatal(err)
	}

	active := "false"
	if isActive {
		active = "true"
	}
	h := packageHost{t, t.TempDir(), proctest.PathWith(t, map[string]string{
		"getent": "", "install": "", "touch": touch + ` "$@"`, "dpkg-query": "printf '" + status + "'",
		"systemctl": `case $* in *is-active*redis-server*) ` + active + `;; *is-active*) false;; show*) echo ` + unit + `;; *) echo "systemctl $*";; esac`,
	})}
	if err := os.MkdirAll(filepath.Join(h.run, "systemd/system"), 0o700); err != nil {
		t.Fatal(err)
	}
	return h
}

// call runs a script with an argument, as dpkg does, and returns its output.
func (h packageHost) call(line string) string {
	h.t.Helper()
	name, argument, _ := strings.Cut(line, " ")
	script, err := os.ReadFile("package/" + name + ".sh")
	if err != nil {
		h.t.Fatal(err)
	}

	cmd := exec.Command("sh", "-c", strings.ReplaceAll(string(script), "/run/", h.run+"/"), name, argument)
	cmd.Env = []string{"PATH=" + h.path}
	out, err := cmd.CombinedOutput()
	if err != nil {
		h.t.Fatalf("%s: %v\n%s", line, err, out)
	}
	return string(out)
}

func TestPackageTurnsOffOnlyTheRedisThatItBrings(t *testing.T) {
	const debians = "/lib/systemd/system/redis-server.service"
	install := []string{"preinstall install", "postinstall configure"}

	for name, c := range map[string]struct {
		status, unit    string
		isActive, isOff bool
		calls           []string
	}{
		"it comes later":              {"", debians, false, true, install},
		"it is unpacked":              {"unpacked:", "/usr" + debians, false, true, install},
		"it is installed and stopped": {"installed:5:7.0.15", debians, false, false, install},
		"it is upgraded too":          {"unpacked:5:6.0.16", debians, false, false, install},
		"its configuration was kept":  {"config-files:5:7.0.15", debians, false, false, install},
		"one built from source runs":  {"", debians, true, false, install},
		"the user has written a unit": {"", "/etc/systemd/system/redis-server.service", false, false, install},
		"FrameDB is upgraded":         {"", debians, false, false, []string{"preinstall upgrade", "postinstall configure"}},
		"an installation was aborted": {"", debians, false, false, []string{"preinstall install", "postremove abort-install", "postinstall"}},
		"FrameDB is purged":           {"", debians, true, false, []string{"preremove remove", "postremove remove", "postremove purge"}},
	} {
		t.Run(name, func(t *testing.T) {
			h := newPackageHost(t, c.status, c.unit, c.isActive)
			var out string
			for _, line := range c.calls {
				out += h.call(line)
			}

			if strings.Contains(out, "redis-server.service") != c.isOff {
				t.Errorf("got\n%s\nwant Redis turned off: %v", out, c.isOff)
			}
		})
	}
}

func TestPackageStopsTheAgentOnlyForARemoval(t *testing.T) {
	h := newPackageHost(t, "", "", false)
	for line, want := range map[string]string{"preremove upgrade": "", "preremove remove": "systemctl disable --now framedb.service\n"} {
		if got := h.call(line); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

// `make test-deploy` shows what these lines do, but the gate does not run it.
func TestDeploymentFilesKeepTheirPromises(t *testing.T) {
	for _, c := range []struct {
		file, pattern string
		isWanted      bool
		otherwise     string
	}{
		{"package/framedb.service", `^Type=notify$`, true, "a restart succeeds with a broken configuration"},
		{"package/framedb.service", `^StartLimitIntervalSec=0$`, true, "systemd gives the agent up after a slow boot"},
		{"package/framedb.service", `^KillMode=process$`, true, "a restart deletes all frames"},
		{"package/framedb.service", `^(PrivateDevices|ProtectClock|MemoryDenyWriteExecute)=`, false, "ffmpeg gets no GPU"},
		{"package/nfpm.yaml", `^ *- redis-sentinel`, false, "the package opens a Sentinel without a password"},
		{"../compose.yaml", `^ *- "?\d+:\d+`, false, "other machines reach a port without TLS"},
	} {
		text, err := os.ReadFile(c.file)
		if err != nil {
			t.Fatal(err)
		}

		if got := regexp.MustCompile("(?m)" + c.pattern).Match(text); got != c.isWanted {
			t.Errorf("%s: got %v for %s, want %v: %s", c.file, got, c.pattern, c.isWanted, c.otherwise)
		}
	}
}
