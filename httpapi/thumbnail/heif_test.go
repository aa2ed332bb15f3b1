package thumbnail

import (
	"bytes"
	"encoding/binary"
	"image"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/framedb/framedb/internal/lib/images"
)

// heifSpec describes a file for the tests. Item 1 is a grid, and its tiles follow.
type heifSpec struct {
	kind             string // of the tiles
	config           []byte // their box hvcC
	tiles            [][]byte
	tile, grid, size image.Point
	transforms       [][]byte // more properties of the grid
}

func be16(n int) []byte { return binary.BigEndian.AppendUint16(nil, uint16(n)) }
func be32(n int) []byte { return binary.BigEndian.AppendUint32(nil, uint32(n)) }

func box(kind string, parts ...[]byte) []byte {
	body := slices.Concat(parts...)
	return slices.Concat(be32(8+len(body)), []byte(kind), body)
}

func (s heifSpec) bytes() []byte {
	version := func(n int) []byte { return be32(n << 24) }
	sizeBox := func(p image.Point) []byte { return box("ispe", version(0), be32(p.X), be32(p.Y)) }
	kindBox := func(id int, kind string) []byte {
		return box("infe", version(2), be16(id), be16(0), []byte(kind+"\x00"))
	}
	location := func(id, method, offset, length int) []byte {
		return slices.Concat(be16(id), be16(method), be16(0), be16(1), be32(offset), be32(length))
	}

	start := box("ftyp", []byte("mif1"), be32(0))
	layout := slices.Concat([]byte{0, 0, byte(s.grid.Y - 1), byte(s.grid.X - 1)}, be16(s.size.X), be16(s.size.Y))
	kinds, locations := kindBox(1, "grid"), location(1, 1, 0, len(layout))
	associations := append(be16(1), byte(1+len(s.transforms)), 3)
	for i := range s.transforms {
		associations = append(associations, byte(0x80|(4+i)))
	}

	var references []byte
	offset := len(start) + 8
	for i, tile := range s.tiles {
		kinds = append(kinds, kindBox(2+i, s.kind)...)
		locations = append(locations, location(2+i, 0, offset, len(tile))...)
		references = append(references, be16(2+i)...)
		associations = slices.Concat(associations, be16(2+i), []byte{2, 0x81, 2})
		offset += len(tile)
	}

	items := 1 + len(s.tiles)
	properties := box("ipco", box("hvcC", s.config), sizeBox(s.tile), sizeBox(s.size), slices.Concat(s.transforms...))
	return slices.Concat(start, box("mdat", s.tiles...), box("meta", version(0),
		box("pitm", version(0), be16(1)),
		box("iinf", version(0), be16(items), kinds),
		box("iloc", version(1), []byte{0x44, 0}, be16(items), locations),
		box("iref", version(0), box("dimg", be16(1), be16(len(s.tiles)), references)),
		box("iprp", properties, box("ipma", version(0), be32(items), associations)),
		box("idat", layout)))
}

// madeUpHEIC has tiles of one NAL unit, and a configuration with the parameter set "set".
func madeUpHEIC(grid image.Point, units ...[]byte) heifSpec {
	s := heifSpec{kind: "hvc1", tile: image.Pt(64, 32), grid: grid, size: image.Pt(64*grid.X-5, 32*grid.Y-3)}
	s.config = slices.Concat(make([]byte, 21), []byte{3, 1, 32}, be16(1), be16(3), []byte("set"))
	for _, unit := range units {
		s.tiles = append(s.tiles, append(be32(len(unit)), unit...))
	}
	return s
}

func TestHEIFGivesItsTilesInOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		grid := image.Pt(rapid.IntRange(1, 5).Draw(t, "columns"), rapid.IntRange(1, 5).Draw(t, "rows"))
		units := rapid.SliceOfN(rapid.SliceOfN(rapid.Byte(), 1, 20), grid.X*grid.Y, grid.X*grid.Y).Draw(t, "units")
		spec := madeUpHEIC(grid, units...)
		data := spec.bytes()

		photo, err := openHEIF(data)
		if err != nil {
			t.Fatal(err)
		}
		var want []byte
		for _, unit := range units {
			want = slices.Concat(want, []byte("\x00\x00\x00\x01set\x00\x00\x00\x01"), unit)
		}
		if got := slices.Concat(photo.Data...); !bytes.Equal(got, want) {
			t.Fatalf("got the stream %q, want %q", got, want)
		}

		photo.Data = nil
		layout := images.Photo{Format: images.PhotoHEVC, Tile: spec.tile, Grid: grid, Visible: image.Rectangle{Max: spec.size}, Orientation: 1}
		if !reflect.DeepEqual(photo, layout) {
			t.Fatalf("got %+v, want %+v", photo, layout)
		}
		if _, err := openHEIF(data[:rapid.IntRange(0, len(data)-1).Draw(t, "end")]); err == nil {
			t.Fatal("got no error for a file that is cut off")
		}
	})
}

func TestHEIFBoundsItsPieces(t *testing.T) {
	spec := madeUpHEIC(image.Pt(1, 1))
	spec.tiles = [][]byte{make([]byte, 4*maxPieces)} // units without bytes

	if _, err := openHEIF(spec.bytes()); err == nil {
		t.Error("got no error")
	}
}

// FuzzOpenFiles checks that any HEIF or TIFF gives a refusal or a layout that can be scaled.
func FuzzOpenFiles(f *testing.F) {
	spec := madeUpHEIC(image.Pt(2, 1), []byte("left"), []byte("right"))
	spec.transforms = [][]byte{box("clap", be32(9), be32(1), be32(9), be32(1), be32(-3), be32(2), be32(0), be32(1)), box("irot", []byte{1})}
	for _, data := range [][]byte{spec.bytes(), smallTIFF(map[uint16]int{tagRowsPerStrip: 2})} {
		for at := 8; at < len(data); at += 3 {
			f.Add(patched(data, at, 0xff))
		}
	}

	scaler := NewScaler()
	f.Fuzz(func(t *testing.T, data []byte) {
		if isTIFF(data) {
			if p, err := openTIFF(data); err == nil && p.memory < 1<<20 {
				scaler.scale(t.Context(), p, data, 16)
			}
		}

		s, err := openHEIF(data)
		covered := image.Rect(0, 0, s.Tile.X*s.Grid.X, s.Tile.Y*s.Grid.Y)
		if err == nil && (s.Visible.Empty() || !s.Visible.In(covered) || s.Orientation < 1 || s.Orientation > 8) {
			t.Fatalf("got %+v", s)
		}
	})
}
