package testkit

import (
	"errors"
	"fmt"
	"testing"
	"time"
)

// PollTimeout limits a wait. It allows for a busy machine; only a failing test waits this long.
const PollTimeout = 2 * time.Minute

// The pause between checks doubles from firstPause to longestPause, so that a short wait ends
// promptly and a long one leaves the processors to the servers.
const (
	firstPause   = time.Millisecond
	longestPause = 25 * time.Millisecond
)

// Try calls check until it returns nil. After the given time, it returns check's last error.
func Try(timeout time.Duration, check func() error) error {
	return TryEvery(firstPause, timeout, check)
}

// TryEvery is like Try, for a check that is too expensive to repeat sooner than after interval.
func TryEvery(interval, timeout time.Duration, check func() error) error {
	deadline := time.Now().Add(timeout)
	for pause := interval; ; pause = max(interval, min(2*pause, longestPause)) {
		err := check()
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("not within %v: %w", timeout, err)
		}
		<-time.After(pause)
	}
}

// Until calls check until it returns nil, and fails the test after PollTimeout.
func Until(t testing.TB, desc string, check func() error) {
	t.Helper()
	if err := Try(PollTimeout, check); err != nil {
		t.Fatalf("%s: %v", desc, err)
	}
}

// Holds adapts a condition for Try and Until.
func Holds(condition func() bool) func() error {
	return func() error {
		if !condition() {
			return errors.New("the condition is false")
		}
		return nil
	}
}

// Eventually is [Until] for a check that asks an agent. That is expensive under the race detector,
// so the pause grows with the duration of the check.
func Eventually(t testing.TB, check func() error) {
	t.Helper()
	Until(t, "waiting", func() error {
		began := time.Now()
		err := check()
		if err != nil {
			<-time.After(min(20*time.Since(began), 250*time.Millisecond))
		}
		return err
	})
}
