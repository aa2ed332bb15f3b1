package agent

import (
	"context"
	"errors"
	"testing"
)

func TestLoopIsCanceledAndAwaited(t *testing.T) {
	a := &agent{failed: make(chan error, 1)}
	mayEnd, failure := make(chan struct{}), errors.New("broken")
	stop := a.startLoop("loop", func(ctx context.Context) error {
		<-ctx.Done()
		<-mayEnd
		return failure
	})

	expired, cancel := context.WithCancel(t.Context())
	cancel()
	if err := stop(expired); !errors.Is(err, context.Canceled) {
		t.Errorf("while the loop runs: got %v, want the end of the wait", err)
	}

	close(mayEnd)
	if err := stop(t.Context()); err != nil {
		t.Errorf("after the loop: got %v, want nil", err)
	}
	if err := <-a.failed; !errors.Is(err, failure) {
		t.Errorf("got %v, want the loop's failure", err)
	}
}
