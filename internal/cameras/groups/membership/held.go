package membership

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/internal/cameras/groups/framedata"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// staleAfter is how long a frame that came too late for one answer waits for the next. The
// membership's next renewal then gives it back, before a move would stop waiting for it.
const staleAfter = 2 * time.Second

// Unused returns frames that are not at fault.
var Unused = groupstore.Return{Unused: true}

// Held is a frame that Redis has delivered to the consumer.
type Held struct {
	groupstore.Delivery
	Since  time.Time // when the program got it, or else the agent
	Unsent bool      // the program does not have it yet
	Shown  string    // the pixels to which a stage's boxes refer, if the size's name does not give them
}

// Times returns how long the program has had the frame, and how old it is.
func (h *Held) Times(now time.Time) (took, age time.Duration) {
	return now.Sub(h.Since), max(0, now.Sub(h.Time))
}

// Fetched is a frame with its data, on its way to the program. It waits for a later answer if
// its cluster was slow, or if it has failed before and must come alone.
type Fetched struct {
	framedata.Frame
	Release func() // frees its data

	arrival uint64 // orders the frames of all clusters
}

// hold records that the consumer holds frames, and returns those to read. Every frame passes here on its
// way to a program. One of a source that the consumer does not name goes back: Redis may not have assigned
// that source again since the consumer's ID came back with other sources.
func (s *machine) hold(list []groupstore.Delivery, now time.Time) []groupstore.Delivery {
	got := make([]groupstore.Delivery, 0, len(list))
	for _, d := range list {
		switch {
		case s.fetch.abandoned:
			s.returns[d.Mark] = Unused
		case !s.set.cfg.Host.Names(d.Frame.Source()):
			s.returns[d.Mark] = Unused
			s.exhausted = s.fetch.Last
			s.redescribe()
		default:
			id := groupstore.ID(&d)
			got = append(got, d)
			s.forget(id) // a new master may deliver a frame that waits in s.fetched
			s.held[id] = Held{Delivery: d, Since: now, Unsent: true}
		}
	}

	return got
}

// claim takes over the frames that the consumer got from another agent and still works on.
func (s *machine) claim(list []groupstore.Delivery, now time.Time) {
	for _, d := range list {
		if id := groupstore.ID(&d); s.set.claims.has(id) && s.set.cfg.Host.Names(d.Frame.Source()) {
			s.held[id] = Held{Delivery: d, Since: now}
		}
	}
}

// addFetched queues frames that were read together. Their data is freed with the last of them.
func (s *machine) addFetched(read *framedata.Batch) {
	var users atomic.Int64
	users.Store(int64(len(read.Frames)) + 1)
	release := func() {
		if users.Add(-1) == 0 {
			read.Release()
		}
	}
	defer release()

	arrival := s.set.arrivals.Add(1)
	for _, f := range read.Frames {
		s.fetched = append(s.fetched, Fetched{Frame: f, Release: release, arrival: arrival})
	}
	s.pruneFetched()
}

// pruneFetched frees the frames that the consumer has given up before the program got them.
func (s *machine) pruneFetched() {
	s.fetched = slices.DeleteFunc(s.fetched, func(f Fetched) bool {
		if s.held[f.ID].Unsent {
			return false
		}
		if f.Loan != nil {
			f.Loan.End()
		}
		f.Release()

		return true
	})
}

// send passes the first fetched frame to the program.
func (s *machine) send(now time.Time) Fetched {
	f := s.fetched[0]
	s.fetched[0] = Fetched{}
	s.fetched = s.fetched[1:]

	h := s.held[f.ID]
	h.Unsent, h.Since = false, now
	s.held[f.ID] = h
	s.starved = false

	return f
}

// forget ends the consumer's hold on a frame, without telling Redis.
func (s *machine) forget(id string) (Held, bool) {
	h, isHeld := s.held[id]
	delete(s.held, id)
	s.set.claims.drop(id)
	if h.Unsent {
		s.pruneFetched()
	}

	return h, isHeld
}

// ack forgets a frame, and notes its acknowledgement.
func (s *machine) ack(id string, now time.Time) (Held, bool) {
	h, isHeld := s.forget(id)
	if isHeld {
		s.acks = append(s.acks, h.Mark)
		s.addTimes(&h, now)
	}

	return h, isHeld
}

// nack forgets a frame, and notes that it goes back to the group.
func (s *machine) nack(id string, ret groupstore.Return) bool {
	h, isHeld := s.forget(id)
	if isHeld {
		s.returns[h.Mark] = ret
		s.releaseLate() // they would overtake this frame
	}

	return isHeld
}

func (s *machine) addTimes(h *Held, now time.Time) {
	took, age := h.Times(now)
	s.times.Add(&h.Delivery, took, age)
}

// giveBack returns a frame as unused, unless the program has it. pruneFetched must follow.
func (s *machine) giveBack(id string) {
	if h := s.held[id]; h.Unsent {
		delete(s.held, id)
		s.returns[h.Mark] = Unused
	}
}

// releaseUnsent returns all frames that were taken for the program but not sent.
func (s *machine) releaseUnsent() {
	s.abandonFetch()
	for id := range s.held {
		s.giveBack(id)
	}
	s.pruneFetched()
}

// releaseLate returns the frames that came too late for an answer.
func (s *machine) releaseLate() {
	if s.fetch == nil && len(s.fetched) == 0 {
		return
	}

	s.abandonFetch()
	for id, h := range s.held {
		if h.Failures == 0 {
			s.giveBack(id)
		}
	}
	s.pruneFetched()
}

// releaseStale returns those frames if the program has not asked for them in time. The next
// request then waits for this cluster, so that a slow program gets its frames too.
func (s *machine) releaseStale(now time.Time) {
	isStale := func(f Fetched) bool {
		h := s.held[f.ID]
		return h.Failures == 0 && now.Sub(h.Since) > staleAfter
	}
	if slices.ContainsFunc(s.fetched, isStale) {
		s.releaseLate()
		s.starved = true
	}
}
