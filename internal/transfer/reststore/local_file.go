package reststore

import (
	"context"
	"errors"
	"io"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/transfer/localconn"
)

// passedFile is an *os.File, except in tests.
type passedFile interface {
	io.ReaderAt
	io.Closer
}

// fileObject reads a file that the agent has passed, and verifies each piece before it returns any of its bytes.
// After a wrong or late piece it continues over HTTP, where the agent reads another copy or marks the damage.
type fileObject struct {
	rest *object    // its position is that of the next piece
	file passedFile // nil after the last piece, and after a wrong or late one
	// sums has the checksums of the blocks from the next piece on. Without any, the object is one piece.
	sums      []byte
	buffer    *buffers.Buffer
	isSection bool
}

func (o *fileObject) Info() objects.Info { return o.rest.info }

// Checked is true, although the bytes are not in memory. The agent has tied sums to the object's checksum.
func (o *fileObject) Checked() bool { return true }

// Section leaves a range to the agent, as openRange does.
func (o *fileObject) Section(off, n int64) {
	o.closeFile()
	o.isSection = true
	o.rest.Section(off, n)
}

func (o *fileObject) Next(ctx context.Context) ([]byte, error) {
	off, end := o.rest.off, o.rest.end
	switch {
	case o.isSection:
		return o.rest.Next(ctx)
	case off >= end:
		return nil, io.EOF
	case ctx.Err() != nil:
		return nil, broken(ctx, ctx.Err())
	}

	size := end - off
	if len(o.sums) > 0 {
		size = min(size, pieceSize)
	}
	if o.buffer == nil {
		o.buffer = o.rest.b.bufs.Get(int(size))
	}

	isRead := o.readFile(ctx, size)
	piece := o.buffer.Bytes[:size]
	if !isRead {
		if err := o.download(ctx, piece); err != nil {
			return nil, err
		}
	}

	o.sums = o.sums[min(len(o.sums), pieceSize/bodies.BlockSize*bodies.SumSize):]
	return piece, nil
}

func (o *fileObject) isRight(piece []byte) bool {
	if len(o.sums) == 0 {
		return objects.SumOf(piece) == o.rest.info.Sum
	}
	return bodies.Verify(piece, o.sums)
}

// readFile reports whether it has read the right bytes of the next piece into the buffer. It may replace the buffer.
func (o *fileObject) readFile(ctx context.Context, size int64) bool {
	if o.file == nil {
		return false
	}

	b, piece := o.rest.b, o.buffer.Bytes[:size]
	err := b.local.ReadFile(ctx, b.id, o.file, piece, o.rest.off)
	if errors.Is(err, localconn.ErrAbandoned) {
		o.buffer = b.bufs.Get(int(size))
	}
	if err != nil || !o.isRight(piece) {
		o.closeFile()
		return false
	}

	o.rest.off += size
	if o.rest.off == o.rest.end {
		o.closeFile()
	}
	return true
}

func (o *fileObject) download(ctx context.Context, piece []byte) error {
	for filled := 0; filled < len(piece); {
		n, err := o.rest.read(ctx, piece[filled:])
		if err != nil {
			return err
		}
		filled += n
	}

	if !o.isRight(piece) {
		return wire.Errorf(wire.CodeCorrupt, "object %q is damaged: checksum mismatch", o.rest.info.Key)
	}
	return nil
}

func (o *fileObject) closeFile() {
	if o.file != nil {
		o.file.Close()
		o.file = nil
	}
}

func (o *fileObject) Close() error {
	o.closeFile()
	o.rest.b.bufs.Put(o.buffer)
	o.buffer = nil
	return o.rest.Close()
}
