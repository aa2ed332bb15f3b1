package sqlstore

import (
	"context"
	"database/sql"
	"errors"
	"sync"
	"time"
)

// maxSpares is how many versions are announced ahead of their puts at a time.
const maxSpares = 64

// spares has the versions that are announced, and that no put has taken yet. Their number doubles while
// puts use them up, so occasional puts get none. The sweep gives up the unused ones like any silent upload.
// It is safe for concurrent use.
type spares struct {
	mu          sync.Mutex
	versions    []version // guarded by mu
	batch       int       // how many the latest announcement has added; guarded by mu
	announcedAt time.Time // guarded by mu
}

// take returns each version only once.
func (s *spares) take(life time.Duration) (v version, found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if len(s.versions) == 0 || time.Since(s.announcedAt) >= life {
		return version{}, false
	}
	v, s.versions = s.versions[0], s.versions[1:]
	return v, true
}

// refill calls announce, which returns n further versions that it has announced.
func (s *spares) refill(life time.Duration, announce func(n int) ([]version, error)) error {
	s.mu.Lock()
	isBusy, hasSome, previous := time.Since(s.announcedAt) < life, len(s.versions) > 0, s.batch
	s.mu.Unlock()

	var n int
	switch {
	case isBusy && hasSome: // they have arrived while the caller waited for its turn
		_, err := announce(0)
		return err
	case isBusy:
		n = min(max(2*previous, 2), maxSpares)
	}

	start := time.Now()
	versions, err := announce(n)
	if err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.versions, s.batch, s.announcedAt = versions, n, start
	return nil
}

func (s *spares) drop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.versions, s.batch, s.announcedAt = nil, 0, time.Time{}
}

// takeSpare asks the database whether it still has the announcement, which needs no sync. A sweep may have
// given that up after a jump of the clock, or the database may be another one by now. At the commit it
// would be too late to find out, because the object's bytes can be read only once.
func (b *Backend) takeSpare(ctx context.Context, life time.Duration) (v version, found bool, err error) {
	if v, found = b.spares.take(life); !found {
		return version{}, false, nil
	}

	err = b.withRetries(ctx, "announce", func(ctx context.Context) error {
		err := b.stmt.announced.QueryRowContext(ctx, v[:], milliseconds(touchInterval)).Scan(&found)
		if errors.Is(err, sql.ErrNoRows) {
			found = false
			return nil
		}
		return err
	})
	if err != nil || !found {
		b.spares.drop()
		return version{}, false, err
	}
	return v, true, nil
}
