package s3

import (
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

// listMemory covers one page of a listing and its XML.
const listMemory = 4 << 20

// reservation is a call's share of Config.Memory.
type reservation interface {
	Resize(int64) error
	Release()
}

// reserve sets the memory that the call holds until it ends. It releases its share before it
// waits for a larger one, so that waiting calls cannot block each other.
//
// Errors: ErrOverloaded.
func (c *call) reserve(bytes int64) error {
	if c.memory != nil && c.memory.Resize(bytes) == nil {
		return nil
	}
	c.release()
	share, err := c.cfg.Memory.Wait(c.ctx, bytes)
	if err == nil {
		c.memory = share
	}
	return err
}

func (c *call) release() {
	if c.memory != nil {
		c.memory.Release()
	}
}

// copyMemory covers a reader and an upload into the call's bucket. A negative size means unknown.
func (c *call) copyMemory(size int64) int64 {
	return web.DownloadMemory + web.UploadMemory(c.cfg.Store.View(), wire.FrameDBID(c.bucket), size)
}

// documentMemory covers an XML body and its parsed form. A negative size means unknown.
func documentMemory(size int64) int64 { return web.BufferMemory(8 * size) }
