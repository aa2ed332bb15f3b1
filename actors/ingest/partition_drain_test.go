package ingest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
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

// record routes the source to a new recordedDestination.
func (fx *fixture) record(settings Settings) *recordedDestination {
	to := &recordedDestination{&gatedDestination{Destination: fx.memory}, make(chan int), make(chan error)}
	target := fx.target("rack-1")
	target.Destination = to
	fx.routes.set(source, settings, target)

	return to
}

// question waits until the drain asks for room, and returns for how many frames.
func (fx *fixture) question(to *recordedDestination) (frames int) {
	fx.t.Helper()
	fx.eventually("the drain asks for room", testkit.Holds(func() bool {
		select {
		case frames = <-to.asked:
			return true
		default:
			return false
		}
	}))

	return frames
}

func TestDrainWritesOnlyWhatTheRecorderHasRoomFor(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	to := fx.record(Settings{BatchFrames: 4})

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
		asked := fx.question(to)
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
	if got := fx.metric("retries_total"); got != 1 {
		t.Errorf("got %v retries, want 1", got)
	}
	to.answers <- nil

	expectQuestion(5, 2)
	to.answers <- nil
	fx.idle()
	if got := to.order(); !slices.Equal(got, want) {
		t.Errorf("the drain has written %q", got)
	}
}

func TestDrainFollowsASourceAwayFromItsStalledRecorder(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	stalled := fx.record(Settings{})
	fx.take(durable, frame(source, 0))
	fx.question(stalled)

	moved := fx.record(Settings{})
	stalled.answers <- wire.Errorf(wire.CodeOverloaded, "its recorder has stalled")
	fx.question(moved)
	if trouble := fx.service.Status().Trouble; len(trouble) != 1 || !strings.Contains(trouble[0].Reason, "stalled") {
		t.Errorf("got the trouble %+v, want the stall", trouble)
	}
	if got := fx.metric("retries_total"); got != 0 {
		t.Errorf("got %v retries, want none for a stall", got)
	}

	moved.answers <- nil
	fx.spoolingEnds()
	if left, got := stalled.order(), moved.order(); len(left) != 0 || len(got) != 1 {
		t.Errorf("got %q on the former cluster and %q on the new one, want the frame on the new one", left, got)
	}
}

func TestDrainAsksForAFractionOfTheRecordersGroup(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	to := fx.record(Settings{BatchFrames: wire.MaxBatchFrames})
	fx.take(durable, frame(source, 0))
	fx.question(to)

	var more []ingest.Frame
	for n := range 300 {
		more = append(more, frame(source, 1+n))
	}
	fx.take(durable, more...)
	to.answers <- nil

	if got := fx.question(to); got != 256 {
		t.Errorf("the drain asks for %d frames, want 256", got)
	}
}

func TestDrainOfAnEmptySpoolAsksNoRecorder(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	fx.record(Settings{})

	// Nobody answers, so a question would keep the partition from writing directly.
	p := newPartition(fx.service, partitionKey{source: source, target: OfTag("rack-1")})
	defer p.close()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.PollTimeout)
	defer cancel()

	p.setTrouble(errors.New("the spool could not be opened"))
	if err := p.drain(ctx); err != nil || p.lastErr != nil {
		t.Errorf("got %v and the trouble %v, want neither", err, p.lastErr)
	}
}

// unrecordedDestination is a cluster of which no recorder reads the source.
type unrecordedDestination struct{ *recordedDestination }

func (unrecordedDestination) IsRecorded(wire.SourceID) bool { return false }

func TestDrainOfAnUnrecordedSourceAsksNoRecorder(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	target := fx.target("rack-1")
	target.Destination = unrecordedDestination{fx.record(Settings{})} // nobody answers
	fx.routes.set(source, Settings{}, target)

	fx.take(durable, frame(source, 0))
	fx.idle()
}
