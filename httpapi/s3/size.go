package s3

import (
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// sampledParts is how many of the preceding parts show the size of an upload's parts. It is above
// the number that clients send at once, so some of them have arrived.
const sampledParts = 32

// checkSize refuses an object that is too large for the call's bucket.
func (c *call) checkSize(size int64) error {
	return c.cfg.Guard.CheckSize(wire.FrameDBID(c.bucket), size)
}

// checkPartSize refuses a part with which the stored parts of its upload exceed the largest object.
// Parts that are still on their way do not count, so the completion checks again.
func (c *call) checkPartSize(key objects.Key, size int64) error {
	size = max(size, 0)
	if err := c.checkSize(size); err != nil {
		return err
	}

	// To list all parts for each of 10,000 would take minutes, so an estimate comes first.
	if isFar, err := c.isFarFromLimit(partNumber(key), size); isFar || err != nil {
		return err
	}

	err := eachObject(c.ctx, c.store.Hidden(), c.uploadID().partsPrefix(), func(part *objects.Info) {
		if part.Key != key {
			size += part.Size
		}
	})
	if err != nil {
		return err
	}
	return c.checkSize(size)
}

// isFarFromLimit reports whether the upload would fit if each part up to the last known one were as large as the
// largest of them. Clients send parts of one size, or growing ones, and then a smaller last one.
func (c *call) isFarFromLimit(number int, size int64) (bool, error) {
	id := c.uploadID()
	near := objects.ListOptions{Prefix: id.partsPrefix(), After: string(id.partKey(max(number-1-sampledParts, 0))), Limit: 2 * sampledParts}

	page, err := c.store.Hidden().ListSorted(c.ctx, near)
	if err != nil || len(page.Objects) == 0 {
		return false, err
	}

	for _, part := range page.Objects {
		number, size = max(number, partNumber(part.Key)), max(size, part.Size)
	}
	return c.checkSize(int64(number)*size) == nil, nil
}
