package links

import (
	"context"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

const (
	// wholeSketch is the size up to which a sketch covers each byte.
	wholeSketch = 1 << 20
	// The sketch of a larger file covers this many pieces of this size, from its start to its end.
	sketchPieces, sketchPiece = 4, 64 << 10
)

// Sketch describes a linked file as it is now, and returns a checksum whose cost does not grow with the file. Two
// files with different sketches have different bytes. The sketch of a small file is its true checksum.
//
// Errors: ErrNotFound, and those of a read.
func (s *Service) Sketch(ctx context.Context, bucket wire.FrameDBID, key objects.Key) (objects.Info, objects.Sum, error) {
	l := s.linkOf(bucket, key)
	if l == nil {
		return objects.Info{}, objects.Sum{}, errNotFound(key)
	}
	stat, err := l.stat(ctx, key)
	if err != nil {
		return objects.Info{}, objects.Sum{}, err
	}

	if stat.Size <= wholeSketch {
		sum, err := l.objectOf(stat).checksum(ctx)
		return stat.Info, sum, err
	}

	summer := objects.NewSummer()
	for i := range int64(sketchPieces) {
		piece := l.objectOf(stat)
		piece.Section(i*(stat.Size-sketchPiece)/(sketchPieces-1), sketchPiece)

		sum, err := piece.checksum(ctx)
		if err != nil {
			return stat.Info, objects.Sum{}, err
		}
		summer.Write(sum[:])
	}
	return stat.Info, summer.Sum(), nil
}
