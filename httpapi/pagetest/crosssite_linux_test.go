package pagetest

import (
	"fmt"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// namespaceEnv is set in a test process that has a network of its own.
const namespaceEnv = "FRAMEDB_TEST_PAGE_NAMESPACE"

// inNamespace reports whether the test runs in its own network, and gives that network the
// addresses. Otherwise it runs the test again in a new one, and the caller returns.
func inNamespace(t *testing.T, addresses ...string) bool {
	t.Helper()
	if os.Getenv(namespaceEnv) != "" {
		ip := exec.Command("ip", "-batch", "-")
		ip.Stdin = strings.NewReader("link set lo up\naddr add dev lo " + strings.Join(addresses, "\naddr add dev lo ") + "\n")
		if out, err := ip.CombinedOutput(); err != nil {
			t.Fatalf("ip, of iproute2: %v: %s", err, out)
		}
		return true
	}
	if os.Geteuid() != 0 {
		t.Skip("network namespaces need root")
	}
	again := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	again.Env = append(os.Environ(), namespaceEnv+"=1")
	again.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if out, err := again.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
	return false
}

// Over plain HTTP, browsers send Sec-Fetch-Site only to loopback addresses.
func TestGroupRoutesRefuseCrossSiteBrowsers(t *testing.T) {
	t.Parallel()
	const agentHost, siteHost = "10.88.0.1", "10.88.0.2"
	if !inNamespace(t, agentHost, siteHost) {
		return
	}
	n := startOn(t, agentHost, agenttest.AnonymousAdmin)
	n.cameras("cam")
	n.streamFrames("cam")
	site, err := net.Listen("tcp", siteHost+":0")
	if err != nil {
		t.Fatal(err)
	}
	defer site.Close()
	go http.Serve(site, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "<html><body>another site") }))

	b := open(t, 800, 600)
	b.expectsProblems = true
	b.call("Page.navigate", map[string]any{"url": "http://" + site.Addr().String()}, nil)
	b.waitForText("body", "another site")
	frame := n.url() + "v1/consume?source=cam&count=1"
	embed := func(tag, referrerPolicy, url string) any {
		return b.eval(fmt.Sprintf(`new Promise((done) => document.body.append(Object.assign(document.createElement(%q),
			{referrerPolicy: %q, src: %q, onload: () => done(true), onerror: () => done(false)})))`, tag, referrerPolicy, url))
	}
	if embed("img", "", frame) != true {
		t.Fatal("another site cannot show a source without a group")
	}
	for _, tag := range []string{"img", "iframe", "script"} {
		embed(tag, "", frame+"&group="+tag)
		embed(tag, "no-referrer", frame+"&group=hidden-"+tag)
	}
	b.eval(fmt.Sprintf(`fetch(%q, {mode: 'no-cors', referrer: '', headers: {'User-Agent': 'curl', Authorization: 'Bearer x'}})`, frame+"&group=fetch"))
	b.eval(fmt.Sprintf(`fetch(%q).catch(() => {})`, frame+"&group=cors"))

	b.visit(n.url())
	if embed("img", "same-origin", frame+"&group=ours") != true {
		t.Error("a page of the agent's origin cannot use a group")
	}
	if got := b.eval(`(await (await fetch('v1/groups')).json()).groups.map((g) => g.group).filter((name) => !name.startsWith('~')).join()`); got != "ours" {
		t.Errorf("the groups are %q, want only ours", got)
	}
}
