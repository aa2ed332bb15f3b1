package frames

import (
	"context"
	"strconv"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/framekeys"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/resp"
)

// scan examines all keys over one connection. It starts over after a failure, because a
// cursor is valid on only one server.
func (r *round) scan(ctx context.Context) error {
	return r.c.client().Do(ctx, true, func(cn *redismaster.Conn) error {
		r.begin()
		for cursor := "0"; ; {
			end := cn.Within(ctx, redismaster.StallTimeout)
			next, err := r.step(cn, cursor)
			if !end() {
				cn.Broken = true
				if err == nil {
					err = ctx.Err()
				}
			}
			if err != nil {
				return err
			}
			if cursor = next; cursor == "0" {
				return nil
			}
			if !retry.Sleep(ctx, r.cfg.Pause) {
				return ctx.Err()
			}
		}
	})
}

// step examines the keys of one SCAN and returns the next cursor.
func (r *round) step(cn *redismaster.Conn, cursor string) (next string, err error) {
	reply, err := cn.Do("SCAN", cursor, "COUNT", framekeys.ScanCount, "TYPE", "string")
	if err != nil {
		return "", err
	}
	parts, _ := reply.([]any)
	if len(parts) != 2 {
		return "", resp.ErrProtocol
	}
	next, _ = parts[0].(string)
	keys, _ := parts[1].([]any)
	var found framekeys.Found
	for _, k := range keys {
		r.done.Keys++
		if key, ok := k.(string); ok {
			found.Add(key)
		}
	}
	if next == "" {
		return "", resp.ErrProtocol
	}
	return next, r.readCounts(cn, &found)
}

// readCounts reads the counts, checks whether each count has data, and reads the lengths that
// retention needs. These reads share one round trip.
func (r *round) readCounts(cn *redismaster.Conn, keys *framekeys.Found) error {
	for _, d := range keys.Data {
		r.learn(d.Frame.Source(), d.Size)
	}
	keys.Data = append(keys.Data, keys.Named...) // it is swept and retired like a size, but is none

	frames := make([]wire.FrameKey, 0, len(keys.Counts)+len(keys.Data))
	frames = append(frames, keys.Counts...)
	for _, d := range keys.Data {
		frames = append(frames, d.Frame)
	}
	if frames = append(frames, keys.Local...); len(frames) == 0 {
		return nil
	}
	n := 1 + len(keys.Counts)
	cn.Begin(1 + len(frames))
	cn.Arg("MGET")
	for _, f := range frames {
		cn.Arg(f.Count())
	}
	for _, f := range keys.Counts {
		cn.Command(append([]string{"EXISTS"}, r.probeKeys(f)...)...)
	}
	for _, d := range keys.Data {
		if r.kept[d.Frame.Source()] != nil {
			cn.Command("STRLEN", d.Frame.Data(d.Size))
			n++
		}
	}
	replies, err := cn.Replies(n)
	if err != nil && resp.CodeOf(err) != "WRONGTYPE" { // a key changed its type since the scan
		return err
	}
	values, _ := replies[0].([]any)
	if len(values) != len(frames) {
		return resp.ErrProtocol
	}
	partial := r.checkCounts(keys.Counts, values, replies[1:])
	partial = append(partial, r.checkData(keys.Data, values[len(keys.Counts):], replies[1+len(keys.Counts):])...)
	for i, count := range values[len(values)-len(keys.Local):] {
		if frame := keys.Local[i]; count == nil { // the agent that would have deleted it has ended
			r.suspect(DescriptorKey(frame), LeftData, frame, "")
		}
	}
	return r.notePartial(cn, partial)
}

// probeKeys returns the keys that keep a frame's count from being an orphan.
func (r *round) probeKeys(frame wire.FrameKey) []string {
	return append(r.dataKeys(frame), DescriptorKey(frame))
}

// partialFrame is a key whose count or data is missing or invalid. It may instead be an
// object whose key looks like a frame's.
type partialFrame struct {
	key  string
	note func() // records the key as part of a frame
}

func (r *round) checkCounts(counts []wire.FrameKey, values, exist []any) (partial []partialFrame) {
	for i, frame := range counts {
		value, ok := values[i].(string)
		n, err := strconv.ParseInt(value, 10, 64)
		bare := exist[i] == int64(0)
		note := func() {
			r.noteCount(frame)
			switch {
			case !ok || err != nil: // deleted meanwhile, or not an integer
			case n <= 0:
				r.suspect(frame.Count(), LeftSpent, frame, value)
			case bare:
				r.suspect(frame.Count(), LeftCount, frame, value)
			}
		}
		if bare || err != nil || n <= 0 {
			partial = append(partial, partialFrame{frame.Count(), note})
		} else {
			note()
		}
	}
	return partial
}

func (r *round) checkData(data []framekeys.DataKey, counts, lengths []any) (partial []partialFrame) {
	for i, d := range data {
		var bytes int64
		if r.kept[d.Frame.Source()] != nil {
			bytes, _ = lengths[0].(int64)
			lengths = lengths[1:]
		}
		if counts[i] == nil {
			partial = append(partial, partialFrame{d.Frame.Data(d.Size), func() {
				r.noteData(d.Frame, d.Size, bytes)
				r.suspect(d.Frame.Data(d.Size), LeftData, d.Frame, "")
			}})
			continue
		}
		r.noteData(d.Frame, d.Size, bytes)
		_, before := r.Sweeper.suspects[d.Frame.Count()]
		if _, now := r.suspects[d.Frame.Count()]; now || before {
			r.alive[d.Frame.Count()] = true
		}
	}
	return partial
}

// notePartial records the keys that are not objects.
func (r *round) notePartial(cn *redismaster.Conn, partial []partialFrame) error {
	if len(partial) == 0 {
		return nil
	}
	for _, d := range partial {
		cn.Command("EXISTS", wire.ObjectPrefix+d.key)
	}
	objects, err := cn.Replies(len(partial))
	if err != nil {
		return err
	}
	for i, d := range partial {
		if objects[i] == int64(0) {
			d.note()
		}
	}
	return nil
}
