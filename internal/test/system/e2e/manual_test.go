//go:build e2e

package e2e

import (
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// manualCommands returns the first block of docs/kubernetes.md that contains a text.
func manualCommands(t *testing.T, text string) string {
	t.Helper()
	page, err := os.ReadFile("../../../../docs/kubernetes.md")
	if err != nil {
		t.Fatal(err)
	}

	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		if strings.Contains(block[1], text) {
			return block[1]
		}
	}
	t.Fatalf("got no block with %q, want one", text)
	return ""
}

func runInShell(t *testing.T, commands string) {
	t.Helper()
	shell := exec.Command("bash", "-e", "-o", "pipefail", "-c", commands)
	shell.Env = append(os.Environ(), "PATH="+filepath.Dir(os.Getenv("E2E_BINARY"))+":"+os.Getenv("PATH"))

	if out, err := shell.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", commands, err, out)
	}
}

func TestSocketVolumeReachesARecreatedNamespace(t *testing.T) {
	for _, overlay := range []string{"example-app", "example-job"} {
		t.Run(overlay, func(t *testing.T) {
			// The commands after the apply make the token, and wait for the example's work.
			const apply = "| kubectl apply -f -"
			commands, _, _ := strings.Cut(manualCommands(t, "--overlay "+overlay), apply)
			commands = regexp.MustCompile(`registry\.example/\S+`).ReplaceAllString(commands+apply, "localhost/framedb:e2e")

			// Other tests use the manual's namespaces.
			in := "again-" + overlay
			printed := regexp.MustCompile(`--namespace (\S+)`).FindStringSubmatch(commands)[1]
			commands = strings.ReplaceAll(commands, printed, in)
			t.Cleanup(func() {
				must(t, "delete", "namespace", in, "--wait=false")
				must(t, "delete", "persistentvolume", "framedb-sockets."+in, "--wait=false")
			})

			runInShell(t, commands)
			giveToken(t, in)
			awaitSocketVolume(t, in)

			must(t, "delete", "namespace", in, "--timeout=3m")
			runInShell(t, commands)
			giveToken(t, in)
			awaitSocketVolume(t, in)

			runInShell(t, commands)
			if deleted := must(t, "get", "persistentvolume", "framedb-sockets."+in, "-o", "jsonpath={.metadata.deletionTimestamp}"); deleted != "" {
				t.Errorf("got the volume deleted at %s, want it kept while its namespace exists", deleted)
			}
		})
	}
}

// awaitSocketVolume waits until a pod of a namespace has mounted its volumes.
func awaitSocketVolume(t *testing.T, in string) {
	t.Helper()
	eventually(t, 2*time.Minute, "a pod gets the volume", func() error {
		pods, err := listPods(in, "", "")
		for _, pod := range pods {
			if pod.Status.PodIP != "" {
				return nil
			}
		}
		return fmt.Errorf("got the pods %v, %v; want one with an address", pods, err)
	})
}

func TestManualStoresANewPassword(t *testing.T) {
	const in = "password-change"
	must(t, "create", "namespace", in)
	t.Cleanup(func() { must(t, "delete", "namespace", in, "--wait=false") })
	must(t, "-n", in, "create", "secret", "generic", "framedb-password", "--from-literal=password="+password)

	runInShell(t, strings.ReplaceAll(manualCommands(t, "former-password"), "-n framedb ", "-n "+in+" "))

	stored := func(key string) string {
		value, err := base64.StdEncoding.DecodeString(must(t, "-n", in, "get", "secret", "framedb-password", "-o", "jsonpath={.data."+key+"}"))
		if err != nil {
			t.Fatal(err)
		}
		return string(value)
	}
	if now, former := stored("password"), stored("former-password"); len(now) < 32 || former != password {
		t.Errorf("got the password %q and the former one %q, want a random one and %q", now, former, password)
	}
}
