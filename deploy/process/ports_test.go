package process

import (
	"testing"

	"github.com/framedb/framedb/internal/testkit/proctest"
)

// It is not parallel: a process that another test forks holds a released claim until it executes its program.
func TestPortsOfTwoAgentsDifferBeforeAServerListens(t *testing.T) {
	host := proctest.Loopback()
	take := func(p *ports) int {
		t.Helper()
		t.Cleanup(p.dropAllClaims)
		port, err := p.take(t.Context(), host, DefaultBaseStoragePort, maxPort)
		if err != nil {
			t.Fatal(err)
		}
		return port
	}

	first, second := newPorts(), newPorts()
	port := take(&first)
	if got := take(&second); got == port {
		t.Fatalf("got port %d twice, want two ports", port)
	}

	first.release(port)
	if got := take(&second); got != port {
		t.Errorf("got port %d, want the released port %d", got, port)
	}
}
