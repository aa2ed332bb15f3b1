//go:build replicated

package replicated

import (
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/transfer/reststore"
)

// corpus is the instance of each test.
const corpus = "corpus"

// site is three agents and three nodes of Galera.
type site struct {
	t      *testing.T
	agents []*agenttest.Agent
	galera *mysqltest.Galera
}

// startSite starts them, and runs create, such as "storage create", for the instance. env is
// that of the agents.
func startSite(t *testing.T, create string, env ...string) *site {
	s := &site{t: t, galera: mysqltest.StartGalera(t, 3)}
	d := agenttest.NewDeployment(t, 3, append(env, "FRAMEDB_NODE_TAG=site")...)
	d.StartReady()
	s.agents = d.Agents

	// A new deployment takes a moment until all agents know each other's data format.
	s.agents[0].AwaitOutput(create+" "+corpus+" --node-tag site --external "+s.galera.Addresses(), 0)
	return s
}

// status returns the instance's status as a running agent knows it.
func (s *site) status() wire.StorageStatus {
	s.t.Helper()
	row, err := s.survivor().Client().PersistentInstance(s.t.Context(), corpus)
	agenttest.Must(s.t, err)
	return row.Status
}

func (s *site) survivor() *agenttest.Agent {
	return s.agents[slices.IndexFunc(s.agents, (*agenttest.Agent).Running)]
}

func (s *site) activeNode() *mysqltest.Server {
	return s.galera.NodeAt(strings.TrimPrefix(s.status().URL, "mysql://"))
}

// ownerAndOthers returns the agent that owns the instance, and the other two.
func (s *site) ownerAndOthers() (owner *agenttest.Agent, others []*agenttest.Agent) {
	name := s.status().Owner
	for _, a := range s.agents {
		if a.Status("node") == string(name) {
			owner = a
		} else {
			others = append(others, a)
		}
	}
	return owner, others
}

// stores returns the instance as programs reach it: through one agent, and with the Go client's own
// connections.
func (s *site) stores(through, direct *agenttest.Agent) map[string]*objects.Store {
	s.t.Helper()
	api, err := client.New(agenttest.Config(direct))
	agenttest.Must(s.t, err)
	s.t.Cleanup(api.Close)
	store, err := api.Objects(s.t.Context(), corpus)
	agenttest.Must(s.t, err)

	rest := reststore.New(reststore.Config{Base: "http://" + through.Addr(), HTTP: through.HTTP(), ID: corpus})
	return map[string]*objects.Store{"go": store, "rest": objects.New(rest)}
}
