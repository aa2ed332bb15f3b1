// Package unreadable tells an object that cannot be read from an outage of its storage. The error cannot
// tell them apart: a server answers 503 both for rotten bytes and when it is overloaded, and a mount gives
// EIO both for a bad sector and for a lost server. The object's neighbors can.
package unreadable

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// rounds is how often in a row an object must fail while a neighbor can be read.
	rounds = 4
	// firstPause is between the first two rounds. It doubles.
	firstPause = 50 * time.Millisecond
	// patience ends the rounds early for an object that hangs.
	patience = 10 * time.Second

	// MaxNeighbors is how many neighbors must fail before a probe reports an outage.
	MaxNeighbors = 4
	// probeTimeout limits a probe or a recheck. What takes longer counts as failed.
	probeTimeout = 5 * time.Second
	// outageLife is how long an outage is assumed without another probe.
	outageLife = 5 * time.Second

	// maxObjects is how many objects of a place are remembered.
	maxObjects = 10
	// The pauses between the rechecks of an object grow within these bounds, which spare a failing disk.
	minRecheckPause, maxRecheckPause = 5 * time.Second, time.Minute
)

// Place names what fails as a whole, such as a link or the bodies of a bucket.
type Place string

// Probe reads something. It returns an ErrUnavailable, or its context's error, if the storage fails.
type Probe func(context.Context) error

// Read is a read that has failed.
type Read struct {
	Place Place
	Key   objects.Key
	// Again repeats the read for its caller.
	Again Probe
	// Neighbors returns a probe that succeeds if another object of the place can be read, past all caches.
	// If there is no other, the place must answer. The probe outlives the read.
	Neighbors func(context.Context) (Probe, error)
	// Recheck reads the same bytes again. It outlives the read.
	Recheck Probe
}

// Error wraps the ErrCorrupt of an object that fails alone. Its bytes may be intact.
type Error struct{ error }

func (e Error) Unwrap() error { return e.error }

// Judge finds out whose fault a failed read is, and remembers that for the status. Nothing is stored, and
// no later read is refused, so a repair needs no command. The zero value is ready, and safe for concurrent use.
type Judge struct {
	mu      sync.Mutex
	outages map[Place]*outage  // guarded by mu
	faults  map[Place][]*fault // guarded by mu; the oldest is first
}

// outage is a place whose neighbors have failed too. It is replaced, and never changed.
type outage struct {
	cause     string
	at        time.Time
	neighbors Probe
}

// fault is an object that fails alone.
type fault struct {
	key     objects.Key
	cause   string
	recheck Probe

	// Only Recheck uses these.
	due   time.Time
	pause time.Duration
}

// Explain gets the error of a read. It returns nil if the read has succeeded when it was repeated, and
// an Error if the object fails alone. In an outage, and for any error but ErrUnavailable, it returns
// the read's own error.
func (j *Judge) Explain(ctx context.Context, r Read, err error) error {
	if !isSuspect(ctx, err) || j.hasFreshOutage(r.Place) {
		return err
	}

	neighbors, listErr := r.Neighbors(ctx)
	if listErr != nil {
		return err
	}

	began := time.Now()
	for round := 1; isSuspect(ctx, err); round++ {
		if !succeeds(ctx, neighbors) {
			if ctx.Err() == nil {
				j.noteOutage(r.Place, &outage{cause: wire.AsError(err).Message, at: time.Now(), neighbors: neighbors})
			}
			return err
		}

		if round == rounds || (round > 1 && time.Since(began) >= patience) || j.isKnown(r) {
			cause := wire.AsError(err).Message
			j.noteFault(r.Place, &fault{key: r.Key, cause: cause, recheck: r.Recheck})
			return Error{wire.Errorf(wire.CodeCorrupt, "object %q cannot be read, although its storage works: %s", r.Key, cause)}
		}

		if retry.Sleep(ctx, firstPause<<(round-1)) {
			err = r.Again(ctx)
		}
	}
	return err
}

func isSuspect(ctx context.Context, err error) bool {
	return errors.Is(err, wire.ErrUnavailable) && ctx.Err() == nil
}

// succeeds is also true for an answer such as ErrNotFound, which is no failure of the storage.
func succeeds(ctx context.Context, probe Probe) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	return !errors.Is(probe(ctx), wire.ErrUnavailable) && ctx.Err() == nil
}

func (j *Judge) hasFreshOutage(place Place) bool {
	j.mu.Lock()
	defer j.mu.Unlock()

	o := j.outages[place]
	return o != nil && time.Since(o.at) < outageLife
}

func (j *Judge) isKnown(r Read) bool {
	j.mu.Lock()
	defer j.mu.Unlock()

	return slices.ContainsFunc(j.faults[r.Place], func(f *fault) bool { return f.key == r.Key })
}

func (j *Judge) noteOutage(place Place, o *outage) {
	j.mu.Lock()
	defer j.mu.Unlock()

	if j.outages == nil {
		j.outages = map[Place]*outage{}
	}
	j.outages[place] = o
}

// noteFault also ends an outage, because a neighbor has just been read.
func (j *Judge) noteFault(place Place, f *fault) {
	j.mu.Lock()
	defer j.mu.Unlock()

	if j.faults == nil {
		j.faults = map[Place][]*fault{}
	}

	others := slices.DeleteFunc(slices.Clone(j.faults[place]), func(other *fault) bool { return other.key == f.key })
	j.faults[place] = append(others[max(len(others)+1-maxObjects, 0):], f)
	delete(j.outages, place)
}
