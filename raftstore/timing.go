package raftstore

import (
	"time"

	"github.com/framedb/framedb/client/wire"
)

// DefaultMaxVoters tolerates two simultaneous failures.
const DefaultMaxVoters = 5

// Membership holds the timing of changes to Raft's servers and voters.
type Membership struct {
	// Interval is how often a node checks membership, in addition to gossip events. A lower
	// value founds, joins and replaces sooner; a higher one makes fewer calls.
	Interval time.Duration
	// FounderLost is how long a founder may be silent before the members abandon its founding.
	// A lower value retries sooner; a higher one tolerates a paused founder. Any value is
	// safe.
	FounderLost time.Duration
	// Stable is how long an agent must be alive before it becomes a voter. A lower value
	// replaces a dead voter sooner; a higher one keeps flapping agents out of the quorum.
	Stable time.Duration
	// StableFew replaces Stable while there are fewer than three voters, so that a growing
	// cluster soon tolerates a failure.
	StableFew time.Duration
	// DeadAfter is how long a voter must be dead before it is replaced. A lower value restores
	// fault tolerance sooner; a higher one lets a restarting node keep its vote.
	DeadAfter time.Duration
	// ForgetAfter is how long a non-voter must be dead before it is removed from the
	// configuration. It rejoins if it returns. A lower value keeps the configuration small; a
	// higher one avoids changes when a rack is off for a weekend.
	ForgetAfter time.Duration
	// HandOver limits how long Close waits for a leadership transfer. A lower value closes
	// faster; a higher one avoids the election timeout even with a slow follower.
	HandOver time.Duration
}

// DefaultMembership suits agents on nodes of one site.
func DefaultMembership() Membership {
	return Membership{
		Interval:    time.Second,
		FounderLost: 10 * time.Second,
		Stable:      10 * time.Second,
		StableFew:   time.Second,
		DeadAfter:   30 * time.Second,
		ForgetAfter: 72 * time.Hour,
		HandOver:    time.Second,
	}
}

func (m Membership) validate() error {
	for name, d := range map[string]time.Duration{
		"interval": m.Interval, "founder_lost": m.FounderLost, "stable": m.Stable, "stable_few": m.StableFew,
		"dead_after": m.DeadAfter, "forget_after": m.ForgetAfter, "hand_over": m.HandOver,
	} {
		if d <= 0 {
			return wire.InField("membership."+name, wire.Errorf(wire.CodeInvalidArgument, "%v is invalid: give a positive duration, or omit all membership settings to use the defaults", d))
		}
	}
	return nil
}
