package schedule

import "github.com/framedb/framedb/client/wire"

// Parts counts the rows or frames of some objects. No decision depends on it.
type Parts struct {
	Done   int64 `json:"done,omitempty"`
	Failed int64 `json:"failed,omitempty"`
	Left   int64 `json:"left,omitempty"`
	// Estimates counts the objects whose Left is an estimate.
	Estimates int64 `json:"estimates,omitempty"`
	// Bytes is the size of the objects.
	Bytes int64 `json:"bytes,omitempty"`
}

// Plus returns the sum.
func (p Parts) Plus(q Parts) Parts {
	return Parts{p.Done + q.Done, p.Failed + q.Failed, p.Left + q.Left, p.Estimates + q.Estimates, p.Bytes + q.Bytes}
}

// Minus returns the difference.
func (p Parts) Minus(q Parts) Parts {
	return p.Plus(Parts{-q.Done, -q.Failed, -q.Left, -q.Estimates, -q.Bytes})
}

// Count reports how far a worker has come with a task.
func (s *Scheduler) Count(id WorkerID, ref Ref, parts Parts) {
	if w := s.byID[id]; w != nil && w.tasks[ref] != nil {
		w.tasks[ref].Parts = parts
	}
}

// OpenParts returns the sum for a bucket's tasks that are not in its Tally yet.
func (s *Scheduler) OpenParts(id wire.FrameDBID) (sum Parts) {
	for _, t := range s.buckets[id].tasks {
		sum = sum.Plus(t.Parts)
	}
	return sum
}
