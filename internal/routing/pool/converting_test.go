package pool

import (
	"context"
	"errors"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

// scriptedLocator returns its errors in turn.
type scriptedLocator struct{ errs []error }

func (l *scriptedLocator) Locate(context.Context, wire.FrameDBID) (Place, error) {
	err := l.errs[0]
	l.errs = l.errs[1:]
	return Place{}, err
}

func TestPoolWaitsOnlyForAConversion(t *testing.T) {
	waiting := Converting(wire.Errorf(wire.CodeUnavailable, "being converted"))
	final := wire.Errorf(wire.CodeUnavailable, "does not run")

	p := New(Config{Locator: &scriptedLocator{[]error{waiting, waiting, final, waiting}}})
	defer p.Close()

	if _, err := p.Store("corpus").Stat(t.Context(), "k"); err == nil || errors.As(err, &converting{}) {
		t.Errorf("got %v, want the first error after the conversion", err)
	}
}
