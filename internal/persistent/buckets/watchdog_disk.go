package buckets

import (
	"context"
	"io"
	"os"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/lib/localfile"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// diskLimit is how long a member's read waits for its own disk. A false alarm costs only a read over the network.
const diskLimit = 5 * time.Second

// diskWatchdog lets callers leave a call to this node's disk, which nothing can cancel.
type diskWatchdog struct {
	abandoned atomic.Int64 // the calls that have yet to return
}

// hangs reports whether a call has outlasted diskLimit, and has not returned. Each further one would hold a thread too.
func (d *diskWatchdog) hangs() bool { return d.abandoned.Load() > 0 }

// run reports whether call has returned within diskLimit. If not, its goroutine stays until it does, and then calls discard.
func (d *diskWatchdog) run(call, discard func()) (isDone bool) {
	done, left := make(chan struct{}), make(chan struct{})
	go func() {
		call()

		select {
		case done <- struct{}{}:
		case <-left:
			discard()
			d.abandoned.Add(-1)
		}
	}()

	select {
	case <-done:
		return true
	case <-time.After(diskLimit):
		d.abandoned.Add(1)
		close(left)
		return false
	}
}

// ownCopy is the folder of the member on this node. Its reads fail while the disk hangs, so that they
// go on with another member. Writes need no watchdog, because a put waits for only two members.
type ownCopy struct {
	bodies.Store
	dog     *diskWatchdog
	buffers *buffers.Pool
}

func errDiskHangs() error { return transient("this node's disk has not answered for %v", diskLimit) }

// Open implements bodies.Store.
func (c ownCopy) Open(ctx context.Context, s bodies.Section) (io.ReadCloser, error) {
	var body io.ReadCloser
	var err error

	open := func() { body, err = c.Store.Open(ctx, s) }
	discard := func() {
		if err == nil {
			body.Close()
		}
	}
	if c.dog.hangs() || !c.dog.run(open, discard) {
		return nil, errDiskHangs()
	}

	if err != nil {
		return nil, err
	}
	return &ownBody{from: c, body: body}, nil
}

type ownBody struct {
	from ownCopy
	body io.ReadCloser // nil once a read has been abandoned, which then closes it
}

func (b *ownBody) Read(p []byte) (int, error) {
	body := b.body
	if body == nil {
		return 0, errDiskHangs()
	}
	if n := readCached(body, p); n > 0 {
		return n, nil
	}

	// An abandoned read must not write into p, which then has the bytes of another member.
	buffer := b.from.buffers.Get(len(p))
	piece := buffer.Bytes[:len(p)]

	var n int
	var err error
	if !b.from.dog.run(func() { n, err = body.Read(piece) }, func() { body.Close() }) {
		b.body = nil
		return 0, errDiskHangs()
	}

	copy(p, piece[:n])
	b.from.buffers.Put(buffer)
	return n, err
}

func (b *ownBody) Close() error {
	if b.body == nil {
		return nil
	}
	return b.body.Close()
}

// readCached reads those of a body's next bytes that need no call to the disk.
func readCached(body io.Reader, p []byte) int {
	const atPosition = -1

	switch file := body.(type) {
	case *os.File:
		return localfile.ReadCached(file, p, atPosition)
	case lastRead:
		return localfile.ReadCached(file.File, p, atPosition)
	}
	return 0
}
