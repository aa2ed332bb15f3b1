package folders

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

const mirroredDirectories = 256

// emptyDirectories returns a Mirror of a folder without files. It calls onList before each listing below the top.
func emptyDirectories(t *testing.T, onList func(directory string) error) *Mirror {
	entries := make([]string, mirroredDirectories)
	for i := range entries {
		entries[i] = fmt.Sprintf(`{"name": "%02x", "mode": %d}`, i, fs.ModeDir)
	}

	get := func(_ context.Context, name string, read func(io.Reader, int64) error) error {
		if name == "." {
			return read(strings.NewReader("["+strings.Join(entries, ",")+"]"), -1)
		}
		if err := onList(name); err != nil {
			return err
		}
		return read(strings.NewReader("[]"), -1)
	}
	return &Mirror{Dir: &Dir{path: t.TempDir()}, From: "n1", Get: get}
}

func TestMirrorListsSeveralDirectoriesAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var asked atomic.Int64
		answer := make(chan struct{})
		mirror := emptyDirectories(t, func(string) error {
			asked.Add(1)
			<-answer
			return nil
		})

		result := make(chan error)
		go func() { result <- mirror.CopyBodies(t.Context()) }()
		synctest.Wait()
		if got := asked.Load(); got != mirrorWorkers {
			t.Errorf("got %d listings at once, want %d", got, mirrorWorkers)
		}

		close(answer)
		err := <-result
		if copied, _ := os.ReadDir(mirror.Dir.path); err != nil || len(copied) != mirroredDirectories {
			t.Errorf("got %d directories and %v, want %d", len(copied), err, mirroredDirectories)
		}
	})
}

func TestMirrorFailsWithAnyListing(t *testing.T) {
	t.Parallel()
	broken := errors.New("the connection broke")

	for _, failing := range []string{"00", "07", "ff"} {
		mirror := emptyDirectories(t, func(directory string) error {
			if directory == failing {
				return broken
			}
			return nil
		})
		if err := mirror.CopyBodies(t.Context()); !errors.Is(err, broken) {
			t.Errorf("got %v for the failure of %s, want that failure", err, failing)
		}
	}
}
