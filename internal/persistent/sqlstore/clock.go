package sqlstore

import (
	"context"
	"sync/atomic"
	"time"
)

// clock is what a Backend knows of the server's time, in milliseconds since 1970.
type clock struct {
	reading atomic.Pointer[clockReading]
	stamped atomic.Int64 // the latest time that an object has got
}

type clockReading struct {
	server int64
	at     time.Time
}

// clockTTL is how long a reading is used.
const clockTTL = time.Second

// stamp gives an object its times.
func (c *clock) stamp(m *meta, now int64, ttl time.Duration) {
	m.stamp(now, ttl)
	m.attempts = append(m.attempts, now)

	for {
		latest := c.stamped.Load()
		if now <= latest || c.stamped.CompareAndSwap(latest, now) {
			return
		}
	}
}

// now estimates the server's time, which saves most inserts a statement. The estimate is never ahead, and behind by
// at most the duration of one statement. It is not used if an object would seem older than one that was put before it.
func (b *Backend) now(ctx context.Context) (int64, error) {
	stamped := b.clock.stamped.Load()
	if r := b.clock.reading.Load(); r != nil && time.Since(r.at) < clockTTL {
		if estimate := r.server + time.Since(r.at).Milliseconds(); estimate >= stamped {
			return estimate, nil
		}
	}

	var now int64
	if err := b.stmt.now.QueryRowContext(ctx).Scan(&now); err != nil {
		return 0, err
	}
	b.clock.reading.Store(&clockReading{now, time.Now()})
	return now, nil
}
