package frameapi

import (
	"cmp"
	"fmt"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/thumbnail"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/images"
)

// jpegOf returns a value as a JPEG, or nil if the request gets the stored bytes.
func (s *Service) jpegOf(c *gin.Context, value *thumbnail.Frame) ([]byte, error) {
	// A program may read with the query that it writes with.
	if format := c.Query("format"); format != "" && format != string(wire.PixelsJPEG) {
		return nil, nil
	}

	pictures, err := web.PicturesFor(c, s.cfg.JPEGs)
	if err != nil {
		return nil, err
	}
	defer pictures.Close()
	if !pictures.Wanted() {
		return nil, nil
	}

	// A value without a format is a picture with a header, or bgr24. Raw pixels may begin like a header.
	f := wire.ConsumedFrame{Source: wire.SourceID(c.Param("source")), Format: cmp.Or(value.Format, string(wire.PixelsBGR24))}
	fmt.Sscanf(value.Size, "%7dx%7d", &f.Width, &f.Height) // other names leave 0, which Convert refuses
	header, isPicture := images.Probe(value.Data)
	if isPicture && value.Format == "" && (header.Size() == value.Size || len(value.Data) != 3*f.Width*f.Height) {
		if header.Format == images.JPEG {
			return value.Data, nil
		}
		f.Format = string(header.Format)
	}

	data, err := pictures.Convert(&f, value.Data)
	if f.Format != string(wire.PixelsJPEG) {
		return nil, err
	}
	return data, err
}
