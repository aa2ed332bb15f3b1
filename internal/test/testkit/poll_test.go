package testkit

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
)

func TestTryStopsAtTheFirstSuccess(t *testing.T) {
	calls := 0
	if err := Try(PollTimeout, Holds(func() bool { calls++; return calls == 3 })); err != nil || calls != 3 {
		t.Errorf("got %v after %d calls, want success after 3", err, calls)
	}
}

func TestTryReturnsTheLastError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if err := Try(PollTimeout, func() error { return io.EOF }); !errors.Is(err, io.EOF) {
			t.Errorf("got %v, want %v", err, io.EOF)
		}
	})
}
