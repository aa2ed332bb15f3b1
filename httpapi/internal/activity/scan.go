package activity

import (
	"context"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
)

// scan is the result of scanning all keys of a cluster: each source's newest frame.
type scan struct {
	at     time.Time
	took   time.Duration
	newest map[wire.SourceID]Frame
}

// scanAgain is the minimum time for which a scan is cached.
const scanAgain = 2 * time.Second

// scan finds the newest frames of sources that do not announce them. It reuses the last
// result if a new scan would exceed loadShare or maxListings.
func (a *Cache) scan(ctx context.Context, rdb *redis.Client, last scan) (scan, error) {
	if time.Since(last.at) < max(scanAgain, loadShare*last.took) {
		return last, nil
	}
	hold, err := a.listings.Take(1)
	if err != nil {
		return last, nil
	}
	defer hold.Release()
	begin := time.Now()
	next := scan{newest: map[wire.SourceID]Frame{}}
	keys := rdb.Scan(ctx, 0, `*\?*\?*__*x*`, 1000).Iterator()
	for keys.Next(ctx) {
		next.see(keys.Val())
	}
	next.at = time.Now()
	next.took = next.at.Sub(begin)
	next.date(last)
	return next, keys.Err()
}

func (s *scan) see(key string) {
	frame, size, ok := wire.ParseDataKey(key)
	if !ok {
		return
	}
	source := frame.Source()
	known, found := s.newest[source]
	if !found || CompareWritten(frame, known.Frame) > 0 {
		known = Frame{Frame: frame, Sizes: map[string]int64{}}
	}
	if frame == known.Frame {
		known.Sizes[size] = 0
	}
	s.newest[source] = known
}

// date gives each frame the time at which a scan first found it. Redis does not record
// when a key was written, so the frames of the first scan keep the zero time.
func (s *scan) date(last scan) {
	for source, frame := range s.newest {
		before, found := last.newest[source]
		switch {
		case found && before.Frame == frame.Frame:
			frame.At = before.At
		case !last.at.IsZero():
			frame.At = s.at
		}
		frame.Stored = frame.At
		s.newest[source] = frame
	}
}
