package ingest

import (
	"github.com/zeebo/xxh3"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// Token returns the frame's deduplication token: a hash of its source, its ID (or else its
// key) and its data. XXH3 guards against accidents, not against an attacker.
func (f *Frame) Token(source wire.SourceID) frames.FrameToken {
	h := xxh3.New128()
	write := func(s string) {
		h.WriteString(s)
		h.Write([]byte{0})
	}
	write(string(source))
	if f.ID != "" {
		write("id " + string(f.ID))
	} else {
		write(f.Key.String())
	}
	for _, size := range f.Sizes {
		write(size.Name)
		sum := xxh3.Hash128(size.Data).Bytes()
		h.Write(sum[:])
	}
	return h.Sum128().Bytes()
}
