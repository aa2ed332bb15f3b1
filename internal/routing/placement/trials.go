package placement

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
)

const (
	// trialPause separates a node's trials of one camera.
	trialPause = 20 * time.Second
	// trialTimeout ends a trial that gets only damaged pictures.
	trialTimeout = time.Minute
	// parallelTrials bounds the ffmpegs of one node's trials.
	parallelTrials = 8
)

// Trials finds out whether this node could run the dark cameras of other nodes. A trial stores
// nothing, and ends with its first picture. It is safe for concurrent use.
type Trials struct {
	seesPicture func(context.Context, wire.SourceID) bool
	slots       chan struct{}
	work        sync.WaitGroup

	mu     sync.Mutex
	all    map[wire.SourceID]*trial // guarded by mu
	closed bool                     // guarded by mu
}

// trial is the latest attempt at one camera. Trials.mu guards it.
type trial struct {
	cancel context.CancelFunc
	wanted time.Time // when the leader last asked for it
	ended  time.Time // zero while it runs
	sees   bool      // the result of the last attempt that has ended
}

// NewTrials returns Trials that call seesPicture, which must end with its context.
func NewTrials(seesPicture func(context.Context, wire.SourceID) bool) *Trials {
	return &Trials{seesPicture: seesPicture, slots: make(chan struct{}, parallelTrials), all: map[wire.SourceID]*trial{}}
}

// follow tries the wanted cameras in the background, and soon forgets all others. It returns those that
// have given a picture.
func (t *Trials) follow(wanted []wire.SourceID, now time.Time) (sees []wire.SourceID) {
	if t == nil { // an agent without cameras
		return nil
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return nil
	}

	for source, current := range t.all {
		if now.Sub(current.wanted) > missedRounds {
			current.cancel()
			delete(t.all, source)
		}
	}

	for _, source := range slices.Compact(slices.Sorted(slices.Values(wanted))) {
		current := t.all[source]
		if current == nil {
			current = &trial{}
			t.startLocked(source, current)
		} else if !current.ended.IsZero() && now.Sub(current.ended) >= trialPause {
			t.startLocked(source, current)
		}

		t.all[source], current.wanted = current, now
		if current.sees {
			sees = append(sees, source)
		}
	}
	return sees
}

func (t *Trials) startLocked(source wire.SourceID, current *trial) {
	ctx, cancel := context.WithCancel(context.Background())
	current.cancel, current.ended = cancel, time.Time{}

	t.work.Go(func() {
		defer cancel()
		sees := t.try(ctx, source)

		t.mu.Lock()
		defer t.mu.Unlock()
		current.sees, current.ended = sees, time.Now()
	})
}

func (t *Trials) try(ctx context.Context, source wire.SourceID) bool {
	select {
	case t.slots <- struct{}{}:
		defer func() { <-t.slots }()
	case <-ctx.Done():
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, trialTimeout)
	defer cancel()
	return t.seesPicture(ctx, source)
}

// Close ends all trials, and waits for them.
func (t *Trials) Close() {
	t.mu.Lock()
	t.closed = true
	for _, current := range t.all {
		current.cancel()
	}
	t.mu.Unlock()

	t.work.Wait()
}
