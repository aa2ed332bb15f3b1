package frames

import (
	"cmp"
	"context"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/resp"
)

// Mark uniquely identifies an announced frame within a cluster, even if its key is reused.
type Mark = groupstore.Mark

// Marked is a frame with the mark that it was announced with.
type Marked struct {
	Frame wire.FrameKey
	Mark  Mark
}

// GetMarked reads one key per frame, like [Cluster.Get]. It also reports whether each key
// still belonged to the marked frame after the read, because a restarted writer may reuse
// keys.
func (c *Cluster) GetMarked(ctx context.Context, keys []string, marks []Marked) (*Batch, []bool, error) {
	if len(keys) == 1 {
		return c.getOneMarked(ctx, keys[0], marks[0])
	}
	batch, err := c.Get(ctx, keys...)
	if err != nil {
		return nil, nil, err
	}
	current := make([]bool, len(marks))
	err = c.client().Do(ctx, true, func(cn *redismaster.Conn) error {
		end := cn.Within(ctx, redismaster.StallTimeout)
		err := readMarks(cn, marks, current)
		if !end() {
			cn.Broken = true
		}
		return err
	})
	if err != nil {
		batch.Release()
		return nil, nil, err
	}
	return batch, current, nil
}

// getOneMarked reads the value and the mark in one round trip. This lowers latency for the
// common consumer that takes one frame at a time.
func (c *Cluster) getOneMarked(ctx context.Context, key string, marked Marked) (*Batch, []bool, error) {
	var b *Batch
	current := make([]bool, 1)
	err := c.client().Do(ctx, true, func(cn *redismaster.Conn) (err error) {
		b = &Batch{Frames: make([]Frame, 1), held: make([]*buffers.Buffer, 1), pool: &c.cached().buffers}
		end := cn.Within(ctx, redismaster.StallTimeout)
		current[0], err = b.readMarked(ctx, cn, key, marked)
		if !end() || err != nil && resp.CodeOf(err) == "" {
			cn.Broken = true
		}
		return err
	})
	if err != nil {
		if b != nil {
			b.Release()
		}
		return nil, nil, err
	}
	return b, current, nil
}

func (b *Batch) readMarked(ctx context.Context, cn *redismaster.Conn, key string, marked Marked) (current bool, err error) {
	cn.Command("MGET", key)
	cn.Command("PEXPIRETIME", marked.Frame.Count())
	if err := cn.Flush(); err != nil {
		return false, err
	}
	if n, err := cn.Array(); err != nil || n != 1 {
		cn.Broken = true // the second reply is still unread
		return false, cmp.Or(err, resp.ErrProtocol)
	}
	size, err := cn.Bulk()
	if err == nil {
		err = b.readOne(ctx, cn, key, size)
	}
	if err != nil {
		cn.Broken = true
		return false, err
	}
	at, err := cn.Reply(0)
	return at == marked.at(), err
}

// readOne reads the batch's only value. A large one gets more time only now that the master has
// begun to answer, so a dead master costs no more than stallTimeout.
func (b *Batch) readOne(ctx context.Context, cn *redismaster.Conn, key string, size int) error {
	if size >= framewrite.MinRate {
		defer cn.Within(ctx, redismaster.StallTimeout+time.Duration(size/framewrite.MinRate)*time.Second)()
	}
	return b.read(cn, 0, key, size)
}

func (m Marked) at() int64 {
	n, _ := strconv.ParseInt(string(m.Mark), 10, 64)
	return n
}

func readMarks(cn *redismaster.Conn, marks []Marked, current []bool) error {
	for _, m := range marks {
		cn.Command("PEXPIRETIME", m.Frame.Count())
	}
	if err := cn.Flush(); err != nil {
		return err
	}
	var refused error
	for i, m := range marks {
		reply, err := cn.Reply(0)
		if err != nil && resp.CodeOf(err) == "" {
			return err
		} else if err != nil {
			refused = err
		}
		current[i] = reply == m.at()
	}
	return refused
}
