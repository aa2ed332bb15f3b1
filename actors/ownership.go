package actors

import (
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Ownership holds the timing of leases and takeovers. DESIGN.md explains why the values
// are safe.
type Ownership struct {
	// Lease is how long an owner may act after the leader's last confirmation. A shorter lease
	// allows earlier takeovers; a longer one keeps owners working through a longer election.
	// Default 5 s.
	Lease time.Duration
	// Step is how long a running step may take to finish after the lease expires and its
	// context is canceled. Default 10 s; the drivers need less.
	Step time.Duration
	// Grace is how long an owner may be dead or lack the item's tag before it is replaced. It
	// should exceed the restart time of an agent, since a takeover loses node-bound data. It
	// must be at least Lease plus Step. Default 30 s.
	Grace time.Duration
}

// DefaultOwnership returns the ownership settings that agents use.
func DefaultOwnership() Ownership {
	return Ownership{Lease: 5 * time.Second, Step: 10 * time.Second, Grace: 30 * time.Second}
}

// handover is how long a new owner waits for the former one to have stopped.
func (o *Ownership) handover() time.Duration { return o.Lease + o.Step }

func (o *Ownership) validate() error {
	if o.Lease <= 0 || o.Step <= 0 || o.Grace < o.handover() {
		return wire.InField("owner_grace", wire.Errorf(wire.CodeInvalidArgument,
			"%v is too short: give at least %v, the lease of an owner (%v) and its longest step (%v)", o.Grace, o.handover(), o.Lease, o.Step))
	}
	return nil
}
