package bodies

import (
	"encoding/binary"
	"slices"

	"github.com/zeebo/xxh3"
)

const (
	// BlockSize is how many bytes of a body share a checksum. A range is read in whole blocks.
	BlockSize = 64 << 10
	// SumSize is the size of a block's checksum: xxh3-64 with seed 0, most significant byte first.
	SumSize = 8
)

// Summer computes the checksum of each block that is written to it. The zero value is ready for use.
type Summer struct {
	sums    []byte
	partial *xxh3.Hasher // of the block that has begun
	filled  int          // the bytes in partial
}

// Write never fails.
func (s *Summer) Write(p []byte) (int, error) {
	if s.partial == nil {
		s.partial = xxh3.New()
	}

	for rest := p; len(rest) > 0; {
		n := min(len(rest), BlockSize-s.filled)
		s.partial.Write(rest[:n])
		s.filled += n
		rest = rest[n:]

		if s.filled == BlockSize {
			s.endBlock()
		}
	}
	return len(p), nil
}

func (s *Summer) endBlock() {
	s.sums = binary.BigEndian.AppendUint64(s.sums, s.partial.Sum64())
	s.partial.Reset()
	s.filled = 0
}

// Finish ends the last block, and returns the checksums of all blocks.
func (s *Summer) Finish() []byte {
	if s.filled > 0 {
		s.endBlock()
	}
	return s.sums
}

// Verify reports whether data has the first checksums of sums. data begins with a block, and ends
// with a block or with the body.
func Verify(data, sums []byte) bool {
	for block := range slices.Chunk(data, BlockSize) {
		if len(sums) < SumSize || xxh3.Hash(block) != binary.BigEndian.Uint64(sums) {
			return false
		}
		sums = sums[SumSize:]
	}
	return true
}
