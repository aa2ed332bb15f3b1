package objects

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/framedb/framedb/client/objects"
)

// state is what a key holds. The zero value is no object.
type state struct {
	exists bool
	size   int64
	sum    objects.Sum
}

func (s state) String() string {
	if !s.exists {
		return "no object"
	}
	return fmt.Sprintf("%d bytes (%.8s)", s.size, s.sum)
}

func stateOf(data []byte) state { return state{true, int64(len(data)), objects.SumOf(data)} }

func listedState(info objects.Info) state { return state{true, info.Size, info.Sum} }

// history has the states that each key has had. Each key has one writer. It is safe for concurrent use.
type history struct {
	mu           sync.Mutex
	states       map[objects.Key][]state // the last one may be in progress; guarded by mu
	acknowledged map[objects.Key]int     // an index into states; guarded by mu
}

func newHistory(keys []objects.Key) *history {
	h := &history{states: map[objects.Key][]state{}, acknowledged: map[objects.Key]int{}}
	for _, key := range keys {
		h.states[key] = []state{{}}
	}
	return h
}

// change records that apply gives a key its next state.
func (h *history) change(key objects.Key, next state, apply func() error) error {
	h.mu.Lock()
	h.states[key] = append(h.states[key], next)
	h.mu.Unlock()

	if err := apply(); err != nil {
		return err
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	h.acknowledged[key]++
	return nil
}

func (h *history) exists(key objects.Key) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.states[key][h.acknowledged[key]].exists
}

// window has the states that each key may have had during one call.
type window map[objects.Key][]state

// during returns the window of a call.
func (h *history) during(call func() error) (window, error) {
	first := map[objects.Key]int{}
	h.mu.Lock()
	for key := range h.states {
		first[key] = h.acknowledged[key]
	}
	h.mu.Unlock()

	err := call()

	h.mu.Lock()
	defer h.mu.Unlock()
	w := window{}
	for key, states := range h.states {
		w[key] = slices.Clone(states[first[key]:])
	}
	return w, err
}

// answer is what a call has said about all keys. It lacks those that have no object.
type answer map[objects.Key]state

// allows checks that each key has had the state that the answer gives it.
func (w window) allows(got answer, isSame func(a, b state) bool) error {
	var wrong []error
	for key, states := range w {
		if !slices.ContainsFunc(states, func(s state) bool { return isSame(s, got[key]) }) {
			wrong = append(wrong, fmt.Errorf("%s: got %+v, want one of %+v", key, got[key], states))
		}
	}
	for key := range got {
		if w[key] == nil {
			wrong = append(wrong, fmt.Errorf("got %s, which nobody has put", key))
		}
	}
	return errors.Join(wrong...)
}

// allowsTotal checks a sum over all keys.
func (w window) allowsTotal(what string, got int64, measure func(state) int64) error {
	var least, most int64
	for _, states := range w {
		values := make([]int64, len(states))
		for i, s := range states {
			values[i] = measure(s)
		}

		least += slices.Min(values)
		most += slices.Max(values)
	}

	if got < least || got > most {
		return fmt.Errorf("got %d %s, want %d to %d", got, what, least, most)
	}
	return nil
}

func sizeOf(s state) int64 { return s.size }

func countOf(s state) int64 {
	if s.exists {
		return 1
	}
	return 0
}
