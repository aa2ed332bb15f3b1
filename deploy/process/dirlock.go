package process

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// dirLock is the lock of one cluster or persistent instance. Waiting for it can be canceled.
type dirLock struct {
	dir   string        // of the cluster or instance
	token chan struct{} // holds one token while unlocked
	users int           // guarded by Driver.mu: the holder and the waiters
	// reasons holds the latest Process.Reason for each configuration file. It is guarded by
	// the turn itself.
	reasons map[string]string
	// silentProbes counts the consecutive probes that the forwarder has not answered.
	silentProbes int
	// backups holds what was read from the files of stopped members, by configuration file.
	backups map[string]scannedBackup
}

// take validates the name and locks the cluster.
func (d *Driver) take(ctx context.Context, name wire.ClusterName) (*dirLock, error) {
	if err := name.Validate(); err != nil {
		return nil, err
	}
	return d.takeDir(ctx, d.clusterDir(name))
}

// takeDir is like acquire, but fails once the driver is closed.
func (d *Driver) takeDir(ctx context.Context, dir string) (*dirLock, error) {
	t, err := d.acquire(ctx, dir)
	if err != nil {
		return nil, err
	}
	d.mu.Lock()
	closed := d.closed
	d.mu.Unlock()
	if closed {
		d.release(t)
		return nil, wire.Errorf(wire.CodeUnavailable, "the process driver is closed")
	}
	return t, nil
}

// acquire waits for the turn of the cluster or instance in dir.
func (d *Driver) acquire(ctx context.Context, dir string) (*dirLock, error) {
	d.mu.Lock()
	t := d.locks[dir]
	if t == nil {
		t = &dirLock{dir: dir, token: make(chan struct{}, 1), reasons: map[string]string{}, backups: map[string]scannedBackup{}}
		t.token <- struct{}{}
		d.locks[dir] = t
	}
	t.users++
	d.mu.Unlock()
	select {
	case <-t.token:
		return t, nil
	case <-ctx.Done():
		d.removeWaiter(t)
		return nil, fmt.Errorf("wait for another operation on %s: %w", filepath.Base(dir), ctx.Err())
	}
}

// awaitCalls waits for the calls in progress. It searches for no processes, because any stalled
// program on the machine can delay a read of /proc.
func (d *Driver) awaitCalls(ctx context.Context) error {
	d.mu.Lock()
	dirs := slices.Collect(maps.Keys(d.locks))
	d.mu.Unlock()
	for _, dir := range dirs {
		t, err := d.acquire(ctx, dir)
		if err != nil {
			return err
		}
		d.release(t)
	}
	return nil
}

// release releases the turn.
func (d *Driver) release(t *dirLock) {
	forget := len(t.reasons) == 0 && t.silentProbes == 0 && len(t.backups) == 0
	t.token <- struct{}{}
	d.mu.Lock()
	defer d.mu.Unlock()
	if t.users--; t.users == 0 && forget {
		delete(d.locks, t.dir)
	}
}

// removeWaiter removes a waiter.
func (d *Driver) removeWaiter(t *dirLock) {
	d.mu.Lock()
	defer d.mu.Unlock()
	t.users--
}
