package agenttest

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// Password is the password that the agents of [NewDeployment] share.
const Password = "the-password-of-the-deployment"

// Deployment is a set of agents that share one Raft log.
type Deployment struct {
	T testing.TB // the test that has created it

	// Agents has the founders, and then those that have joined.
	Agents []*Agent
	// Env has FRAMEDB_ variables for all agents. It applies from their next Start.
	Env []string

	founders int  // they wait for each other, and bootstrap Raft
	isSingle bool // it comes from New, so its first agent generates the secret
}

// NewDeployment prepares the agents n1, n2 and so on, without starting them.
func NewDeployment(t testing.TB, size int, env ...string) *Deployment {
	t.Helper()
	d := &Deployment{T: t, Env: env, founders: size}
	for i := range size {
		d.Add(wire.NodeName(fmt.Sprint("n", i+1)))
	}
	return d
}

// Deployment returns the deployment of an agent.
func (a *Agent) Deployment() *Deployment { return a.deployment }

// Add prepares a further agent, which joins the founders when it starts.
func (d *Deployment) Add(name wire.NodeName, env ...string) *Agent {
	d.T.Helper()
	a := d.add(name, env)
	WriteLine(d.T, a.PasswordFile(), Password)
	return a
}

func (d *Deployment) add(name wire.NodeName, env []string) *Agent {
	a := &Agent{T: d.T, Dir: proctest.TempDir(d.T), Name: name, Host: proctest.Loopback(), Binary: Binary(), Env: env, deployment: d}
	d.T.Cleanup(a.cleanUp)
	d.Agents = append(d.Agents, a)
	return a
}

// settingsOf returns the variables that make an agent a member. They follow the present hosts.
func (d *Deployment) settingsOf(a *Agent) []string {
	var env, join []string
	if a.Name != "" {
		env = append(env, "FRAMEDB_NODE_NAME="+string(a.Name))
	}

	expect := 0
	for _, founder := range d.Agents[:d.founders] {
		if founder == a {
			expect = d.founders
		} else {
			join = append(join, founder.Gossip())
		}
	}
	if len(join) > 0 {
		env = append(env, fmt.Sprint("FRAMEDB_EXPECT=", expect), "FRAMEDB_JOIN="+strings.Join(join, ","))
	}

	return append(env, d.Env...)
}

// Start starts the agents that are down. It waits until all are ready, see each other with their
// node tags, and have the same configuration. An agent checks a request against its own view.
func (d *Deployment) Start() error {
	for _, a := range d.Agents {
		if a.Running() {
			continue
		}
		if err := a.Start(); err != nil {
			return err
		}
	}

	for _, a := range d.Agents {
		if err := a.WaitReady(); err != nil {
			return err
		}
	}

	for _, a := range d.Agents {
		if err := a.waitForStatus(d.checkMembers); err != nil {
			return err
		}
	}
	return d.CatchUp()
}

// StartReady is [Deployment.Start] for agents that must start.
func (d *Deployment) StartReady() {
	d.T.Helper()
	Must(d.T, d.Start())
}

// checkMembers returns nil if the status shows all agents alive and registered.
func (d *Deployment) checkMembers(status wire.Status) error {
	known := slices.DeleteFunc(status.Members, func(m wire.Member) bool { return !m.Alive || len(m.Tags) == 0 })
	if len(known) < len(d.Agents) {
		return fmt.Errorf("%s knows only %+v", status.Node, known)
	}
	return nil
}

// CatchUp waits until each running agent has all changes that any of them has.
func (d *Deployment) CatchUp() error {
	running := slices.DeleteFunc(slices.Clone(d.Agents), func(a *Agent) bool { return !a.Running() })

	var newest uint64
	indexes := make([]uint64, len(running))
	for i, a := range running {
		err := a.waitForStatus(func(status wire.Status) error {
			indexes[i] = status.Index
			return nil
		})
		if err != nil {
			return err
		}
		newest = max(newest, indexes[i])
	}

	hasAll := func(status wire.Status) error {
		if status.Index < newest {
			return fmt.Errorf("%s has the changes up to %d, want %d", status.Node, status.Index, newest)
		}
		return nil
	}
	for i, a := range running {
		if indexes[i] == newest {
			continue
		}
		if err := a.waitForStatus(hasAll); err != nil {
			return err
		}
	}
	return nil
}

// waitForStatus waits until the agent's status passes a check.
func (a *Agent) waitForStatus(check func(wire.Status) error) error {
	return testkit.Try(testkit.PollTimeout, func() error {
		var status wire.Status
		if err := a.Ask(http.MethodGet, "/v1/status", "", &status); err != nil {
			return err
		}
		return check(status)
	})
}
