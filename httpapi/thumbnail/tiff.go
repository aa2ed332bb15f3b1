package thumbnail

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"image/color"

	"golang.org/x/image/tiff"

	"github.com/framedb/framedb/internal/lib/images"
)

// Tags of TIFF.
const (
	tagSubfileType  = 254 // its lowest bit marks a preview
	tagWidth        = 256
	tagHeight       = 257
	tagOrientation  = 274
	tagChannels     = 277
	tagRowsPerStrip = 278
	tagPlanar       = 284 // 2 if each channel is stored by itself
	tagTileWidth    = 322
	tagTileHeight   = 323
	tagExtraSamples = 338 // 0 if a further channel is not alpha
)

var (
	// errRaw is returned for a TIFF whose first picture is a preview. Boxes would not fit it.
	errRaw = errors.New("it is a camera's RAW file")
	// errRareTIFF is returned by decode for a variant that package tiff does not read.
	errRareTIFF = errors.New("this variant of TIFF is not supported")
)

func isTIFF(data []byte) bool {
	return bytes.HasPrefix(data, []byte("II*\x00")) || bytes.HasPrefix(data, []byte("MM\x00*"))
}

// openTIFF prepares the first page of a TIFF.
func openTIFF(data []byte) (picture, error) {
	tags := firstTags(data)
	h := images.Header{Width: tags[tagWidth], Height: tags[tagHeight], Orientation: tags[tagOrientation]}
	if h.Orientation < 1 || h.Orientation > 8 {
		h.Orientation = 1
	}

	switch {
	case h.Width == 0 || h.Height == 0:
		return picture{}, errors.New("its header is broken or cut off")
	case tags[tagSubfileType]&1 != 0, string(data[8:10]) == "CR": // the latter is Canon's
		return picture{}, errRaw
	}

	config, err := tiff.DecodeConfig(bytes.NewReader(data))
	if err != nil || (tags[tagPlanar] == 2 && tags[tagChannels] > 1) {
		return picture{Header: h, decode: func() (rowReader, error) { return nil, errRareTIFF }}, nil
	}

	h.Width, h.Height = config.Width, config.Height
	return picture{Header: h, memory: tiffMemory(h, config.ColorModel, tags), decode: func() (rowReader, error) {
		img, err := tiff.Decode(bytes.NewReader(data))
		if _, isRare := errors.AsType[tiff.UnsupportedError](err); isRare {
			err = fmt.Errorf("%w: %w", errRareTIFF, err)
		}
		return rowsOf(img), err
	}}, nil
}

// tiffMemory returns the bytes that package tiff takes: the pixels, the places of the blocks, and a buffer for one
// strip or tile. It unpacks up to eight bytes for each pixel into that, which doubles as it grows.
func tiffMemory(h images.Header, model color.Model, tags map[uint16]int) int64 {
	bytesPerPixel := int64(2)
	switch model {
	case color.RGBAModel, color.NRGBAModel:
		bytesPerPixel = 4
	case color.RGBA64Model, color.NRGBA64Model:
		bytesPerPixel = 8
	}

	block := images.Header{Width: h.Width, Height: min(h.Height, cmp.Or(tags[tagRowsPerStrip], h.Height))}
	if tags[tagTileWidth] != 0 {
		block = images.Header{Width: tags[tagTileWidth], Height: tags[tagTileHeight]}
	}
	return pixelsOf(h)*bytesPerPixel + pixelsOf(h)/4 + 3*8*pixelsOf(block)
}

// firstTags returns the tags of the first directory that have one number. It returns none if a tag that sizes
// the decoder's buffers has another form, because the decoder would still read it.
func firstTags(data []byte) map[uint16]int {
	const short, long, entryBytes = 3, 4, 12
	if len(data) < 10 {
		return nil
	}
	var order binary.ByteOrder = binary.BigEndian
	if data[0] == 'I' {
		order = binary.LittleEndian
	}
	start := int64(order.Uint32(data[4:]))
	if start+2 > int64(len(data)) {
		return nil
	}

	tags := map[uint16]int{}
	entries := data[start+2:]
	for n := order.Uint16(data[start:]); n > 0 && len(entries) >= entryBytes; n-- {
		tag, kind, count := order.Uint16(entries), order.Uint16(entries[2:]), order.Uint32(entries[4:])
		switch {
		case count == 1 && kind == short:
			tags[tag] = int(order.Uint16(entries[8:]))
		case count == 1 && kind == long:
			tags[tag] = int(order.Uint32(entries[8:]))
		case tag == tagRowsPerStrip || tag == tagTileWidth || tag == tagTileHeight:
			return nil
		}
		entries = entries[entryBytes:]
	}
	return tags
}
