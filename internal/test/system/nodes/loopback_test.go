package nodes

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// listener matches a line of `ss`, with the local address and the process.
var listener = regexp.MustCompile(`(?m)^LISTEN +\d+ +\d+ +(\S+) .*pid=(\d+)`)

// awaitHosts waits until the processes whose command line has a text listen at this host alone, in the
// namespace of the lab's first server.
func awaitHosts(lab *agenttest.Lab, text, want string) {
	lab.T.Helper()
	testkit.Eventually(lab.T, func() error {
		out, err := agenttest.Output(exec.Command("ip", "netns", "exec", lab.Namespace(1), "ss", "-Hltnp"))
		if err != nil {
			return err
		}

		var hosts []string
		for _, found := range listener.FindAllStringSubmatch(string(out), -1) {
			if line, _ := os.ReadFile("/proc/" + found[2] + "/cmdline"); strings.Contains(string(line), text) {
				host, _, _ := net.SplitHostPort(found[1])
				hosts = append(hosts, host)
			}
		}

		if !slices.Equal(slices.Compact(hosts), []string{want}) {
			return fmt.Errorf("%s: got the hosts %v, want %s\n%s", text, hosts, want, out)
		}
		return nil
	})
}

func TestBucketDatabasesListenOnLoopbackUntilASecondNodeJoins(t *testing.T) {
	t.Parallel()
	lab := agenttest.NewLab(t, 2)
	outer := agenttest.LabAddr(1)

	d := agenttest.NewDeployment(t, 1, "FRAMEDB_NODE_TAG=site")
	first := d.Agents[0]
	first.Host, first.Prefix, first.ViaSocket, first.AsPackaged = outer, lab.On(1), true, true
	_, first.Binary = agenttest.ReleaseOf(t, 7) // its databases listen on the node's address
	first.StartReady()
	first.Framedb("bucket create older", 0)
	first.Framedb("object put older/note "+agenttest.File(t, "on disk"), 0)
	awaitHosts(lab, "/older.", outer)

	first.Kill() // the database goes on
	first.Binary = agenttest.Binary()
	first.StartReady()
	awaitHosts(lab, "/older.", "127.0.0.1")
	first.AwaitOutput("object get older/note -", 0, "on disk")

	first.Framedb("bucket create newer", 0)
	first.Framedb("storage create plain --node-tag site", 0)
	first.Framedb("cluster create cameras --node-tag site", 0)
	awaitHosts(lab, "/newer.", "127.0.0.1")
	awaitHosts(lab, "/plain/", outer)
	awaitHosts(lab, "/cameras/", outer)

	second := d.Add("n2", "FRAMEDB_NODE_TAG=other")
	second.Host, second.Prefix, second.ViaSocket = agenttest.LabAddr(2), lab.On(2), true
	second.StartReady()
	awaitHosts(lab, "/older.", outer)
	awaitHosts(lab, "/newer.", outer)
	second.AwaitOutput("object get older/note -", 0, "on disk")
}
