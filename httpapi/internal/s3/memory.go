package s3

import (
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/httpapi/internal/web"
)

// listMemory covers one page of a listing and its XML.
const listMemory = 4 << 20

// reservation is a call's share of Config.Memory.
type reservation interface {
	Resize(int64) error
	Release()
}

// reserve sets the memory that the call holds until it ends.
//
// Errors: ErrOverloaded.
func (c *call) reserve(bytes int64) error {
	if c.memory != nil {
		return c.memory.Resize(bytes)
	}
	share, err := c.cfg.Memory.Take(bytes)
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

// In the following functions, a negative size means unknown.

func downloadMemory(_ *objects.Range, size int64) int64 {
	return min(max(size, 0)+web.LeastMemory, web.DownloadMemory)
}

func copyMemory(size int64) int64 { return web.UploadMemory(size) + downloadMemory(nil, size) }

// documentMemory covers an XML body and its parsed form.
func documentMemory(size int64) int64 { return web.UploadMemory(8 * size) }
