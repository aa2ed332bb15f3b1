package retry

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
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

func TestNextTickAlignsPolls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		Sleep(t.Context(), NextTick(500*time.Millisecond))
		start := time.Now()
		for _, step := range []struct{ work, want time.Duration }{{0, 500}, {130, 1000}, {620, 2000}, {470, 3000}} {
			Sleep(t.Context(), step.work*time.Millisecond)
			Sleep(t.Context(), NextTick(500*time.Millisecond))
			if got := time.Since(start); got != step.want*time.Millisecond {
				t.Errorf("after %d ms of work, the poll runs at %v, want %d ms", step.work, got, step.want)
			}
		}
	})
}

func TestNextTickDiffersBetweenProcesses(t *testing.T) {
	var tick string
	synctest.Test(t, func(*testing.T) { // the fake clock is the same in each process
		tick = fmt.Sprintf("tick in %v.", NextTick(time.Minute))
	})
	if os.Getenv("FRAMEDB_TEST_PRINT_TICK") != "" {
		fmt.Println(tick)
		return
	}

	other := exec.CommandContext(t.Context(), os.Args[0], "-test.run", t.Name())
	other.Env = append(os.Environ(), "FRAMEDB_TEST_PRINT_TICK=1")
	out, err := other.Output()
	if err != nil || !strings.Contains(string(out), "tick in") || strings.Contains(string(out), tick) {
		t.Errorf("got %q and %v from another process, want a tick other than %q", out, err, tick)
	}
}
