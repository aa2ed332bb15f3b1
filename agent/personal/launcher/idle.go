package launcher

import (
	"context"
	"crypto/rand"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/internal/lib/atomicfile"
	"github.com/framedb/framedb/internal/lib/personal"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// idleLimit is how long the agent stays without any use.
	idleLimit = 15 * time.Minute
	// idleCheck is the interval at which the agent looks for its use, and for a newer copy.
	idleCheck = 500 * time.Millisecond
)

// Claim makes this process the personal agent of home, and writes a new token for the page. A browser's
// tab sends the former one to whoever has got the former port.
//
// Errors: ErrConflict (another agent runs), and those of the directory.
func Claim(home personal.Home) error {
	if err := prepare(home); err != nil {
		return err
	}
	if err := lockAsRunning(home); err != nil {
		return err
	}
	return explainWrite(atomicfile.Write(home.TokensFile(), []byte("page admin "+rand.Text()+"\n"), 0o600))
}

// IsOutdated reports whether the home's copy is no longer the program of this process.
func IsOutdated(home personal.Home) bool { return !isInstalled(home) }

// Idleness decides when the agent exits. It is safe for concurrent use.
type Idleness struct {
	// HasWork reports whether the agent has something to do without a client, such as a camera.
	HasWork func() bool
	// IsOutdated reports whether a newer program waits to replace the agent.
	IsOutdated func() bool

	open atomic.Int64
	// wasUsed notices the connections that begin and end between two checks.
	wasUsed atomic.Bool
}

// Connected counts a client's connection until closed is called, once.
func (i *Idleness) Connected() (closed func()) {
	i.open.Add(1)

	return func() {
		i.wasUsed.Store(true)
		i.open.Add(-1)
	}
}

// Wait returns why the agent should exit, or "" when ctx ends.
func (i *Idleness) Wait(ctx context.Context) (reason string) {
	lastUse := time.Now()

	for retry.Sleep(ctx, idleCheck) {
		isBusy := i.open.Load() > 0 || i.HasWork()
		if i.wasUsed.Swap(false) || isBusy {
			lastUse = time.Now()
		}

		switch {
		case isBusy:
		case i.IsOutdated():
			return "its program was replaced or removed"
		case time.Since(lastUse) >= idleLimit:
			return "it has had no client, camera or recording for " + idleLimit.String()
		}
	}
	return ""
}
