package unreadable

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"
)

// Outage returns why no object of a place could be read lately, or "".
func (j *Judge) Outage(place Place) string {
	j.mu.Lock()
	defer j.mu.Unlock()

	if o := j.outages[place]; o != nil {
		return o.cause
	}
	return ""
}

// Faults returns a sentence about the objects of a place that fail alone, or "". It names the place as given.
func (j *Judge) Faults(place Place, name string) string {
	j.mu.Lock()
	defer j.mu.Unlock()

	faults := j.faults[place]
	if len(faults) == 0 {
		return ""
	}

	first := slices.MinFunc(faults, func(a, b *fault) int { return cmp.Compare(a.key, b.key) })
	if len(faults) == 1 {
		return fmt.Sprintf("object %q of %s cannot be read: %s", first.key, name, first.cause)
	}
	return fmt.Sprintf("at least %d objects of %s cannot be read, such as %q: %s", len(faults), name, first.key, first.cause)
}

// Recheck forgets what can be read again or is gone, and all of any place that is not given. It reads
// nothing where nothing has failed. It must not be called concurrently.
func (j *Judge) Recheck(ctx context.Context, places []Place) {
	j.mu.Lock()
	maps.DeleteFunc(j.outages, func(place Place, _ *outage) bool { return !slices.Contains(places, place) })
	maps.DeleteFunc(j.faults, func(place Place, _ []*fault) bool { return !slices.Contains(places, place) })
	outages, faults := maps.Clone(j.outages), maps.Clone(j.faults)
	j.mu.Unlock()

	for place, o := range outages {
		if succeeds(ctx, o.neighbors) {
			j.endOutage(place, o)
		}
	}

	for place, all := range faults {
		for _, f := range all {
			if f.takeTurn() && succeeds(ctx, f.recheck) {
				j.endFault(place, f)
			}
		}
	}
}

// takeTurn reports whether a recheck is due, and plans the next one.
func (f *fault) takeTurn() bool {
	if time.Now().Before(f.due) {
		return false
	}

	f.pause = min(max(2*f.pause, minRecheckPause), maxRecheckPause)
	f.due = time.Now().Add(f.pause)
	return true
}

func (j *Judge) endOutage(place Place, o *outage) {
	j.mu.Lock()
	defer j.mu.Unlock()

	if j.outages[place] == o {
		delete(j.outages, place)
	}
}

func (j *Judge) endFault(place Place, f *fault) {
	j.mu.Lock()
	defer j.mu.Unlock()

	j.faults[place] = slices.DeleteFunc(slices.Clone(j.faults[place]), func(other *fault) bool { return other == f })
}
