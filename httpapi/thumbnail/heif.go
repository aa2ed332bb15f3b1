package thumbnail

import (
	"bytes"
	"errors"
	"fmt"
	"image"
	"regexp"

	"github.com/framedb/framedb/internal/lib/images"
)

// HEIC and AVIF are the container HEIF around frames of HEVC or AV1. A phone's photo is a grid of such frames.
// Few versions of ffmpeg read that container, but all decode the frames. So this file takes them out.

// maxPieces bounds the NAL units of all tiles. A few bytes can list the same tile any number of times.
const maxPieces = 1 << 16

var heifBrand = regexp.MustCompile(`^ftyp(hei|hev|mif1|msf1|avi)`)

func isHEIF(data []byte) bool { return len(data) >= 12 && heifBrand.Match(data[4:12]) }

// openHEIF returns the primary image of a file. Its data is not copied.
func openHEIF(data []byte) (images.Photo, error) {
	file, err := readHEIF(data)
	if err != nil {
		return images.Photo{}, err
	}

	primary := file.item(file.primary)
	photo := images.Photo{Grid: image.Pt(1, 1), Visible: image.Rectangle{Max: primary.size()}, Orientation: primary.orientation()}
	tiles := []uint64{file.primary}
	if primary.kind == "grid" {
		layout := cursor{rest: file.content(primary)}
		layout.number(2) // the version and the flags
		photo.Grid.Y = int(layout.number(1)) + 1
		photo.Grid.X = int(layout.number(1)) + 1
		tiles = primary.tiles
	}
	if len(tiles) != photo.Grid.X*photo.Grid.Y {
		return photo, errBrokenHEIF
	}

	first := file.item(tiles[0])
	photo.Tile = first.size()
	photo.Visible = primary.aperture(photo.Visible)
	covered := image.Rect(0, 0, photo.Tile.X*photo.Grid.X, photo.Tile.Y*photo.Grid.Y)
	if photo.Visible.Empty() || !photo.Visible.In(covered) {
		return photo, errBrokenHEIF
	}

	var appendTile func(pieces [][]byte, tile *heifItem, content []byte) [][]byte
	switch first.kind {
	case "hvc1":
		photo.Format, appendTile = images.PhotoHEVC, appendHEVC
	case "av01":
		photo.Format, appendTile = images.PhotoAV1, appendAV1
	default:
		return photo, fmt.Errorf("it is a HEIF with an image of the type %q", first.kind)
	}

	var pieces [][]byte
	for _, id := range tiles {
		tile := file.item(id)
		content := file.content(tile)
		if len(content) == 0 {
			return photo, errBrokenHEIF
		}
		if pieces = appendTile(pieces, tile, content); len(pieces) > maxPieces {
			return photo, errors.New("it has too many tiles")
		}
	}
	photo.Data = pieces
	return photo, nil
}

// appendHEVC puts a start code in place of each length. The parameter sets come from the tile's configuration.
func appendHEVC(pieces [][]byte, tile *heifItem, content []byte) [][]byte {
	startCode := []byte{0, 0, 0, 1}
	config := cursor{rest: tile.property("hvcC")}
	config.bytes(21) // the profile, the level and the format of the pixels
	lengthBytes := config.number(1)&3 + 1

	for range config.number(1) {
		config.number(1) // the type of the units
		for n := config.number(2); n > 0 && !config.isShort && len(pieces) <= maxPieces; n-- {
			pieces = append(pieces, startCode, config.bytes(config.number(2)))
		}
	}
	for units := (cursor{rest: content}); len(units.rest) > 0 && len(pieces) <= maxPieces; {
		pieces = append(pieces, startCode, units.bytes(units.number(lengthBytes)))
	}
	return pieces
}

// appendAV1 begins the tile with a temporal delimiter.
func appendAV1(pieces [][]byte, _ *heifItem, content []byte) [][]byte {
	delimiter := []byte{0x12, 0}
	return append(pieces, delimiter, bytes.TrimPrefix(content, delimiter))
}

// size returns the stored width and height, or zeros if they are missing or above maxSide.
func (it *heifItem) size() image.Point {
	c := cursor{rest: it.property("ispe")}
	c.versionAndFlags()

	width, height := c.number(4), c.number(4)
	if width > maxSide || height > maxSide {
		return image.Point{}
	}
	return image.Pt(int(width), int(height))
}

// aperture returns the part of the whole image that is shown. Its property has four fractions: the size, and
// the offset from the center.
func (it *heifItem) aperture(whole image.Rectangle) image.Rectangle {
	c := cursor{rest: it.property("clap")}
	var values [4]float64
	for i := range values {
		numerator, denominator := int32(c.number(4)), c.number(4)
		if denominator == 0 {
			return whole
		}
		values[i] = float64(numerator) / float64(denominator)
	}

	left := int((float64(whole.Dx())-values[0])/2 + values[2])
	top := int((float64(whole.Dy())-values[1])/2 + values[3])
	return image.Rect(left, top, left+int(values[0]), top+int(values[1])).Intersect(whole)
}

// orientation returns the rotation and the mirroring that follows it as an EXIF orientation.
func (it *heifItem) orientation() int {
	rotation := cursor{rest: it.property("irot")}
	quarters := rotation.number(1) & 3 // counterclockwise

	mirror := it.property("imir")
	if len(mirror) == 0 {
		return [...]int{1, 8, 3, 6}[quarters]
	}
	if mirror[0]&1 == 0 { // top and bottom are exchanged
		return [...]int{4, 5, 2, 7}[quarters]
	}
	return [...]int{2, 7, 4, 5}[quarters]
}
