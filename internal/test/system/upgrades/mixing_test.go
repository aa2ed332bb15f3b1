package upgrades

import (
	"fmt"
	"net/http"
	"syscall"
	"testing"

	"github.com/framedb/framedb/internal/lib/feature"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/certstest"
)

// install replaces a running agent, as the installation of a package does.
func install(t *testing.T, a *agenttest.Agent, binary string) {
	t.Helper()
	a.MustStop()
	a.Binary = binary
	agenttest.Must(t, a.Start())
}

// awaitRefusal waits until an agent's /readyz says why it waits.
func awaitRefusal(t *testing.T, a *agenttest.Agent, words ...string) {
	t.Helper()
	testkit.Eventually(t, func() error {
		return agenttest.ContainsAll(fmt.Sprint(a.Ask(http.MethodGet, "/readyz", "", new(any))), words...)
	})
}

func TestNewAgentWaitsUntilAllOldOnesHaveStopped(t *testing.T) {
	_, release := agenttest.Release(t)
	t.Parallel()
	d := agenttest.NewDeployment(t, 3, "FRAMEDB_NODE_TAG=site")
	for _, a := range d.Agents {
		a.Binary = release
	}
	d.StartReady()
	n1, n2, n3 := d.Agents[0], d.Agents[1], d.Agents[2]
	n1.Framedb("cluster create kept --node-tag site --replicas 1", 0)
	n1.Framedb("object put kept/before "+agenttest.File(t, "written before"), 0)

	install(t, n1, agenttest.Binary())
	awaitRefusal(t, n1, "503", "the older agents on n2, n3 have stopped", "install this version there")
	agenttest.Must(t, n1.Ask(http.MethodGet, "/healthz", "", new(any)))

	// The way back is open, and the old agents have kept working.
	testkit.Eventually(t, func() error { return n2.Ask(http.MethodPut, "/v1/nodes/n2/label", `{"label":"meanwhile"}`, new(any)) })
	install(t, n1, release)
	agenttest.Must(t, n1.WaitReady())

	install(t, n1, agenttest.Binary())
	awaitRefusal(t, n1, "the older agents on n2, n3 have")
	install(t, n2, agenttest.Binary())
	awaitRefusal(t, n1, "the older agents on n3 have")
	awaitRefusal(t, n2, "the older agents on n3 have")

	// A frozen agent may go on at any moment.
	agenttest.Must(t, n3.Signal(syscall.SIGSTOP))
	n1.MustStop()
	agenttest.Must(t, n1.Start())
	awaitRefusal(t, n1, "the older agents on n3 have")
	agenttest.Must(t, n3.Signal(syscall.SIGCONT))

	install(t, n3, agenttest.Binary())
	d.StartReady()
	n3.AwaitStatus(0, fmt.Sprintf("(data format %d)", feature.Format), "kept", "meanwhile")
	n2.Framedb("object get kept/before -", 0, "written before")
}

// With TLS on one side only, the new agent cannot read the old one's API.
func TestNewAgentWaitsForAnOldOneWhoseAPIItCannotReach(t *testing.T) {
	_, release := agenttest.Release(t)
	t.Parallel()
	d := agenttest.NewDeployment(t, 2)
	for _, a := range d.Agents {
		a.Binary = release
	}
	d.StartReady()
	n1, n2 := d.Agents[0], d.Agents[1]

	files := certstest.New(t).Agent(t.TempDir())
	d.Env = []string{"FRAMEDB_TLS_CERT_FILE=" + files.Cert, "FRAMEDB_TLS_KEY_FILE=" + files.Key, "FRAMEDB_TLS_CA_FILE=" + files.CA}
	install(t, n1, agenttest.Binary())
	awaitRefusal(t, n1, "the older agents on n2 have")

	install(t, n2, agenttest.Binary())
	d.StartReady()
}

func TestClientsRefuseAnOlderAgent(t *testing.T) {
	_, release := agenttest.Release(t)
	t.Parallel()
	a := agenttest.New(t)
	a.Binary = release
	a.StartReady()

	run := func(args ...string) string {
		out, err := a.Command(t.Context(), agenttest.Binary(), args...).CombinedOutput()
		return fmt.Sprintf("%s%v", out, err)
	}
	refusal := []string{"the agent is older than this program", "upgrade the agents before the programs"}

	agenttest.Must(t, agenttest.ContainsAll(run("bucket", "create", "refused"), refusal...))
	agenttest.Must(t, agenttest.ContainsAll(run("status"), "(data format 13)", "<nil>"))
	agenttest.Must(t, agenttest.ContainsAll(run("doctor"), "1 agent, all alive and ready"))

	_, err := agenttest.Output(a.Python(t.Context(), "db.create_bucket('refused')"))
	agenttest.Must(t, agenttest.ContainsAll(fmt.Sprint(err), refusal...))

	var created []any
	agenttest.Must(t, a.Ask(http.MethodGet, "/v1/storage", "", &created))
	if len(created) > 0 {
		t.Errorf("the older agent has created %v, want nothing", created)
	}
}
