package activity

import (
	"context"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
)

// scan is the result of scanning all keys of a cluster: each source's newest frame.
type scan struct {
	at       time.Time
	duration time.Duration
	newest   map[wire.SourceID]Frame
}

// scanDelta holds what a scan finds of a source, compared with the previous scan.
type scanDelta struct {
	frames   map[wire.FrameKey]bool // newer than the previous newest frame
	complete bool                   // that frame is still there, so no newer one was deleted
}

// rescanInterval is the minimum time for which a scan is cached.
const rescanInterval = 2 * time.Second

// scan finds the newest frames of sources that do not announce them. It reuses the last
// result if a new scan would exceed loadShare or maxListings.
func (cache *Cache) scan(ctx context.Context, rdb *redis.Client, last scan) (scan, error) {
	if time.Since(last.at) < max(rescanInterval, loadShare*last.duration) {
		return last, nil
	}
	reserved, err := cache.listings.Take(1)
	if err != nil {
		return last, nil
	}
	defer reserved.Release()
	start := time.Now()
	next := scan{newest: map[wire.SourceID]Frame{}}
	found := map[wire.SourceID]*scanDelta{}
	for source := range last.newest {
		found[source] = &scanDelta{frames: map[wire.FrameKey]bool{}}
	}
	keys := rdb.Scan(ctx, 0, `*\?*\?*__*x*`, 1000).Iterator()
	for keys.Next(ctx) {
		frame, size, ok := wire.ParseDataKey(keys.Val())
		if !ok {
			continue
		}
		next.add(frame, size)
		if n := found[frame.Source()]; n != nil {
			n.add(frame, last.newest[frame.Source()].Frame)
		}
	}
	next.count(last, found)
	next.at = time.Now()
	next.duration = next.at.Sub(start)
	next.assignTimes(last)
	return next, keys.Err()
}

func (n *scanDelta) add(frame, previous wire.FrameKey) {
	if frame == previous {
		n.complete = true
	} else if CompareWritten(frame, previous) > 0 {
		n.frames[frame] = true
	}
}

// count sets the totals. If frames were deleted before a scan could count them, only their
// numbers are left, and it assumes that those are consecutive.
func (s *scan) count(last scan, found map[wire.SourceID]*scanDelta) {
	for source, n := range found {
		frame, exists := s.newest[source]
		if !exists {
			continue
		}
		before := last.newest[source]
		frame.Total = before.Total + int64(len(n.frames))
		if !n.complete && before.Frame.Prefix == frame.Frame.Prefix && frame.Frame.Number > before.Frame.Number {
			frame.Total = before.Total + int64(frame.Frame.Number-before.Frame.Number)
		}
		s.newest[source] = frame
	}
}

func (s *scan) add(frame wire.FrameKey, size string) {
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

// assignTimes gives each frame the time at which a scan first found it. Redis does not record
// when a key was written, so the frames of the first scan keep the zero time.
func (s *scan) assignTimes(last scan) {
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
