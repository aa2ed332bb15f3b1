package video

import (
	"bytes"
	"encoding/binary"
	"io"
)

// hvc1Writer changes the tag of H.265 in a fragmented MP4 from hev1, which Apple's players refuse,
// to hvc1. If a newer ffmpeg writes that tag itself, it removes the parameter sets from the
// video, and all pictures after a change of the camera's settings are wrong.
type hvc1Writer struct {
	out    io.Writer
	header []byte // held back until it is complete
	passed bool
}

func (w *hvc1Writer) Write(p []byte) (int, error) {
	if w.passed {
		return w.out.Write(p)
	}

	w.header = append(w.header, p...)
	if !bytes.Contains(w.header, []byte("mvex")) { // it follows the track
		return len(p), nil
	}

	w.passed = true
	tagAsHVC1(w.header)
	_, err := w.out.Write(w.header)
	return len(p), err
}

// tagAsHVC1 also marks the header's arrays of parameter sets as complete, as that tag demands.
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
