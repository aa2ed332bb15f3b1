package objecttest

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// Step is the start or end of a writer's operation.
type Step struct {
	Writer, N int
	Ended     bool
	Code      wire.Code // the error code; empty on success
	Why       string
}

// String formats the step as one line, which a child process prints.
func (s Step) String() string {
	if !s.Ended {
		return fmt.Sprintf("step begins %d %d", s.Writer, s.N)
	}
	return fmt.Sprintf("step ended %d %d %q %q", s.Writer, s.N, s.Code, s.Why)
}

// ParseStep is the inverse of String. ok is false for any other line.
func ParseStep(line string) (s Step, ok bool) {
	if n, _ := fmt.Sscanf(line, "step begins %d %d", &s.Writer, &s.N); n == 2 {
		return s, true
	}
	n, _ := fmt.Sscanf(line, "step ended %d %d %q %q", &s.Writer, &s.N, &s.Code, &s.Why)
	s.Ended = true
	return s, n == 4
}

// Ledger records the results of a Pair's writers, and derives the possible contents of
// their keys. It is safe for concurrent use.
type Ledger struct {
	t  testing.TB
	mu sync.Mutex
	// guarded by mu
	accounts []account // one per writer
	killed   map[Kind]int
	next     int
}

// account is the state of one key.
type account struct {
	possible []int // numbers of the steps whose content may be there
	begun    int   // the step that has begun and not ended; 0 for none
	acked    int
}

// NewLedger returns a ledger in which all keys are empty.
func NewLedger(t testing.TB) *Ledger {
	l := &Ledger{t: t, killed: map[Kind]int{}, next: 1}
	for range writers {
		l.accounts = append(l.accounts, account{possible: []int{0}})
	}
	return l
}

// Next returns an unused step number.
func (l *Ledger) Next() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.next
}

// Record records a step. A failed step changed nothing, except that after outcome_unknown
// either content is possible.
func (l *Ledger) Record(s Step) {
	l.mu.Lock()
	defer l.mu.Unlock()
	a := &l.accounts[s.Writer]
	if !s.Ended {
		a.possible = append(a.possible, s.N)
		a.begun = s.N
		l.next = max(l.next, s.N+1)
		return
	}
	a.begun = 0
	switch s.Code {
	case "":
		a.possible = []int{s.N}
		a.acked++
	case wire.CodeOutcomeUnknown:
	case wire.CodeUnavailable, wire.CodeTimeout, wire.CodeConflict:
		a.possible = slices.DeleteFunc(a.possible, func(n int) bool { return n == s.N })
	case wire.CodeNotFound:
		if kindOf(s.Writer, s.N) == Deletes {
			a.possible = []int{s.N} // the object is gone, no matter which call deleted it
			return
		}
		fallthrough
	default:
		l.t.Errorf("%s %d of %s: %s (%s)", kindOf(s.Writer, s.N), s.N, keyOf(s.Writer), s.Why, s.Code)
	}
}

// Killed records a kill during the unfinished steps that use one of the stores. If process
// is true, the writers died and their steps end.
func (l *Ledger) Killed(process bool, stores ...int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	kinds := map[Kind]bool{}
	for w := range l.accounts {
		a := &l.accounts[w]
		if a.begun != 0 && (slices.Contains(stores, writers[w].to) || slices.Contains(stores, writers[w].from)) {
			kinds[kindOf(w, a.begun)] = true
		}
		if process {
			a.begun = 0
		}
	}
	for k := range kinds {
		l.killed[k]++
	}
}

// MinKills returns the lowest number of kills for any kind of step.
func (l *Ledger) MinKills() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return min(l.killed[Puts], l.killed[Deletes], l.killed[Copies])
}

// Check sweeps where the backend allows it, then verifies that each key has one of its
// possible contents. settled means that no change is in flight, so the content found is
// final.
func (l *Ledger) Check(p Pair, settled bool) {
	l.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, store := range p.Stores {
		if _, err := store.Sweep(l.t.Context(), objects.SweepAges{}); err != nil && !errors.Is(err, wire.ErrForbidden) {
			l.t.Errorf("sweep FrameDB %d: %v", i, err)
		}
	}
	for w := range l.accounts {
		a := &l.accounts[w]
		got, _, err := p.Stores[writers[w].to].ReadAll(l.t.Context(), keyOf(w), 1<<30)
		if errors.Is(err, wire.ErrNotFound) {
			got, err = nil, nil
		}
		index := slices.IndexFunc(a.possible, func(n int) bool {
			want := contentOf(w, n)
			return err == nil && (got == nil) == (want == nil) && bytes.Equal(got, want)
		})
		if index < 0 {
			l.t.Errorf("%s has %d bytes, %v; what may be there are steps %v", keyOf(w), len(got), err, a.possible)
		} else if settled {
			a.possible = []int{a.possible[index]}
		}
	}
}

// End makes a final check, and verifies that no other objects and no orphaned parts
// remain.
func (l *Ledger) End(p Pair, raw ...RawAccess) {
	l.t.Helper()
	l.Check(p, true)
	for i, store := range p.Stores {
		l.checkSources(store)
		page, err := store.List(l.t.Context(), objects.ListOptions{})
		if err != nil || page.Next != "" {
			l.t.Errorf("list: %v, and more: %v", err, page.Next != "")
		}
		for _, o := range page.Objects {
			if s := string(o.Key); !strings.HasPrefix(s, "writer-") && !strings.HasPrefix(s, "source-") {
				l.t.Errorf("FrameDB %d lists %q", i, o.Key)
			}
		}
	}
	acked := 0
	for _, a := range l.accounts {
		acked += a.acked
	}
	l.t.Logf("%d steps were acknowledged; kills in the middle of %v", acked, l.killed)
	testkit.Until(l.t, "no hidden parts are left", func() error {
		left := 0
		for i, u := range raw {
			if _, err := p.Stores[i].Sweep(l.t.Context(), objects.SweepAges{}); err != nil {
				return err
			}
			left += u.Hidden(l.t)
		}
		if left > 0 {
			return fmt.Errorf("%d parts", left)
		}
		return nil
	})
}

func (l *Ledger) checkSources(store *objects.Store) {
	l.t.Helper()
	for i, size := range writerSizes {
		got, _, err := store.ReadAll(l.t.Context(), sourceOf(i), 1<<30)
		if err != nil || !bytes.Equal(got, testkit.Noise(string(sourceOf(i)), size)) {
			l.t.Errorf("%s, which nobody changed, has %d bytes, %v", sourceOf(i), len(got), err)
		}
	}
}
