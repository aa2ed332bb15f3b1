package images

import (
	"io"

	"github.com/framedb/framedb/client/wire"
)

// maxListed is how many broken pictures Pictures reports individually.
const maxListed = 20

// Pictures returns the complete pictures in data. Each picture's Data is a subslice of
// data. If data holds a single photo, that photo includes any trailer.
//
// The errors are those of Scanner.Next, one for each broken, truncated, oversized or
// unsupported picture.
func Pictures(data []byte) (all []Image, bad []error) {
	s := &Scanner{data: data, max: wire.MaxFrame, rescanBudget: 1<<20 + 8*int64(len(data))}
	begin, unlisted := 0, 0
	for {
		img, err := s.Next()
		if err == io.EOF {
			break
		}
		if len(bad) >= maxListed && Skipped(err) {
			unlisted++
			continue
		}
		if err != nil {
			if bad = append(bad, err); !Skipped(err) {
				break
			}
			continue
		}
		if len(all) == 0 {
			begin = s.pos - len(img.Data)
		}
		all = append(all, img)
	}
	if unlisted > 0 {
		bad = append(bad, wire.Errorf(wire.CodeMalformed, "%d more pictures are broken", unlisted))
	}
	if len(all) == 0 && len(bad) == 0 {
		bad = append(bad, wire.Errorf(wire.CodeMalformed, "it is empty: %s", accepted))
	}
	if len(all) == 1 && len(bad) == 0 && begin == 0 && len(data) <= wire.MaxFrame {
		all[0].Data = data
	}
	return all, bad
}

// Only returns the picture in data, which must hold exactly one.
//
// Errors: ErrMalformed, ErrTooLarge.
func Only(data []byte) (Image, error) {
	all, bad := Pictures(data)
	switch {
	case len(bad) > 0:
		return Image{}, bad[0]
	case len(all) > 1:
		return Image{}, wire.Errorf(wire.CodeMalformed, "it has %d pictures: give one, or send them as a stream (framedb ingest, or Content-Type video/x-motion-jpeg)", len(all))
	}
	return all[0], nil
}
