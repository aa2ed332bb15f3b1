package httpapi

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
	newest map[wire.SourceID]newestFrame
}

// scanAgain is the minimum time for which a scan is cached.
const scanAgain = 2 * time.Second

// scan finds the newest frames of sources that do not announce them. It reuses the last
// result if a new scan would exceed lookShare or maxListings.
func (s *Server) scan(ctx context.Context, rdb *redis.Client, last scan) (scan, error) {
	if time.Since(last.at) < max(scanAgain, lookShare*last.took) {
		return last, nil
	}
	hold, err := s.listings.take(1)
	if err != nil {
		return last, nil
	}
	defer hold.release()
	begin := time.Now()
	next := scan{newest: map[wire.SourceID]newestFrame{}}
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
	if !found || compareWritten(frame, known.frame) > 0 {
		known = newestFrame{frame: frame, sizes: map[string]int64{}}
	}
	if frame == known.frame {
		known.sizes[size] = 0
	}
	s.newest[source] = known
}

// date gives each frame the time at which a scan first found it. Redis does not record
// when a key was written, so the frames of the first scan keep the zero time.
func (s *scan) date(last scan) {
	for source, frame := range s.newest {
		before, found := last.newest[source]
		switch {
		case found && before.frame == frame.frame:
			frame.at = before.at
		case !last.at.IsZero():
			frame.at = s.at
		}
		s.newest[source] = frame
	}
}
