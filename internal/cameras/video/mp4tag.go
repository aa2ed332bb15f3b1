package video

import (
	"bytes"
	"encoding/binary"
	"io"
)

// headerWriter changes the header of a fragmented MP4 in place, and passes the rest on.
type headerWriter struct {
	out    io.Writer
	edit   func(header []byte)
	header []byte // held back until it is complete
	passed bool
}

func (w *headerWriter) Write(p []byte) (int, error) {
	if w.passed {
		return w.out.Write(p)
	}

	w.header = append(w.header, p...)
	if !bytes.Contains(w.header, []byte("mvex")) { // it follows the track
		return len(p), nil
	}

	w.passed = true
	w.edit(w.header)
	_, err := w.out.Write(w.header)
	return len(p), err
}

// tagAsHVC1 changes the tag of H.265 from hev1, which Apple's players refuse, to hvc1. If a newer
// ffmpeg writes that tag itself, it removes the parameter sets from the video, and all pictures
// after a change of the camera's settings are wrong.
//
// It also marks the header's arrays of parameter sets as complete, as that tag demands.
func tagAsHVC1(header []byte) {
	const (
		fixedFields    = 22 // of the box hvcC, before the number of arrays
		vps, pps       = 32, 34
		isCompleteFlag = 0x80
	)
	before, config, _ := bytes.Cut(header, []byte("hvcC"))
	tag := bytes.LastIndex(before, []byte("hev1"))
	if tag < 0 || len(config) <= fixedFields {
		return
	}
	copy(header[tag:], "hvc1")

	at := fixedFields + 1
	for arrays := config[fixedFields]; arrays > 0 && at+3 <= len(config); arrays-- {
		if kind := config[at] & 0x3f; kind >= vps && kind <= pps {
			config[at] |= isCompleteFlag
		}

		units := binary.BigEndian.Uint16(config[at+1:])
		for at += 3; units > 0 && at+2 <= len(config); units-- {
			at += 2 + int(binary.BigEndian.Uint16(config[at:]))
		}
	}
}

// setRotation makes players turn the track clockwise by 90, 180 or 270 degrees. ffmpeg has no argument
// for that which all its versions know.
func setRotation(header []byte, degrees int) {
	const (
		matrixInVersion0, matrixInVersion1 = 40, 52 // offsets in the box tkhd
		matrixLength, sizeLength           = 36, 8  // the track's width and height follow the matrix
		one, unitDivisor                   = 1 << 16, 1 << 30
	)
	_, box, _ := bytes.Cut(header, []byte("tkhd"))
	at := matrixInVersion0
	if len(box) > 0 && box[0] == 1 {
		at = matrixInVersion1
	}
	if len(box) < at+matrixLength+sizeLength {
		return
	}

	size := box[at+matrixLength:]
	width, height := int32(binary.BigEndian.Uint32(size)), int32(binary.BigEndian.Uint32(size[4:]))
	matrix := map[int][]int32{
		90:  {0, one, 0, -one, 0, 0, height, 0, unitDivisor},
		180: {-one, 0, 0, 0, -one, 0, width, height, unitDivisor},
		270: {0, -one, 0, one, 0, 0, 0, width, unitDivisor},
	}[degrees]

	for i, value := range matrix {
		binary.BigEndian.PutUint32(box[at+4*i:], uint32(value))
	}
}
