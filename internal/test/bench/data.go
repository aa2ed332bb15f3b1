package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// sizeLabel is the size name used for frames that have a single size.
const sizeLabel = "608x608"

// measureData compares reads and writes with go-redis.
func measureData(b *bench) {
	n := b.startNode()
	for _, to := range []*target{n.tcp, n.unix} {
		for _, size := range []int{1 << 10, 100 << 10, 1 << 20, 6 << 20} {
			b.compareData(to, size)
		}
	}
	b.compareInMemory(n)
}

func (b *bench) compareData(to *target, size int) {
	c := comparison{goal: 1, bytes: size, before: to.redial}
	small := size < 1<<20
	if small { // with large frames, the garbage collection before a turn takes too long
		c.turn = shortTurn
	}
	run := func(verb, peer string, items int, ours, theirs func() error) {
		c.name, c.peer = fmt.Sprintf("%s %s, %s", verb, sizeName(size), to.transport), "go-redis "+peer
		c.ours, c.theirs = b.serial(items, ours), b.serial(items, theirs)
		b.compare(c)
	}
	one, buffer := b.store(to, 1, size), newBuffer(size)
	run("read", "GetToBuffer", 1,
		func() error { return to.get(b.ctx, one, size) },
		func() error { return to.getToBuffer(b.ctx, one[0], buffer) })
	pairs := []frames.Pair{{Key: one[0], Value: newData(size)}}
	run("write", "Set", 1,
		func() error { return to.framedb.Put(b.ctx, pairs, frames.PutOptions{}) },
		func() error { return to.redis.Set(b.ctx, one[0], pairs[0].Value, 0).Err() })
	if small {
		many := b.store(to, 16, size)
		run("read 16 ×", "pipelined Get", len(many),
			func() error { return to.get(b.ctx, many, size) },
			func() error { return to.pipelinedGet(b.ctx, many, size) })
	}
}

// store writes n frames and returns their data keys.
func (b *bench) store(to *target, n, size int) (keys []string) {
	for i := range n {
		keys = append(keys, wire.NewFrameKey(benchSource, uint64(size), 0, uint64(i)).Data(sizeLabel))
		check(to.redis.Set(b.ctx, keys[i], newData(size), 0).Err())
	}
	return keys
}

func (t *target) get(ctx context.Context, keys []string, size int) error {
	batch, err := t.framedb.Get(ctx, keys...)
	if err != nil {
		return err
	}
	defer batch.Release()
	for _, f := range batch.Frames {
		err = cmp.Or(err, verify(f.Data, size))
	}
	return err
}

// newBuffer leaves room for the reply's line end, which saves go-redis a system call.
func newBuffer(size int) []byte { return make([]byte, size, size+2) }

func (t *target) getToBuffer(ctx context.Context, key string, buffer []byte) error {
	n, err := t.redis.GetToBuffer(ctx, key, buffer[:cap(buffer)]).Result()
	if err != nil {
		return err
	}
	return verify(buffer[:n], len(buffer))
}

func (t *target) pipelinedGet(ctx context.Context, keys []string, size int) error {
	pipe := t.redis.Pipeline()
	for _, key := range keys {
		pipe.Get(ctx, key)
	}
	replies, err := pipe.Exec(ctx)
	for _, reply := range replies {
		data, _ := reply.(*redis.StringCmd).Bytes() // Exec has returned the first error
		err = cmp.Or(err, verify(data, size))
	}
	return err
}
