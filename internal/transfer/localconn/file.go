package localconn

import (
	"context"
	"errors"
	"io"
	"os"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/hang"
	"github.com/framedb/framedb/internal/lib/localfile"
)

// maxDiskRead is how many bytes of a file share a time limit.
const maxDiskRead = 1 << 20

// ErrAbandoned is returned when a read of a file is still in progress. That read may write to its buffer at
// any later time, so the caller must never use the buffer again.
var ErrAbandoned = errors.New("the read of the object's file was abandoned")

// ReadFile fills buffer from a file that the agent has passed for an instance. Nothing can cancel a call to a disk,
// so ReadFile leaves it behind when ctx ends, or after Patience. In the second case, the next calls use HTTP.
//
// Errors: ErrAbandoned, and those of the file.
func (p *Pool) ReadFile(ctx context.Context, id wire.FrameDBID, file io.ReaderAt, buffer []byte, offset int64) error {
	for len(buffer) > 0 {
		n := 0
		if onDisk, isFile := file.(*os.File); isFile {
			n = localfile.ReadCached(onDisk, buffer, offset)
		}
		if n == 0 {
			n = min(len(buffer), maxDiskRead)
			if err := p.readDisk(ctx, id, file, buffer[:n], offset); err != nil {
				return err
			}
		}
		buffer, offset = buffer[n:], offset+int64(n)
	}
	return nil
}

func (p *Pool) readDisk(ctx context.Context, id wire.FrameDBID, file io.ReaderAt, buffer []byte, offset int64) error {
	var readErr error
	guard := hang.Guard{Limit: p.Patience}

	switch guard.Do(ctx, func() { _, readErr = file.ReadAt(buffer, offset) }) {
	case nil:
		return readErr
	case hang.ErrStalled:
		p.pause(id)
	}
	return ErrAbandoned
}
