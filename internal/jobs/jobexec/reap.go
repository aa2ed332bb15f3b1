package jobexec

import (
	"context"
	"syscall"
	"time"

	"github.com/framedb/framedb/internal/lib/retry"
)

// reap collects the dead children of this process in a group, and reports whether others live. The first process
// of a container inherits all orphans. The group's leader must have been waited for.
func reap(group int) (hasLiving bool) {
	for {
		pid, err := syscall.Wait4(-group, nil, syscall.WNOHANG, nil)
		if err != nil || pid == 0 {
			return err == nil
		}
	}
}

// reapKilled follows SIGKILL. Its wait is bounded, because a process may hang in a driver.
func reapKilled(group int) {
	ctx, cancel := context.WithTimeout(context.Background(), stopGrace)
	defer cancel()

	for reap(group) && retry.Sleep(ctx, 10*time.Millisecond) {
	}
}
