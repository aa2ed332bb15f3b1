package buckets

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/framedb/framedb/internal/persistent/buckets/stall"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

func TestCreationsTakeTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &Service{creations: semaphore.NewWeighted(maxCreations)}
		sqlite := sqlstore.NewEmbedded(nil).Server()

		begin := func(what string, at sqlstore.Server, wantWait time.Duration) context.CancelFunc {
			t.Helper()
			start := time.Now()
			ctx, end, err := s.beginCreation(t.Context(), at)
			if err != nil {
				t.Fatalf("%s: %v", what, err)
			}

			deadline, _ := ctx.Deadline()
			if waited, left := time.Since(start), time.Until(deadline); waited != wantWait || left != stall.Limit {
				t.Errorf("%s: waited for %s and has %s left, want %s and %s", what, waited, left, wantWait, stall.Limit)
			}
			return end
		}

		var end context.CancelFunc
		for range maxCreations {
			end = begin("with a free turn", sqlite, 0)
		}
		end()
		begin("after one has ended", sqlite, 0)
		begin("on a server", sqlstore.Server{}, 0)()

		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, _, err := s.beginCreation(short, sqlite); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("without a free turn: got %v, want the error of the context", err)
		}
		begin("while the others hang", sqlite, stall.Limit-time.Second)
	})
}
