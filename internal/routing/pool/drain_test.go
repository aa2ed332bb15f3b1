package pool

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// pausingLocator admits one call when a test sends it a place, and holds back all later ones.
type pausingLocator chan Place

func (l pausingLocator) Locate(context.Context, wire.FrameDBID) (Place, error) {
	if place, isAdmitted := <-l; isAdmitted {
		return place, nil
	}
	return Place{}, Converting(wire.Errorf(wire.CodeUnavailable, "it pauses"))
}

// slowDatabase opens an object when a test closes it.
type slowDatabase struct {
	objects.Backend
	answers chan struct{}
}

type emptyObject struct{ objects.Object }

func (emptyObject) Close() error { return nil }

func (d slowDatabase) Open(context.Context, objects.Key, objects.GetOptions) (objects.Object, error) {
	<-d.answers
	return emptyObject{}, nil
}

func (d slowDatabase) Sweep(context.Context, objects.SweepAges) (objects.Swept, error) {
	<-d.answers
	return objects.Swept{}, nil
}

// The sweep of a bucket makes further calls, which the pause holds back.
func TestDrainDoesNotWaitForASweep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locator, place := make(pausingLocator), memory("corpus", "x")
		p := New(Config{Locator: locator})
		defer p.Close()

		db := slowDatabase{answers: make(chan struct{})}
		o := take(t, p, place)
		o.backend = db
		defer p.release(o)

		wantDrained := func(when string) {
			synctest.Wait()
			ctx, cancel := context.WithTimeout(t.Context(), 10*drainEvery)
			defer cancel()
			if err := p.Drain(ctx, "corpus"); err != nil {
				t.Errorf("%s: got %v, want no wait", when, err)
			}
		}

		go (&backend{pool: p, id: "corpus"}).Sweep(t.Context(), objects.SweepAges{})
		locator <- place
		wantDrained("during the sweep")

		close(db.answers)
		wantDrained("after the sweep")
	})
}

func TestDrainWaitsOnlyForAdmittedCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locator, place := make(pausingLocator), memory("corpus", "x")
		p := New(Config{Locator: locator})
		defer p.Close()

		db := slowDatabase{answers: make(chan struct{})}
		o := take(t, p, place)
		o.backend = db
		defer p.release(o)

		wantDrain := func(when string, id wire.FrameDBID, want error) {
			synctest.Wait()
			ctx, cancel := context.WithTimeout(t.Context(), 10*drainEvery)
			defer cancel()
			if err := p.Drain(ctx, id); !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", when, err, want)
			}
		}

		b := &backend{pool: p, id: "corpus"}
		opened := make(chan objects.Object, 1)
		go func() {
			object, _ := b.Open(t.Context(), "k", objects.GetOptions{})
			opened <- object
		}()
		wantDrain("while the Locator decides", "corpus", context.DeadlineExceeded)

		locator <- place
		close(locator)
		wantDrain("during the call", "corpus", context.DeadlineExceeded)
		wantDrain("for another instance", "other", nil)

		go b.Stat(t.Context(), "k")
		close(db.answers)
		wantDrain("with a reader and a call that is held back", "corpus", nil)

		(<-opened).Close()
		wantDrain("after the reader", "corpus", nil)
	})
}
