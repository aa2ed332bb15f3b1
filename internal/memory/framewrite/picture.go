package framewrite

import (
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/images"
)

// PictureOf returns the content of the file name as one size of a frame. If size is empty, data
// must be exactly one picture, whose header gives the size. Otherwise data is taken as it is.
func PictureOf(data []byte, name, size string) (Size, error) {
	if len(data) == 0 {
		return Size{}, wire.Errorf(wire.CodeInvalidArgument, "%s is empty: a frame needs at least one byte", name)
	}
	if len(data) > wire.MaxFrame {
		return Size{}, wire.Errorf(wire.CodeTooLarge, "%s is larger than %d MiB", name, wire.MaxFrame>>20)
	}
	if size == "" {
		img, err := images.Only(data)
		if err != nil {
			return Size{}, wire.InField("size", wire.Errorf(wire.CodeInvalidArgument, "%s: %v; or give --size WxH", name, err))
		}
		size, data = img.Size(), img.Data
	}
	return Size{Name: size, Data: data}, nil
}
