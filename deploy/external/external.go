// Package external is the driver for persistent instances on an existing database server.
// It never starts, stops or deletes anything: the data of a removed instance stays on the
// server.
package external

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
)

// dialTimeout bounds one connection attempt.
const dialTimeout = 3 * time.Second

// Driver remembers each server's address from the last Apply, in memory only. It starts no
// goroutine.
type Driver struct {
	mu        sync.Mutex
	addresses map[wire.FrameDBID]string // guarded by mu
}

var _ deploy.StorageDriver = (*Driver)(nil)

// New returns a driver with no registered servers.
func New() *Driver { return &Driver{addresses: map[wire.FrameDBID]string{}} }

// StorageNodeBound is false: any node can connect.
func (d *Driver) StorageNodeBound() bool { return false }

// ObserveStorage implements deploy.StorageDriver. A server counts as running if it accepts
// a connection. A failed connection is reported in Storage.Reason, not as an error.
func (d *Driver) ObserveStorage(ctx context.Context, id wire.FrameDBID) (deploy.Storage, error) {
	if err := id.Validate(); err != nil {
		return deploy.Storage{}, err
	}
	address, known := d.address(id)
	if !known {
		return deploy.Storage{}, nil
	}
	host, text, err := net.SplitHostPort(address)
	if err != nil {
		return deploy.Storage{}, err
	}
	port, err := strconv.Atoi(text)
	if err != nil {
		return deploy.Storage{}, err
	}
	seen := deploy.Storage{Exists: true, Host: host, Port: port, Wanted: wire.StorageReplicas{TiDB: 1}}
	conn, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", address)
	if ctx.Err() != nil {
		return deploy.Storage{}, ctx.Err()
	}
	if err != nil {
		seen.Reason = fmt.Sprintf("the external server cannot be reached: %v", err)
		return seen, nil
	}
	conn.Close()
	seen.Running, seen.Ready = true, seen.Wanted
	return seen, nil
}

func (d *Driver) address(id wire.FrameDBID) (address string, known bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	address, known = d.addresses[id]
	return address, known
}

// ApplyStorage implements deploy.StorageDriver. It never changes the server's password.
func (d *Driver) ApplyStorage(_ context.Context, id wire.FrameDBID, spec wire.StorageSpec, _ deploy.StoragePassword) error {
	if err := id.Validate(); err != nil {
		return err
	}
	if err := spec.Validate(); err != nil {
		return err
	}
	if spec.External == nil {
		return wire.InField("external", wire.Errorf(wire.CodeInvalidArgument, "it is missing: name the server's address"))
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.addresses[id] = spec.External.Address
	return nil
}

// RemoveStorage implements deploy.StorageDriver: the server, its database and
// all data stay.
func (d *Driver) RemoveStorage(_ context.Context, id wire.FrameDBID) error {
	if err := id.Validate(); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.addresses, id)
	return nil
}
