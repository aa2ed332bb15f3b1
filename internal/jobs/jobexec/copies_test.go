package jobexec

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
)

// runCopies runs a script, whose $0 is a directory, and returns the sorted lines of stdout.
func runCopies(ctx context.Context, t *testing.T, c *Copies, directory, script string) ([]string, error) {
	t.Helper()
	command, err := New([]string{"sh", "-c", script, directory}, "")
	if err != nil {
		t.Fatal(err)
	}

	var stdout, stderr strings.Builder
	c.Stdout, c.Stderr = &stdout, &stderr
	err = c.Run(ctx, command)
	return slices.Sorted(slices.Values(strings.Split(strings.TrimSpace(stdout.String()), "\n"))), err
}

func TestCopiesGetTheirGPUsAndCores(t *testing.T) {
	const script = `printf %s "$CUDA_VISIBLE_DEVICES $OMP_NUM_THREADS"`
	t.Setenv("CUDA_VISIBLE_DEVICES", "all")
	t.Setenv("OMP_NUM_THREADS", "9")

	for gpus, want := range map[string][]string{
		"":      {"[0] all 9", "[1] all 9"},
		"4":     {"[0] 4 9", "[1] 4 9"},
		"4 5":   {"[0] 4 9", "[1] 5 9"},
		"4 5 6": {"[0] 4,6 9", "[1] 5 9"},
	} {
		got, err := runCopies(t.Context(), t, &Copies{Count: 2, GPUs: strings.Fields(gpus)}, "", script)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("GPUs %q: got %q and %v, want %q", gpus, got, err, want)
		}
	}

	os.Unsetenv("OMP_NUM_THREADS")
	got, err := runCopies(t.Context(), t, &Copies{Count: 2}, "", script)
	if want := fmt.Sprint("[0] all ", max(runtime.GOMAXPROCS(0)/2, 1)); err != nil || got[0] != want {
		t.Errorf("got %q and %v, want %q first", got, err, want)
	}
}

func TestCopiesStartAgainWhileThereIsProgress(t *testing.T) {
	t.Parallel()
	const count = `echo start; echo >> "$0/starts"; [ $(wc -l < "$0/starts") = 12 ] && exit 0; `

	for _, test := range []struct {
		script  string
		starts  int
		failure string
	}{
		{"printf p >&3; kill -KILL $$", 12, ""},
		{"printf pb >&3; exit 1", 12, ""},
		{"printf p >&3; exit 139", 12, ""},
		{"kill -KILL $$", 1 + maxFruitless, "copy 0: signal: killed, and no copy has returned a result"},
		{"printf b >&3; exit 1", 1, "stopped as broken"},
		{"printf p >&3; exit 1", 1, "copy 0: exit status 1"},
		{"printf bp >&3; exit 0", 1, ""},
	} {
		lines, err := runCopies(t.Context(), t, &Copies{Count: 1}, t.TempDir(), count+test.script)
		if len(lines) != test.starts || (err != nil) != (test.failure != "") || !strings.Contains(fmt.Sprint(err), test.failure) {
			t.Errorf("%s: got %d starts and %v, want %d and %q", test.script, len(lines), err, test.starts, test.failure)
		}
	}
}

func TestCopiesLeaveNoProcess(t *testing.T) {
	t.Parallel()
	directory := t.TempDir()
	lines, err := runCopies(t.Context(), t, &Copies{Count: 1}, directory, "sleep 600 & echo $!")
	if err != nil {
		t.Fatal(err)
	}
	testkit.Until(t, "the end of the copy's child", testkit.Holds(func() bool {
		stat, err := os.ReadFile("/proc/" + strings.TrimPrefix(lines[0], "[0] ") + "/stat")
		return err != nil || strings.Contains(string(stat), ") Z")
	}))

	// The worker behind a shell has time to store its results.
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	const worker = `(trap 'sleep 0.1; echo stored; exit' TERM; : > "$0/ready"; while :; do sleep 0.05; done); true`
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		lines, err = runCopies(ctx, t, &Copies{Count: 1}, directory, worker)
	}()

	testkit.Until(t, "the worker's start", testkit.Holds(func() bool {
		_, err := os.Stat(filepath.Join(directory, "ready"))
		return err == nil
	}))
	cancel()
	<-ended
	if !errors.Is(err, context.Canceled) || !slices.Equal(lines, []string{"[0] stored"}) {
		t.Errorf("got %q and %v after an interrupt, want the worker's last line", lines, err)
	}
}
