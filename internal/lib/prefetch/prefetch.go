// Package prefetch serves objects.ListOptions.Prefetch for the backends. A backend reads the small objects of a
// page in one round trip, where a get of each would take one for every object.
package prefetch

import (
	"bytes"

	"github.com/framedb/framedb/client/objects"
)

const (
	// MaxObject is the size of the largest object that is prefetched.
	MaxObject = 128 << 10
	// MaxBytes bounds the bytes that one listing reads.
	MaxBytes = 2 << 20
)

// Read reads what is stored under the keys of some objects, and calls found for each. It may leave out
// those that have another size now. found does not keep data.
type Read func(small []objects.Info, found func(key objects.Key, data []byte)) error

// Fill fills b, unless it is nil, for a page of a listing.
func Fill(b *objects.Prefetched, page []objects.Info, read Read) error {
	if b == nil {
		return nil
	}

	var small []objects.Info
	var size int64
	listed := map[objects.Key]*objects.Info{}
	for i := range page {
		o := &page[i]
		if o.Foreign || o.Damaged || o.Linked || o.Size > MaxObject {
			continue
		}

		size += o.Size
		if size > MaxBytes {
			b.Left = len(page) - i
			break
		}
		small = append(small, *o)
		listed[o.Key] = o
	}
	if len(small) == 0 {
		return nil
	}

	b.Data = make(map[objects.Key][]byte, len(small))
	return read(small, func(key objects.Key, data []byte) {
		if o := listed[key]; o != nil && o.Size == int64(len(data)) && o.Sum == objects.SumOf(data) {
			b.Data[key] = bytes.Clone(data)
		}
	})
}
