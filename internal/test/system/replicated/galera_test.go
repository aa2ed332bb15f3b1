//go:build replicated

package replicated

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

func TestPutsSurviveTheActiveNode(t *testing.T) {
	for _, c := range []struct {
		name    string
		fault   func(node *mysqltest.Server, owner *agenttest.Agent)
		problem string
	}{
		{"dies with its disk", func(node *mysqltest.Server, _ *agenttest.Agent) { node.LoseDisk() }, "it refuses connections"},
		{"is cut off", func(node *mysqltest.Server, _ *agenttest.Agent) {
			node.Exec("SET GLOBAL wsrep_provider_options = 'gmcast.isolate=1'")
		}, "it is not in Galera's primary component"},
		{"is not synced", func(node *mysqltest.Server, _ *agenttest.Agent) {
			node.Exec("SET GLOBAL wsrep_desync = ON")
		}, "it is a Galera node that is not synced"},
		// A server without power closes no connection.
		{"loses power with the owner", func(node *mysqltest.Server, owner *agenttest.Agent) {
			node.Signal(syscall.SIGSTOP)
			owner.LoseDisk()
		}, "it does not answer"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := startSite(t, "storage create")
			owner, others := s.ownerAndOthers()
			ws := startWriters(t, s.stores(others[0], others[1]))
			ws.awaitPuts()

			node := s.activeNode()
			c.fault(node, owner)
			others[0].AwaitOutput("storage info "+corpus, 0, node.Address()+": "+c.problem)
			ws.awaitPuts()

			ws.verify()
			if s.activeNode() == node {
				t.Errorf("got the active address %s, want another", node.Address())
			}
		})
	}
}

func openAt(t *testing.T, node *mysqltest.Server) *sqlstore.Backend {
	t.Helper()
	backend, err := sqlstore.OpenServer(t.Context(), sqlstore.Server{Address: node.Address(), User: "root", Database: "framedb"}, sqlstore.Config{Patience: 1})
	agenttest.Must(t, err)
	t.Cleanup(func() { backend.Close() })
	return backend
}

// These are the cases around a switch, when two nodes are in use for a moment.
func TestStoreOnGalera(t *testing.T) {
	g := mysqltest.StartGalera(t, 3)
	first, second := objects.New(openAt(t, g.Nodes[0])), objects.New(openAt(t, g.Nodes[1]))

	t.Run("another node reads each acknowledged put", func(t *testing.T) {
		for n := range 300 {
			key := objects.Key(fmt.Sprint("read/", n))
			_, err := first.Put(t.Context(), key, strings.NewReader("x"), objects.PutOptions{})
			agenttest.Must(t, err)
			_, err = second.Stat(t.Context(), key)
			agenttest.Must(t, err)
		}
	})

	t.Run("one of two conditional puts on two nodes succeeds", func(t *testing.T) {
		for n := range 100 {
			results := make(chan error)
			for _, store := range []*objects.Store{first, second} {
				go func() {
					options := objects.PutOptions{Condition: objects.Condition{IfAbsent: true}}
					_, err := store.Put(t.Context(), objects.Key(fmt.Sprint("race/", n)), strings.NewReader("x"), options)
					results <- err
				}()
			}

			a, b := <-results, <-results
			if (a == nil) == (b == nil) || !errors.Is(errors.Join(a, b), wire.ErrPrecondition) {
				t.Fatalf("got %v and %v, want one success and one failed condition", a, b)
			}
		}
	})

	t.Run("opening replicates nothing", func(t *testing.T) {
		before, err := g.Nodes[2].Status("wsrep_replicated")
		agenttest.Must(t, err)
		openAt(t, g.Nodes[2])
		if after, err := g.Nodes[2].Status("wsrep_replicated"); err != nil || after != before {
			t.Errorf("got %s write sets and %v, want %s", after, err, before)
		}
	})

	t.Run("a node that is cut off is unavailable", func(t *testing.T) {
		g.Nodes[1].Exec("SET GLOBAL wsrep_provider_options = 'gmcast.isolate=1'")
		testkit.Until(t, "the node has noticed", testkit.Holds(func() bool {
			ready, _ := g.Nodes[1].Status("wsrep_ready")
			return ready == "OFF"
		}))

		_, statErr := second.Stat(t.Context(), "read/0")
		_, putErr := second.Put(t.Context(), "late", strings.NewReader("x"), objects.PutOptions{})
		_, askErr := sqlstore.Server{Address: g.Nodes[1].Address(), User: "root"}.Ask(t.Context())
		for _, err := range []error{statErr, putErr, askErr} {
			if !errors.Is(err, wire.ErrUnavailable) {
				t.Errorf("got %v, want ErrUnavailable", err)
			}
		}
	})
}
