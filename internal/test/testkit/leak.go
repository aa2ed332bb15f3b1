package testkit

import (
	"fmt"
	"os"
	"runtime"
	"testing"
	"time"

	"go.uber.org/goleak"
)

// exitTimeout is how long goroutines may take to end after the tests. goleak waits less than
// half a second. That is too short on a busy machine, and for go-redis' reconnect loop to
// notice a closed pool. Only a failing run waits this long.
const exitTimeout = time.Minute

// RunAndCheckLeaks runs the tests and exits with their code, or with 1 if they pass but leak
// goroutines.
func RunAndCheckLeaks(m *testing.M) {
	code := m.Run()
	if code == 0 {
		if err := find(exitTimeout); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
	}
	os.Exit(code)
}

func find(exitTimeout time.Duration) error {
	for deadline := time.Now().Add(exitTimeout); ; {
		runtime.GC() // client-go stops its certificate reloader when the client is collected
		err := goleak.Find()
		if err == nil || time.Now().After(deadline) {
			return err
		}
	}
}
