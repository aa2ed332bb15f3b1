package retry

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestSleepEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		start := time.Now()
		if !Sleep(ctx, time.Second) || Sleep(ctx, time.Hour) || Sleep(ctx, 0) {
			t.Error("Sleep must report true exactly while its context is live")
		}
		if slept := time.Since(start); slept != time.Minute {
			t.Errorf("slept for %v on the fake clock, want 1m", slept)
		}
	})
}

func TestBackoffGrowsToItsLimit(t *testing.T) {
	b := NewBackoff(2*time.Second, 10*time.Second)
	if d := b.NextBackOff(); d < time.Second || d > 3*time.Second {
		t.Errorf("first pause is %v, want 1s to 3s", d)
	}
	for range 20 {
		b.NextBackOff()
	}
	if d := b.NextBackOff(); d < 5*time.Second || d > 15*time.Second {
		t.Errorf("late pause is %v, want 5s to 15s", d)
	}
}
