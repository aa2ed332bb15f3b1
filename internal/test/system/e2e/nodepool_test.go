//go:build e2e && slow

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/wire"
)

// labValues fit the chart to the lab, whose nodes share the developer's disk.
const labValues = "minFree=256MiB,env.FRAMEDB_REDIS_IMAGE=localhost/redis:debian,env.FRAMEDB_EXPORTER_IMAGE=localhost/pause:1"

const agentsService = "framedb." + namespace + ".svc.cluster.local:5000"

// labNode is the number of a node in the lab.
type labNode int

func (n labNode) String() string { return fmt.Sprint("node", int(n)) }

func (n labNode) number() string { return fmt.Sprint(int(n)) }

func (n labNode) ip() string { return fmt.Sprint("172.31.0.", 100+int(n)) }

func namesOf(nodes []labNode) (names []string) {
	for _, n := range nodes {
		names = append(names, n.String())
	}
	return names
}

// onNodes runs a verb of lab/node.sh for all nodes at once.
func onNodes(t *testing.T, verb string, nodes []labNode, args ...string) {
	t.Helper()
	var running errgroup.Group
	for _, n := range nodes {
		running.Go(func() error {
			cmd := exec.Command(os.Getenv("KUBELAB")+"/node.sh", append([]string{verb, n.number()}, args...)...)
			if out, err := cmd.CombinedOutput(); err != nil {
				return fmt.Errorf("node.sh %s %d: %w: %s", verb, n, err, out)
			}
			return nil
		})
	}

	if err := running.Wait(); err != nil {
		t.Fatal(err)
	}
}

// addNodes returns when the new nodes are ready. Like a cloud, it does not wait for their agents.
func addNodes(t *testing.T, labels string, nodes ...labNode) {
	t.Helper()
	onNodes(t, "add", nodes, labels)
	for _, n := range nodes {
		must(t, "wait", "node/"+n.String(), "--for=create", "--timeout=3m")
		must(t, "wait", "node/"+n.String(), "--for=condition=Ready", "--timeout=3m")
	}
}

// getFrom decodes an answer of a node's agent.
func getFrom[T any](n labNode, path string) (answer T, err error) {
	client := http.Client{Timeout: 2 * time.Second}
	resp, err := client.Get("http://" + n.ip() + ":5000" + path)
	if err != nil {
		return answer, err
	}
	defer resp.Body.Close()

	if resp.StatusCode != http.StatusOK {
		return answer, fmt.Errorf("GET %s from %v: %s", path, n, resp.Status)
	}
	err = json.NewDecoder(resp.Body).Decode(&answer)
	return answer, err
}

func statusOf(n labNode) (wire.Status, error) {
	return getFrom[wire.Status](n, "/v1/status?brief=true")
}

// membersWhere returns the sorted names of some members of a node's deployment.
func membersWhere(n labNode, isWanted func(wire.Member) bool) (names []string, err error) {
	s, err := statusOf(n)
	for _, m := range s.Members {
		if isWanted(m) {
			names = append(names, string(m.Name))
		}
	}

	slices.Sort(names)
	return names, err
}

func isMember(wire.Member) bool { return true }

func isVoter(m wire.Member) bool { return m.Voter }

// awaitMembers waits until isWanted selects exactly these nodes. It asks the first of them.
func awaitMembers(t *testing.T, what string, isWanted func(wire.Member) bool, nodes ...labNode) time.Duration {
	t.Helper()
	want := namesOf(nodes)
	return eventually(t, 3*time.Minute, fmt.Sprintf("the %s are %v", what, want), func() error {
		got, err := membersWhere(nodes[0], isWanted)
		if err == nil && !slices.Equal(got, want) {
			err = fmt.Errorf("got %v", got)
		}
		return err
	})
}

// awaitDeployment waits until the agents of the nodes are ready in one deployment, and returns its ID.
func awaitDeployment(t *testing.T, nodes ...labNode) (id string) {
	t.Helper()
	eventually(t, 3*time.Minute, fmt.Sprintf("%v are ready in one deployment", nodes), func() error {
		var ids []string
		for _, n := range nodes {
			if _, err := request(n.ip(), "GET", "/readyz", "", ""); err != nil {
				return err
			}

			s, err := statusOf(n)
			if err != nil {
				return err
			}
			ids = append(ids, s.Deployment)
		}

		if id = ids[0]; id == "" || len(slices.Compact(ids)) > 1 {
			return fmt.Errorf("got the deployments %q", strings.Join(ids, " "))
		}
		return nil
	})
	return id
}

// installAgents installs the chart, and does not wait for its agents.
func installAgents(t *testing.T, flags ...string) {
	t.Helper()
	output(t, "helm", append([]string{"install", "framedb", chart, "--namespace", namespace, "--set", openAgents + "," + labValues}, flags...)...)
}

// step is a part of a test that builds on the one before.
type step struct {
	name string
	run  func(*testing.T)
}

func runSteps(t *testing.T, steps ...step) {
	for _, s := range steps {
		if !t.Run(s.name, s.run) {
			t.FailNow()
		}
	}
}
