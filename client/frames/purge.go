package frames

import (
	"context"
	"slices"
	"strconv"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framekeys"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/redismaster"
)

const (
	// purgeBatch bounds the keys of one step, to about a millisecond of work.
	purgeBatch = 200
	// probeCost is roughly how many keys SCAN examines in the time that Redis needs
	// to try deleting one.
	probeCost = 8
)

// purge deletes the data of frames whose counts a decrement has already removed.
// framedb.lua defers this work when searching for the sizes would block Redis.
type purge struct {
	cluster  *Cluster
	tokenKey string
	answer   string // the packed results, updated by every step
	keys     []purgeKey
}

// releasedFrame is a frame and its one-based index in the packed results.
type releasedFrame struct {
	wire.FrameKey
	index int64
}

// purgeKey is a data key that may exist.
type purgeKey struct {
	releasedFrame
	size string
}

// complete decodes a function's reply for n count keys, after deleting any data that
// the function deferred. keyAt returns the count keys in the order they were sent.
func (c *Cluster) complete(ctx context.Context, reply any, tokenKey string, n int, keyAt func(int) string) ([]int64, error) {
	answer, done := reply.(string)
	if done {
		return decodeCounts([]byte(answer), n)
	}
	parts := redismaster.Strings(reply)
	if len(parts) != 2 {
		return nil, badAnswer("%d parts instead of 2", len(parts))
	}
	frames, err := decodeDeferred([]byte(parts[1]), n, keyAt)
	if err != nil {
		return nil, err
	}
	p := purge{cluster: c, tokenKey: tokenKey, answer: parts[0]}
	if err := p.run(ctx, frames); err != nil {
		// The counts are already lowered. Returning an error could make the caller lower them
		// again.
		c.client().Log().Warn("cannot delete all data of released frames; the sweep will delete the rest", "err", err)
	}
	return decodeCounts([]byte(p.answer), n)
}

func decodeDeferred(packed []byte, n int, keyAt func(int) string) ([]releasedFrame, error) {
	length, _, err := arrayLength(packed)
	if err != nil {
		return nil, err
	}
	indexes, err := decodeCounts(packed, min(length, n))
	var frames []releasedFrame
	for _, i := range indexes {
		if i < 1 || i > int64(n) {
			return nil, badAnswer("index %d for %d keys", i, n)
		}
		if frame, ok := wire.ParseCountKey(keyAt(int(i - 1))); ok {
			frames = append(frames, releasedFrame{frame, i})
		}
	}
	return frames, err
}

func (p *purge) run(ctx context.Context, frames []releasedFrame) error {
	unrecorded, err := p.addRecorded(ctx, frames)
	if err != nil {
		return err
	}
	for source, frames := range unrecorded {
		if err := p.cluster.client().Do(ctx, true, func(cn *redismaster.Conn) error { return p.search(ctx, cn, source, frames) }); err != nil {
			return err
		}
	}
	for {
		if err := p.step(ctx); err != nil || len(p.keys) == 0 {
			return err
		}
	}
}

// addRecorded adds the keys that LearnFrames recorded, and removes the records. It
// returns the frames that have no record.
func (p *purge) addRecorded(ctx context.Context, frames []releasedFrame) (map[wire.SourceID][]releasedFrame, error) {
	unrecorded := map[wire.SourceID][]releasedFrame{}
	for part := range slices.Chunk(frames, purgeBatch) {
		var records []any
		err := p.cluster.client().DoTracked(ctx, true, func(cn *redismaster.Conn) (err error) {
			for _, f := range part {
				cn.Command("SPOP", framewrite.FrameSizesPrefix+f.String(), strconv.Itoa(framekeys.MaxSizes))
			}
			records, err = cn.Replies(len(part))
			return err
		})
		if err != nil {
			return nil, err
		}
		for i, f := range part {
			sizes := redismaster.Strings(records[i])
			if len(sizes) == 0 {
				unrecorded[f.Source()] = append(unrecorded[f.Source()], f)
			}
			for _, size := range sizes {
				p.keys = append(p.keys, purgeKey{f, size})
			}
		}
	}
	return unrecorded, nil
}

// search adds the keys of frames without a record. It either tries every known size
// for every frame or scans the database, whichever costs less.
func (p *purge) search(ctx context.Context, cn *redismaster.Conn, source wire.SourceID, frames []releasedFrame) error {
	known := framewrite.SizesPrefix + string(source)
	var sizes, keys int64
	err := cn.WithContext(ctx, func() error {
		cn.Command("SCARD", known)
		cn.Command("DBSIZE")
		replies, err := cn.Replies(2)
		n := replyInts(replies, 2)
		sizes, keys = n[0], n[1]
		return err
	})
	if err != nil {
		return err
	}
	if int64(len(frames))*sizes*probeCost <= keys {
		return scanAll(ctx, cn, []string{"SSCAN", known}, "*", func(size string) {
			for _, f := range frames {
				p.keys = append(p.keys, purgeKey{f, size})
			}
		})
	}
	indexes := make(map[wire.FrameKey]int64, len(frames))
	for _, f := range frames {
		indexes[f.FrameKey] = f.index
	}
	return scanAll(ctx, cn, []string{"SCAN"}, escapeGlob(string(source)+"?")+"*", func(key string) {
		if frame, size, ok := wire.ParseDataKey(key); ok && indexes[frame] > 0 && framekeys.IsSize(size) {
			p.keys = append(p.keys, purgeKey{releasedFrame{frame, indexes[frame]}, size})
		}
	})
}

// step deletes the next keys. It is idempotent.
func (p *purge) step(ctx context.Context) error {
	n := min(len(p.keys), purgeBatch)
	args := []string{p.answer, redismaster.Bool(n == len(p.keys))}
	for _, k := range p.keys[:n] {
		args = append(args, strconv.FormatInt(k.index, 10), k.Count(), k.Data(k.size))
	}
	reply, err := p.cluster.run(ctx, fnPurge, true, []string{p.tokenKey}, args)
	if err == nil {
		p.answer, _ = reply.(string)
		p.keys = p.keys[n:]
	}
	return err
}
