package task

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

func explode(context.Context) { panic("boom") }

func TestRunRaisesPanicAfterOthersHaveEnded(t *testing.T) {
	ended := false
	p := Catch(func() {
		Run(t.Context(), func(ctx context.Context) { Run(ctx, explode) }, func(ctx context.Context) {
			<-ctx.Done()
			ended = true
		})
	})
	if p == nil || p.Value != "boom" || !ended {
		t.Fatalf("panic %v, the other function has ended: %v", p, ended)
	}
	if !strings.Contains(string(p.Stack), "task.explode") {
		t.Errorf("the stack lacks the panic's origin:\n%s", p.Stack)
	}
}

func TestFatalCannotBeRecovered(t *testing.T) {
	const child = "FRAMEDB_TEST_FATAL"
	if os.Getenv(child) != "" {
		Catch(func() {
			defer func() { Fatal(recover()) }()
			explode(t.Context())
		})
		return
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), child+"=1")
	if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), "panic: boom") || !strings.Contains(string(out), "task.explode") {
		t.Errorf("the process ended with %v:\n%s", err, out)
	}
}

func TestRepeatEndsWithoutAPanicOrWithItsContext(t *testing.T) {
	calls, crashes := 0, 0
	twice := func(context.Context) {
		if calls++; calls <= 2 {
			panic("a fault of ours")
		}
	}
	if done := Repeat(t.Context(), time.Millisecond, twice, func(*Panic) { crashes++ }); !done || calls != 3 || crashes != 2 {
		t.Errorf("done: %v, after %d calls and %d crashes", done, calls, crashes)
	}
	calls = 0
	ctx, cancel := context.WithCancel(t.Context())
	if done := Repeat(ctx, time.Hour, twice, func(*Panic) { cancel() }); done || calls != 1 {
		t.Errorf("with an ended context, done: %v, after %d calls", done, calls)
	}
}
