package testkit

// The functions of this file mark the tests that `make test` leaves to a later tier. A plain `go test` runs all of them.
//
// Call a mark first in a test or a subtest, before t.Parallel. internal/dev/tiers.py finds the marks in the source, and
// internal/dev/summarize.py counts the tests that they have left out.

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// Slow marks a test that takes over about two seconds on quiet cores. `make test-system` runs it.
func Slow(t testing.TB) {
	t.Helper()
	leaveTo(t, "system")
}

// Wide marks a test of the second ring, which the gate leaves out. `make test-wide` runs it.
func Wide(t testing.TB) {
	t.Helper()
	leaveTo(t, "wide")
}

// Gate keeps a whole test in the gate, although that leaves the other slow tests of its package to the second ring.
// It is for the tests of Raft, nodes, clusters, reference counts and upgrades. Only tiers.py reads it.
func Gate(testing.TB) {}

// leaveTo ends the test if FRAMEDB_TEST_WITHOUT, a list with commas, names its tier.
func leaveTo(t testing.TB, tier string) {
	t.Helper()
	if slices.Contains(strings.Split(os.Getenv("FRAMEDB_TEST_WITHOUT"), ","), tier) {
		t.Skipf("left to `make test-%s`", tier)
	}
}
