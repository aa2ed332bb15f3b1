package clusters

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// awaitAdvice returns the status once it has a command that begins with start.
func awaitAdvice(a *agenttest.Agent, start string) (status string) {
	a.T.Helper()
	testkit.Eventually(a.T, func() error {
		status, _ = a.RunStatus("--all")
		return agenttest.ContainsAll(status, start)
	})
	return status
}

func awaitNoAdvice(a *agenttest.Agent, start string) {
	a.T.Helper()
	testkit.Eventually(a.T, func() error {
		if status, _ := a.RunStatus("--all"); strings.Contains(status, start) {
			return fmt.Errorf("got\n%s\nwant no %q", status, start)
		}
		return nil
	})
}

// followInShell runs a remedy that is no framedb command, and agrees to its question.
func followInShell(a *agenttest.Agent, start string) {
	a.T.Helper()
	program, _, _ := strings.Cut(start, " ")
	command := a.Command(a.T.Context(), program, testkit.RemedyArgs(a.T, awaitAdvice(a, start), start)...)
	command.Stdin = strings.NewReader("y\n")

	_, err := agenttest.Output(command)
	agenttest.Must(a.T, err)
}

func TestRemediesOfMemoryLimitsEndTheirFindings(t *testing.T) {
	t.Parallel()
	const update = "framedb cluster update c"
	a := agenttest.Start(t)

	a.Framedb("cluster create c --node-tag node-1 --max-memory 65536GiB", 0)
	a.Follow(awaitAdvice(a, update), update)
	awaitNoAdvice(a, update)

	a.Framedb("cluster update c --max-memory 16MiB", 0)
	rdb := redis.NewClient(&redis.Options{Network: "unix", Addr: a.RedisSocket("c-redis-node-0"), Password: a.Password()})
	defer rdb.Close()
	for i := range 200 {
		rdb.SetRange(t.Context(), fmt.Sprint(i), 100<<10, "x") // the last ones are refused
	}

	a.Follow(awaitAdvice(a, update), update)
	awaitNoAdvice(a, update)
	agenttest.Must(t, putText(t, newStore(a, "c"), "fits"))
}

func TestRemediesLetAClusterStartOnItsNode(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 3)
	d.StartReady()
	a := d.Agents[0]
	api := a.Client()
	create := func() error {
		spec := wire.ClusterSpec{NodeTag: "site", Node: "n1", Replicas: 1, Quorum: 1}
		_, err := api.CreateCluster(t.Context(), wire.CreateCluster{Name: "c-n1", ClusterSpec: spec}, 0)
		return err
	}

	a.Framedb("node label n2 site", 0)
	a.Framedb("node drain n1", 0)
	for _, remedy := range []string{"framedb node label", "framedb node drain"} {
		var refusal string
		testkit.Eventually(t, func() error {
			refusal = fmt.Sprint(create())
			return agenttest.ContainsAll(refusal, remedy)
		})
		a.Follow(refusal, remedy)
	}
	testkit.Eventually(t, create)
}

func TestRemedyOfALostOwnerRecreatesItsCluster(t *testing.T) {
	testkit.Wide(t) // the advice appears only after the owner's grace period
	t.Parallel()
	d := agenttest.NewDeployment(t, 3)
	d.StartReady()
	lost, a := d.Agents[0], d.Agents[1]
	a.Framedb("node label n1 only", 0)
	a.AwaitOutput("cluster create c --node-tag only --backup", 0)
	lost.KillServers()

	_, advice, _ := strings.Cut(awaitAdvice(a, "recreates the cluster empty"), "its data is on node n1")
	a.Follow(advice, "framedb node label", "NODE", "n2")
	a.Follow(advice, "framedb node remove")
	a.AwaitStatus(6, " ready ", "cluster c was recreated empty on node n2")
}

func TestRemediesEndAWaitForTheMastersNode(t *testing.T) {
	t.Parallel()
	for _, remedy := range []string{"framedb cluster failover", "framedb node remove"} {
		t.Run(remedy, func(t *testing.T) {
			t.Parallel()
			b := newBackedUp(t, 3, 3, "--across-nodes")
			others := b.startReplicas()

			_, advice, _ := strings.Cut(awaitAdvice(others[0], "gives up its frames"), "whose data may be newer")
			others[0].Follow(advice, remedy)

			testkit.Eventually(t, func() error { return putTo(others[0], 1) })
			if found, err := newStore(others[0], "orders").Exists(t.Context(), firstOrder); err != nil || !found {
				t.Errorf("got %v, %v, want the object that the replicas had", found, err)
			}
		})
	}
}
