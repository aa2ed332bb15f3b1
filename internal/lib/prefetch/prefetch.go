// Package prefetch lets the agent ask a listing for the bytes of its small objects too. The
// backend reads them in one round trip, where a get of each would take one for every object.
package prefetch

import (
	"bytes"
	"context"

	"github.com/framedb/framedb/client/objects"
)

const (
	// MaxObject is the size of the largest object that is prefetched.
	MaxObject = 128 << 10
	// MaxBytes bounds the bytes of a Batch.
	MaxBytes = 2 << 20
)

// Batch receives the bytes for one call of Store.ListSorted, or of Store.List on a database. It is not safe for concurrent use.
type Batch struct {
	// Data has the objects whose bytes match the listed size and checksum. The caller gets each other
	// object by itself, and so learns whether it is large, foreign, linked, damaged, replaced or deleted.
	Data map[objects.Key][]byte
	// Left counts the objects at the end of the page that were not considered, because the batch was full.
	Left int
}

type key struct{}

// With returns a context that makes a sorted listing fill the batch.
func With(ctx context.Context, b *Batch) context.Context { return context.WithValue(ctx, key{}, b) }

// Read reads what is stored under the keys of some objects, and calls found for each. It may leave out
// those that have another size now. found does not keep data.
type Read func(small []objects.Info, found func(key objects.Key, data []byte)) error

// Fill fills the batch of ctx, if there is one, for a page of a listing.
func Fill(ctx context.Context, page []objects.Info, read Read) error {
	b, wanted := ctx.Value(key{}).(*Batch)
	if !wanted {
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
