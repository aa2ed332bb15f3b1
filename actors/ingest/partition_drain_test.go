package ingest

import (
	"context"
	"slices"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/polltest"
)

// recordedDestination lets a test answer each question about the recorder's room.
type recordedDestination struct {
	*gatedDestination
	asked   chan int
	answers chan error
}

func (d *recordedDestination) IsRecorded(wire.SourceID) bool { return true }

func (d *recordedDestination) AwaitRecorder(ctx context.Context, _ wire.SourceID, n int) error {
	select {
	case d.asked <- n:
	case <-ctx.Done():
		return ctx.Err()
	}

	select {
	case err := <-d.answers:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func TestDrainWritesOnlyWhatTheRecorderHasRoomFor(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	to := &recordedDestination{&gatedDestination{Destination: fx.memory}, make(chan int), make(chan error)}
	target := fx.target("rack-1")
	target.Destination = to
	fx.routes.set(source, Settings{BatchFrames: 4}, target)

	var want []string
	send := func(count int) {
		for range count {
			f := frame(source, len(want))
			fx.take(durable, f)
			want = append(want, f.Key.String())
		}
	}
	expectQuestion := func(written, room int) {
		t.Helper()
		var asked int
		fx.eventually("the drain asks for room", polltest.Holds(func() bool {
			select {
			case asked = <-to.asked:
				return true
			default:
				return false
			}
		}))
		if got := to.order(); asked != room || !slices.Equal(got, want[:written]) {
			t.Fatalf("the drain has written %q, and asks for %d frames; want %d and %d", got, asked, written, room)
		}
		fx.memoryIsReleased()
	}

	send(1)
	expectQuestion(0, 1)
	send(6) // after the question, so the answer does not cover them
	to.answers <- nil

	expectQuestion(1, 4)
	to.answers <- wire.Errorf(wire.CodeUnavailable, "the cluster is down")

	expectQuestion(1, 4)
	if trouble := fx.service.Status().Trouble; len(trouble) != 1 {
		t.Errorf("the status has the trouble %+v, want that of the cluster", trouble)
	}
	to.answers <- nil

	expectQuestion(5, 2)
	to.answers <- nil
	fx.idle()
	if got := to.order(); !slices.Equal(got, want) {
		t.Errorf("the drain has written %q", got)
	}
}
