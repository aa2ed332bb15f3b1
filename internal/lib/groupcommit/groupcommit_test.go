package groupcommit

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"testing"
	"testing/synctest"
)

// slowDisk holds each commit until the test ends it.
type slowDisk struct {
	queue   Queue[int]
	results chan error

	mu    sync.Mutex
	begun [][]int
}

// write returns once the writer is blocked.
func (d *slowDisk) write(ctx context.Context, key string, item int) <-chan error {
	commit := func(items []int) error {
		d.mu.Lock()
		d.begun = append(d.begun, items)
		d.mu.Unlock()

		select {
		case err := <-d.results:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}

	result := make(chan error, 1)
	go func() { result <- d.queue.Do(ctx, key, item, commit) }()
	synctest.Wait()
	return result
}

func (d *slowDisk) wantCommits(t *testing.T, want string) {
	t.Helper()
	synctest.Wait()

	d.mu.Lock()
	defer d.mu.Unlock()
	if got := fmt.Sprint(d.begun); got != want {
		t.Errorf("got the commits %s, want %s", got, want)
	}
}

func wantResults(t *testing.T, want error, writers ...<-chan error) {
	t.Helper()
	for _, writer := range writers {
		if got := <-writer; !errors.Is(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

func TestQueueSharesOnlyACommitThatHasNotBegun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, d := t.Context(), &slowDisk{results: make(chan error)}
		first, second, third := d.write(ctx, "a", 1), d.write(ctx, "a", 2), d.write(ctx, "a", 3)
		d.wantCommits(t, "[[1]]")

		d.results <- nil
		wantResults(t, nil, first)
		synctest.Wait()
		fourth := d.write(ctx, "a", 4)
		d.wantCommits(t, "[[1] [2 3]]")

		d.results <- io.ErrShortWrite
		wantResults(t, io.ErrShortWrite, second, third)
		d.results <- nil
		wantResults(t, nil, fourth)

		if len(d.queue.latest) > 0 {
			t.Errorf("got the groups %v in an idle queue, want none", d.queue.latest)
		}
	})
}

func TestQueueKeepsKeysApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &slowDisk{results: make(chan error)}
		first, second := d.write(t.Context(), "a", 1), d.write(t.Context(), "b", 2)
		d.wantCommits(t, "[[1] [2]]")

		close(d.results)
		wantResults(t, nil, first, second)
	})
}

func TestQueueFailsNoWriterForAnothersContext(t *testing.T) {
	for want, hasBegun := range map[string]bool{"[[1] [4]]": false, "[[1] [2 3 4] [4]]": true} {
		synctest.Test(t, func(t *testing.T) {
			d := &slowDisk{results: make(chan error)}
			leading, cancelLeader := context.WithCancel(t.Context())
			following, cancelFollower := context.WithCancel(t.Context())

			first, leader := d.write(t.Context(), "a", 1), d.write(leading, "a", 2)
			follower, last := d.write(following, "a", 3), d.write(t.Context(), "a", 4)
			if hasBegun {
				d.results <- nil
				synctest.Wait()
			}

			cancelFollower()
			wantResults(t, context.Canceled, follower)
			cancelLeader()
			wantResults(t, context.Canceled, leader)

			close(d.results)
			wantResults(t, nil, first, last)
			d.wantCommits(t, want)
		})
	}
}
