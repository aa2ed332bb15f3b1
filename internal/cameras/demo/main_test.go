package demo

import (
	"os"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
)

// TestMain makes the test binary a program of a run, when the first argument says so.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == Actor {
		os.Exit(Act(os.Args[2:]))
	}
	testkit.RunAndCheckLeaks(m)
}
