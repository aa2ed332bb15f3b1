package job

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"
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
	if !strings.Contains(string(p.Stack), "job.explode") {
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
	if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), "panic: boom") || !strings.Contains(string(out), "job.explode") {
		t.Errorf("the process ended with %v:\n%s", err, out)
	}
}
