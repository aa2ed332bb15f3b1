package jobexec

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/internal/test/testkit"
)

// The first process of a container inherits all orphans. A zombie would count as a member of its group.
func TestCopiesLeaveNoZombieInAContainer(t *testing.T) {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		t.Fatal(err)
	}
	defer unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 0, 0, 0, 0)

	for _, ending := range []string{"exit", "wait"} {
		directory := t.TempDir()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()

		ended := make(chan struct{})
		go func() {
			defer close(ended)
			runCopies(ctx, t, &Copies{Count: 1}, directory, `sleep 600 & echo $! > "$0/child"; `+ending)
		}()

		var child []byte
		testkit.Until(t, "the child's start", testkit.Holds(func() bool {
			child, _ = os.ReadFile(filepath.Join(directory, "child"))
			return len(child) > 0
		}))
		if ending == "wait" {
			cancel()
		}
		<-ended

		if stat, err := os.ReadFile("/proc/" + strings.TrimSpace(string(child)) + "/stat"); err == nil {
			t.Errorf("%s: got the process %.30s, want none", ending, stat)
		}
	}
}
