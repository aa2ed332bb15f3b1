package frames

import (
	"context"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framewrite"
)

// maxDescriptor is more than the length of any descriptor, in bytes.
const maxDescriptor = 8 << 10

// Descriptor stands in Redis for the data of a frame of a local source, which is in the shared
// memory of one agent. A data key of the same frame is newer, and takes precedence.
type Descriptor = framewrite.Descriptor

// DescriptorKey returns the key of a frame's [Descriptor].
func DescriptorKey(frame wire.FrameKey) string { return framewrite.DescriptorKey(frame) }

// ParseDescriptor returns the zero Descriptor for a value that is none.
func ParseDescriptor(value []byte) Descriptor { return framewrite.ParseDescriptor(value) }

// Descriptors returns the descriptor of each frame. It is zero if the frame is gone or has
// none.
func (c *Cluster) Descriptors(ctx context.Context, frames ...wire.FrameKey) ([]Descriptor, error) {
	var keys []string
	for _, frame := range frames {
		keys = append(keys, DescriptorKey(frame), frame.Count()) // a descriptor briefly outlasts its count
	}
	batch, err := c.Get(ctx, keys...)
	if err != nil {
		return nil, err
	}
	defer batch.Release()
	all := make([]Descriptor, len(frames))
	for i := range all {
		if !batch.Frames[2*i+1].Missing {
			all[i] = ParseDescriptor(batch.Frames[2*i].Data)
		}
	}
	return all, nil
}
