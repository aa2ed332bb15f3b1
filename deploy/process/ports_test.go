package process

import (
	"slices"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/proctest"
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

func TestPortsAreReusedLastAndOldestFirst(t *testing.T) {
	p := newPorts()
	p.release(4002, 3999, 4000, 4005, 4003)
	p.own(4002)
	p.release(4002)
	if got, want := slices.Collect(p.candidatesLocked(4000, 4004)), []int{4001, 4004, 4000, 4003, 4002}; !slices.Equal(got, want) {
		t.Errorf("got the order %v, want %v", got, want)
	}

	for n := range maxFreedPorts - 2 {
		p.release(6379 + n)
	}
	if got, want := slices.Collect(p.candidatesLocked(4000, 4004)), []int{4000, 4001, 4004, 4003, 4002}; !slices.Equal(got, want) {
		t.Errorf("after many removals: got the order %v, want %v", got, want)
	}
}
