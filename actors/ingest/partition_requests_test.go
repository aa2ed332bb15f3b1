package ingest

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// scriptedDestination answers its first requests with the given results, and accepts all later ones.
type scriptedDestination struct {
	mu       sync.Mutex
	results  []error
	accepted []string
}

func (d *scriptedDestination) Store(_ context.Context, batch frames.Lane, _ frames.PutOptions) ([]frames.Stored, error) {
	return d.answer("Store", batch)
}

func (d *scriptedDestination) StoreAbsent(_ context.Context, batch frames.Lane) ([]frames.Stored, error) {
	return d.answer("StoreAbsent", batch)
}

func (d *scriptedDestination) answer(method string, batch frames.Lane) (stored []frames.Stored, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.results) > 0 {
		err, d.results = d.results[0], d.results[1:]
	}
	if err != nil {
		return nil, err
	}

	for _, f := range batch.Frames {
		d.accepted = append(d.accepted, fmt.Sprint(method, " ", f.Frame))
		stored = append(stored, frames.Stored{Frame: f.Frame})
	}
	return stored, nil
}

func (d *scriptedDestination) wantAccepted(t *testing.T, method string, numbers ...int) {
	t.Helper()
	var want []string
	for _, n := range numbers {
		want = append(want, fmt.Sprint(method, " ", frame(source, n).Key))
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if !slices.Equal(d.accepted, want) {
		t.Errorf("got %q, want %q", d.accepted, want)
	}
}

func TestDrainResumesAtTheRequestThatFailed(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	to := &scriptedDestination{results: []error{nil, wire.Errorf(wire.CodeOverloaded, "full")}}
	target := Target{Name: OfTag("rack-1"), MaxMemory: 10_000, Destination: to}

	fx.spoolFor(target, frameOfLength(1, 2000), frameOfLength(2, 2000), frameOfLength(3, 2000))
	fx.routes.set(source, Settings{}, target)
	fx.idle()

	to.wantAccepted(t, "Store", 1, 2, 3)
}

func TestDrainMayOverwriteInItsOwnTarget(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	to := &scriptedDestination{}
	target := Target{Name: OfFrameDB("archive"), Storage: true, Destination: to}

	fx.spoolFor(target, frame(source, 1))
	fx.routes.set(source, Settings{}, target)
	fx.idle()

	to.wantAccepted(t, "Store", 1)
}

func TestDrainKeepsAFrameThatTheNewTargetRefuses(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	to := &scriptedDestination{results: []error{wire.Errorf(wire.CodeTooLarge, "it exceeds max_allowed_packet")}}

	fx.spoolFor(Target{Name: OfFrameDB("old"), Storage: true}, frame(source, 1))
	fx.routes.set(source, Settings{}, Target{Name: OfFrameDB("new"), Storage: true, Destination: to})
	fx.idle()

	fx.wantDeadLetter(frame(source, 1))
}

func TestDrainKeepsAFrameUntilItsDeadLetterIsSaved(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	dir, _ := fx.service.DeadLetters()
	if err := os.WriteFile(dir, nil, 0o600); err != nil {
		t.Fatal(err)
	}

	target := Target{Name: OfTag("rack-1"), Destination: &gatedDestination{refuse: wire.Errorf(wire.CodeOverloaded, "full")}}
	fx.spoolFor(target, frameOfLength(1, 2000))
	target.MaxMemory = 1000
	fx.routes.set(source, Settings{}, target)
	fx.eventually("the status names the directory", func() error {
		if got := fmt.Sprint(fx.service.Status().Trouble); !strings.Contains(got, dir) {
			return fmt.Errorf("got %s, want %s", got, dir)
		}
		return nil
	})

	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}
	fx.idle()
	fx.wantDeadLetter(frameOfLength(1, 2000))
}

// In an agent, the destination of a cluster has the method StoreAbsent too.
func TestDrainOfAPersistentTargetTakesNoCluster(t *testing.T) {
	t.Parallel()
	p := &partition{key: partitionKey{source, OfFrameDB("archive")}}
	route := Route{Targets: []Target{{Name: OfTag("rack-1"), Destination: &scriptedDestination{}}}}

	if got, found := p.targetIn(&route); found {
		t.Errorf("got the target %s, want none", got.Name)
	}
}
