package groupstore

import (
	"context"
	"maps"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/framekeys"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/resp"
)

// minMark is the lower bound of marks. A mark identifies an announced frame. It is stored as the
// expiry time of the count key, and smaller values are real expiry times; see group.lua.
const minMark = 1e15

// Scan returns the frames that were never announced, in write order, and the sizes of the frames that
// have no count so far. It includes a source only if match(source) is true. It scans all keys in small
// steps, which costs the master about a second per million keys.
func (st Store) Scan(ctx context.Context, match func(wire.SourceID) bool) (found []Announcement, uncounted map[wire.FrameKey][]string, err error) {
	s := search{match: match}
	err = st.master.Do(ctx, true, func(cn *redismaster.Conn) error {
		s.counted, s.sizes = nil, map[wire.SourceID]map[string]bool{}
		s.data = map[wire.FrameKey][]string{}
		return s.run(ctx, cn)
	})
	slices.SortFunc(s.found, func(a, b Announcement) int { return framekeys.CompareWritten(a.Frame, b.Frame) })

	for _, frame := range s.counted {
		delete(s.data, frame)
	}
	return s.found, s.data, err
}

// search holds the state of one Scan call.
type search struct {
	match   func(wire.SourceID) bool
	counted []wire.FrameKey
	sizes   map[wire.SourceID]map[string]bool // sizes seen for each source
	data    map[wire.FrameKey][]string        // and for each frame
	found   []Announcement
}

func (s *search) run(ctx context.Context, cn *redismaster.Conn) error {
	for cursor := "0"; ; {
		err := cn.WithContext(ctx, func() (err error) {
			cursor, err = s.step(cn, cursor)
			return err
		})
		if err != nil {
			return err
		}
		if cursor == "0" {
			break
		}
		if !retry.Sleep(ctx, framekeys.ScanPause) {
			return ctx.Err()
		}
	}
	s.found = nil
	for batch := range slices.Chunk(s.counted, 100) {
		if err := cn.WithContext(ctx, func() error { return s.findUnmarked(cn, batch) }); err != nil {
			return err
		}
	}
	return nil
}

func (s *search) step(cn *redismaster.Conn, cursor string) (next string, err error) {
	reply, err := cn.Do("SCAN", cursor, "COUNT", framekeys.ScanCount, "TYPE", "string")
	if err != nil {
		return "", err
	}
	parts, _ := reply.([]any)
	if len(parts) != 2 || parts[0] == "" {
		return "", resp.ErrProtocol
	}
	next, _ = parts[0].(string)
	var keys framekeys.Found
	for _, key := range redismaster.Strings(parts[1]) {
		keys.Add(key)
	}
	for _, d := range keys.Data {
		if source := d.Frame.Source(); s.match(source) {
			if s.sizes[source] == nil {
				s.sizes[source] = map[string]bool{}
			}
			s.sizes[source][d.Size] = true
			s.data[d.Frame] = append(s.data[d.Frame], d.Size)
		}
	}
	s.counted = append(s.counted, slices.DeleteFunc(keys.Counts, func(f wire.FrameKey) bool { return !s.match(f.Source()) })...)
	return next, nil
}

// findUnmarked finds the unmarked frames and their sizes. Writers set all data keys of a frame
// atomically, so a frame that has one size has all.
func (s *search) findUnmarked(cn *redismaster.Conn, batch []wire.FrameKey) error {
	n := 0
	for _, f := range batch {
		cn.Command("PEXPIRETIME", f.Count())
		n++
		for _, size := range s.sizesOf(f) {
			cn.Command("EXISTS", f.Data(size))
			n++
		}
	}
	replies, err := cn.Replies(n)
	if err != nil {
		return err
	}
	for _, f := range batch {
		expires, _ := replies[0].(int64)
		replies = replies[1:]
		a := Announcement{Frame: f}
		for _, size := range s.sizesOf(f) {
			if replies[0] == int64(1) {
				a.Sizes = append(a.Sizes, size)
			}
			replies = replies[1:]
		}
		if expires != -2 && expires < minMark {
			s.found = append(s.found, a)
		}
	}
	return nil
}

func (s *search) sizesOf(f wire.FrameKey) []string {
	return slices.Sorted(maps.Keys(s.sizes[f.Source()]))
}
