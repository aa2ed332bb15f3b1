package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"log/slog"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	size         = "64x64"
	pauseBetween = 50 * time.Millisecond
	frameBytes   = 4 << 10
)

// camera writes and reads the frames of one source. Writer and reader have separate
// clients, like two programs.
type camera struct {
	source         wire.SourceID
	restarts       uint64 // makes the keys unique to this process
	writer, reader *client.FrameDB
	journal        *journal
	log            *slog.Logger
	written        chan uint64 // acknowledged and not read yet
}

func (c *camera) key(n uint64) wire.FrameKey { return wire.NewFrameKey(c.source, 0, c.restarts, n) }

// picture returns the content of frame n.
func picture(n uint64) []byte {
	sum := sha256.Sum256([]byte{byte(n), byte(n >> 8), byte(n >> 16), byte(n >> 24)})
	return bytes.Repeat(sum[:], frameBytes/len(sum))
}

// write stores frames in sequence. Each write waits for a replica, so an acknowledged
// frame must survive the master's death. A failed write is retried, and the reader learns
// only of acknowledged frames.
func (c *camera) write(ctx context.Context) {
	for n := uint64(0); ; n++ {
		for {
			_, err := c.writer.PutFrame(ctx, c.key(n), map[string][]byte{size: picture(n)}, frames.PutOptions{Replicas: 1})
			if err == nil {
				break
			}
			c.failed("write", n, err)
			if !retry.Sleep(ctx, pauseBetween) {
				return
			}
		}
		c.journal.wrote()
		select {
		case c.written <- n:
		case <-ctx.Done():
			return
		}
		if !retry.Sleep(ctx, pauseBetween) {
			return
		}
	}
}

// read verifies and decrements each acknowledged frame.
func (c *camera) read(ctx context.Context) {
	for {
		select {
		case n := <-c.written:
			for !c.readOne(ctx, n) {
				if !retry.Sleep(ctx, pauseBetween) {
					return
				}
			}
		case <-ctx.Done():
			return
		}
	}
}

// readOne reports whether the read of frame n completed, even if the frame was lost or
// changed.
func (c *camera) readOne(ctx context.Context, n uint64) bool {
	cluster, _, err := c.reader.Cluster(ctx, c.source)
	if err != nil {
		c.failed("find", n, err)
		return false
	}
	master, socket, err := cluster.Master(ctx)
	if err != nil {
		c.failed("find the master", n, err)
		return false
	}
	batch, err := c.reader.GetFramesFrom(ctx, c.source, []string{c.key(n).Data(size)})
	if err != nil {
		c.failed("read", n, err)
		return false
	}
	defer batch.Release()
	f := batch.Frames[0]
	if f.Missing || !bytes.Equal(f.Data, picture(n)) {
		c.log.Error("an acknowledged frame is not as it was written", "frame", n, "missing", f.Missing, "master", master)
	}
	c.journal.read(f.Missing, !f.Missing && !bytes.Equal(f.Data, picture(n)), master, socket)
	_, err = c.reader.DecrBatchKeys(ctx, c.source, []wire.Decrement{{Key: c.key(n).Count(), By: 1, Sizes: []string{size}}})
	if err != nil {
		c.failed("count down", n, err) // the frame stays until the cluster is removed
	}
	return true
}

func (c *camera) failed(desc string, n uint64, err error) {
	c.log.Warn("cannot "+desc, "frame", n, "err", err)
	c.journal.failed(desc, err)
}
