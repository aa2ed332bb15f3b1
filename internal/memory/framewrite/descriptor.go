package framewrite

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framekeys"
)

// Descriptor stands in Redis for the data of a frame of a local source, which is in the
// shared memory of one agent. Only that agent makes one. A data key of the same frame is
// newer than the descriptor, and takes precedence.
type Descriptor struct {
	Node wire.NodeName `json:"node"`
	// ID names the data at that agent. It is never used for other data.
	ID     string `json:"id"`
	Format string `json:"format,omitempty"`
	// Sizes maps each size to its length in bytes.
	Sizes map[string]int64 `json:"sizes"`
}

// DescriptorKey returns the key of a frame's [Descriptor]. A write that has this key among
// its pairs announces the descriptor's sizes, and deletes their data keys.
func DescriptorKey(frame wire.FrameKey) string { return framekeys.DescriptorPrefix + frame.String() }

// ParseDescriptor returns the zero Descriptor for a value that is none.
func ParseDescriptor(value []byte) (d Descriptor) {
	if len(value) == 0 || json.Unmarshal(value, &d) != nil || d.ID == "" || framekeys.CheckSizes(slices.Collect(maps.Keys(d.Sizes))...) != nil {
		return Descriptor{}
	}
	return d
}

// Has reports whether the descriptor stands for a data key of its frame.
func (d *Descriptor) Has(key string) bool {
	_, size, _ := wire.ParseDataKey(key)
	_, ok := d.Sizes[size]
	return ok
}

// FormatOf returns the format that a reader by key would get if the data were in
// Redis.
func (d *Descriptor) FormatOf(key string, data []byte) string {
	if len(NeedRecord([]Pair{{Key: key, Value: data}}, d.Format)) == 0 {
		return ""
	}
	return FormatOfExpiry(expiryOfFormat(d.Format))
}

// SizesOf returns the frame of pairs, and its sizes from the data keys or the
// descriptor.
func SizesOf(pairs []Pair) (frame wire.FrameKey, sizes []string) {
	for _, pair := range pairs {
		if f, size, isData := wire.ParseDataKey(pair.Key); isData {
			frame, sizes = f, append(sizes, size)
		} else if f, isDescriptor := framekeys.ParseDescriptorKey(pair.Key); isDescriptor {
			frame, sizes = f, slices.AppendSeq(sizes, maps.Keys(ParseDescriptor(pair.Value).Sizes))
			slices.Sort(sizes)
		}
	}
	return frame, sizes
}
