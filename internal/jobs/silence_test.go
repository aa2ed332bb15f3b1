package jobs

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/storage/bodies"
)

// newFrozenService has databases that never answer.
func newFrozenService() *Service {
	return New(Config{Catalogs: func(ctx context.Context, _ wire.FrameDBID, _ func(bodies.Catalog) error) error {
		<-ctx.Done()
		return ctx.Err()
	}})
}

func TestFrozenDatabaseFailsAListing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*answerTimeout)
		defer cancel()

		_, err := newFrozenService().bucket("corpus").isEmpty(ctx, "docs/")
		if !errors.Is(err, wire.ErrUnavailable) || !strings.Contains(err.Error(), "corpus does not answer") {
			t.Errorf("got %v, want an error that names the bucket", err)
		}
	})
}

func TestFrozenDatabasePausesAWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &lease{id: 1, task: schedule.Task{Ref: schedule.Ref{Bucket: "corpus", Key: "a"}}}
		se := &session{service: newFrozenService(), leases: map[uint64]*lease{1: l}, isAdmitted: true}
		se.Admit = func(_ context.Context, _ wire.FrameDBID, result io.Reader, _ int64) (io.Reader, func(), error) {
			return result, func() {}, nil
		}

		se.storing, se.stopStoring = context.WithTimeout(t.Context(), answerTimeout+time.Second)
		defer se.stopStoring()
		se.storePatiently(l, &heldResult{bytes: strings.NewReader("")})

		se.mu.Lock()
		defer se.mu.Unlock()
		if !strings.Contains(se.paused, "corpus does not answer") {
			t.Errorf("got the pause %q, want one that names the bucket", se.paused)
		}
	})
}
