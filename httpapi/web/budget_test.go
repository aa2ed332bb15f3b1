package web

import (
	"errors"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestBudgetRefusesInsteadOfQueueing(t *testing.T) {
	b := NewBudget(10)
	reserved, err := b.Take(7)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := b.Take(4); !errors.Is(err, wire.ErrOverloaded) || wire.AsError(err).RetryAfter <= 0 {
		t.Errorf("took more than there is: %v", err)
	}
	if _, err := b.Take(3); err != nil {
		t.Errorf("the rest is refused: %v", err)
	}
	if err := reserved.Resize(8); !errors.Is(err, wire.ErrOverloaded) {
		t.Errorf("grew beyond what there is: %v", err)
	}
	if err := reserved.Resize(6); err != nil {
		t.Error(err)
	}
	if err := reserved.Resize(7); err != nil {
		t.Errorf("what was given back is refused: %v", err)
	}
	reserved.Release()
	reserved.Release() // the second does nothing
	if _, err := b.Take(7); err != nil {
		t.Errorf("what was given back is refused: %v", err)
	}
}
