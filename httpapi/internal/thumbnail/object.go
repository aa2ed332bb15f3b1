package thumbnail

import (
	"context"
	"errors"
	"fmt"

	"github.com/framedb/framedb/client/ingest/images"
	"github.com/framedb/framedb/client/wire"
)

// Thumbnail is a small picture of an object.
type Thumbnail struct {
	Data        []byte
	ContentType string
	// OriginalWidth and OriginalHeight are those of the upright original.
	OriginalWidth, OriginalHeight int
}

// NoneFor returns the ErrConflict that says why an object has no thumbnail.
func NoneFor(reason string) error {
	return wire.Errorf(wire.CodeConflict, "the object has no thumbnail: %s", reason)
}

// OfObject is like Make, for the bytes of a picture's file.
func (s Scaler) OfObject(ctx context.Context, data []byte, width int) (t Thumbnail, err error) {
	header, _ := images.Probe(data)
	p, err := openEncoded(header, data)
	if err == nil {
		t.OriginalWidth, t.OriginalHeight = p.Upright()
		t.Data, t.ContentType, err = s.scale(ctx, p, data, width)
	}

	switch {
	case err == nil || errors.Is(err, wire.ErrOverloaded):
		return t, err
	case errors.Is(err, errTooLarge):
		return t, NoneFor(err.Error())
	}
	return t, NoneFor(fmt.Sprintf("the picture is broken or unusual (%v)", err))
}
