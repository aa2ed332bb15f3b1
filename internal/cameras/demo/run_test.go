package demo

import (
	"context"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// fakeStore has frames that a run left.
type fakeStore struct {
	mu   sync.Mutex
	left []wire.FrameInfo // guarded by mu
}

func (s *fakeStore) List(context.Context, wire.SourceID, string, int) ([]wire.FrameInfo, string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append(s.left, s.left...), "", nil // as a cursor may
}

func (s *fakeStore) Decrement(_ context.Context, _ wire.RequestID, batch []wire.Decrement) ([]wire.Decremented, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range batch {
		for i, f := range s.left {
			if k, _ := wire.ParseFrame(f.Frame); k.Count() == d.Key && len(d.Sizes) == len(f.Sizes) {
				s.left = append(s.left[:i], s.left[i+1:]...)
				break
			}
		}
	}
	return nil, nil
}

// runWithFault does a run of 20 frames with actors that have a fault.
func runWithFault(t *testing.T, fault string, s *fakeStore) (Report, error) {
	t.Helper()
	o := Defaults()
	o.Frames, o.Program = 20, []string{os.Args[0], Actor, fault}
	r := newRun(o, "node-1", 7)
	if fault == "lost" {
		r.eventTimeout = time.Second
	}
	return r.do(t.Context(), s)
}

func TestRunSucceeds(t *testing.T) {
	t.Parallel()
	sizes := map[string]int64{"8x8": 1}
	s := &fakeStore{left: []wire.FrameInfo{
		{Frame: "demo-cam?0?7__19", Count: 1, Sizes: sizes}, // the newest, which the source keeps
		{Frame: "demo-cam?0?6__5", Count: 2, Sizes: sizes},  // of another run
	}}
	r, err := runWithFault(t, "none", s)
	if err != nil || r.Err() != nil || len(s.left) != 2 {
		t.Fatalf("%v, %v, left %v", err, r.Err(), s.left)
	}
	if r.Frames != 20 || r.FramesPerSec <= 0 || r.BytesChecked == 0 || r.RedisFaults != 0 {
		t.Errorf("%+v", r)
	}
	for _, g := range r.Groups {
		if g.Received != 20 {
			t.Errorf("group %+v", g)
		}
	}
}

func TestRunDetectsFaults(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for fault, want := range map[string]Group{
		"lost":    {Name: groups[1], Received: 19, Lost: 1},
		"changed": {Name: groups[1], Received: 20, Changed: 1},
		"swapped": {Name: groups[1], Received: 20, Changed: 1},
	} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			r, err := runWithFault(t, fault, &fakeStore{})
			if err != nil || r.Err() == nil || r.Groups[1] != want {
				t.Errorf("%v, %v: %+v", err, r.Err(), r)
			}
		})
	}
}

func TestRunEndsWhenProgramFails(t *testing.T) {
	t.Parallel()
	for fault, want := range map[string]string{
		"crash":  "consumer 2 of group demo-recorder: exit status 3: it hurts",
		"babble": `unexpected output "hello"`,
		"full":   "writer: exit status 1: memory is full",
	} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			s := &fakeStore{left: []wire.FrameInfo{{Frame: "demo-cam?0?7__2", Count: 3, Sizes: map[string]int64{"8x8": 1}}}}
			if _, err := runWithFault(t, fault, s); err == nil || !strings.Contains(err.Error(), want) || len(s.left) != 0 {
				t.Errorf("got %v, left %v, want %s", err, s.left, want)
			}
		})
	}
}

func TestLeftoversAreCountedAndRemoved(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s := &fakeStore{left: []wire.FrameInfo{{Frame: "demo-cam?0?7__19", Count: 2, Sizes: map[string]int64{"8x8": 1, "4x4": 1}}}}
	r, err := runWithFault(t, "none", s)
	if err != nil || r.LeftOver != 3 || r.Err() == nil || len(s.left) != 0 {
		t.Errorf("%v, %+v, left %v", err, r, s.left)
	}
}
