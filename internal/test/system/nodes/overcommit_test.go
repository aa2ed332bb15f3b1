package nodes

import (
	"fmt"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestDoctorNamesTheSumOfMemoryLimits(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t)
	nodes, err := a.Client().Nodes(t.Context())
	if err != nil || len(nodes) != 1 {
		t.Fatalf("got %+v and %v, want one node", nodes, err)
	}

	limit := (nodes[0].Memory >> 20) * 2 / 3
	for _, name := range []string{"a", "b"} {
		a.Framedb(fmt.Sprintf("cluster create %s --node-tag node-1 --replicas 1 --max-memory %dMiB", name, limit), 0)
	}

	testkit.Eventually(t, func() error {
		out, _ := runDoctor(t, "http://"+a.Addr()) // its other checks depend on the machine
		return agenttest.ContainsAll(out, fmt.Sprintf("2 clusters adds up to %d MiB", 2*limit))
	})
}
