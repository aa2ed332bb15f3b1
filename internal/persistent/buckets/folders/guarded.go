package folders

import (
	"context"
	"io"
	"os"
	"time"

	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/lib/hang"
	"github.com/framedb/framedb/internal/lib/localfile"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// diskLimit is how long a member's read waits for its own disk. A false alarm costs only a read over the network.
const diskLimit = 5 * time.Second

// ownCopy is the folder of the member on this node. Its reads fail while the disk hangs, so that they
// go on with another member. Writes need no watchdog, because a put waits for only two members.
type ownCopy struct {
	bodies.Store
	guard   *hang.Guard
	buffers *buffers.Pool
}

// Guarded returns a member's folder as the store that its database gets.
func (s *Service) Guarded(dir *Dir) bodies.Store {
	return ownCopy{Store: dir, guard: &s.disk, buffers: s.cfg.Buffers}
}

// Guard returns the guard of the calls to this node's disk.
func (s *Service) Guard() *hang.Guard { return &s.disk }

func errDiskHangs() error {
	return bodies.Transient("this node's disk has not answered for %v", diskLimit)
}

// Open implements bodies.Store.
func (c ownCopy) Open(ctx context.Context, s bodies.Section) (io.ReadCloser, error) {
	if c.guard.Hangs() {
		return nil, errDiskHangs()
	}

	open := func(context.Context, *hang.Watch) (io.ReadCloser, error) { return c.Store.Open(ctx, s) }
	body, err := c.guard.Call(context.Background(), open)
	if err == hang.ErrStalled {
		return nil, errDiskHangs()
	} else if err != nil {
		return nil, err
	}
	return &ownBody{from: c, body: body}, nil
}

type ownBody struct {
	from ownCopy
	body io.ReadCloser // nil once a read has been abandoned, which then closes it
}

// diskRead is the result of one read. The guard closes its body if it comes too late.
type diskRead struct {
	io.Closer
	n   int
	err error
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

	read, err := b.from.guard.Call(context.Background(), func(context.Context, *hang.Watch) (diskRead, error) {
		n, err := body.Read(piece)
		return diskRead{Closer: body, n: n, err: err}, nil
	})
	if err != nil {
		b.body = nil
		return 0, errDiskHangs()
	}

	copy(p, piece[:read.n])
	b.from.buffers.Put(buffer)
	return read.n, read.err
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
