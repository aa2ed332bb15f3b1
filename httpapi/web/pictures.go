package web

import (
	"errors"
	"mime"
	"strconv"
	"strings"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
)

// JPEGEncoder turns the frames of one request into JPEGs. It is not safe for concurrent use.
type JPEGEncoder interface {
	// JPEG returns ErrConflict if the frame cannot become a JPEG.
	JPEG(f *wire.ConsumedFrame, data []byte) ([]byte, error)
	Close()
}

// Pictures turns raw frames into JPEGs for a request that asks for pictures.
type Pictures struct {
	encoder  JPEGEncoder // nil if none is wanted, or the agent has none
	required bool        // by ?format=jpeg
	accepted bool        // by the Accept header, or by ffmpeg's User-Agent
}

// PicturesFor reads what a request asks for. Close the result. If open is nil, raw frames cannot become JPEGs.
func PicturesFor(c *gin.Context, open func() JPEGEncoder) (*Pictures, error) {
	format := c.Query("format")
	if format != "" && format != "jpeg" {
		return nil, wire.InField("format", wire.Errorf(wire.CodeInvalidArgument, "%q is unknown: give jpeg, or leave it out for the stored bytes", Clip(format)))
	}

	// ffmpeg, and so OpenCV, accepts anything, but cannot know the size of raw pixels.
	accepted := namesImages(c.GetHeader("Accept")) || strings.HasPrefix(c.GetHeader("User-Agent"), "Lavf/")

	c.Writer.Header().Add("Vary", "Accept, User-Agent")
	p := &Pictures{required: format != "", accepted: accepted}
	if p.Wanted() && open != nil {
		p.encoder = open()
	}
	return p, nil
}

// Close releases the encoder.
func (p *Pictures) Close() {
	if p.encoder != nil {
		p.encoder.Close()
	}
}

// Wanted reports whether the request asks for pictures.
func (p *Pictures) Wanted() bool { return p.required || p.accepted }

// Convert returns the bytes to send, and sets the frame's Format to theirs. Accept is only a
// preference, so a frame that cannot become a JPEG then stays as it is.
func (p *Pictures) Convert(f *wire.ConsumedFrame, data []byte) ([]byte, error) {
	if !p.Wanted() {
		return data, nil
	}

	jpeg, err := p.jpegOf(f, data)
	if errors.Is(err, wire.ErrConflict) && !p.required {
		return data, nil
	}
	f.Format = "jpeg"
	return jpeg, err
}

func (p *Pictures) jpegOf(f *wire.ConsumedFrame, data []byte) ([]byte, error) {
	switch {
	case p.encoder != nil:
		return p.encoder.JPEG(f, data)
	case f.Format == "jpeg":
		return data, nil
	}
	return nil, wire.Errorf(wire.CodeConflict, "this agent cannot turn the frames of %s into JPEGs: read them as they are", f.Source)
}

// javaDefault begins the Accept header that Java's HttpURLConnection sends unasked. Such programs
// expect the stored bytes.
const javaDefault = "text/html, image/gif, image/jpeg, *"

func namesImages(accept string) bool {
	if !strings.Contains(accept, "image/") || strings.HasPrefix(accept, javaDefault) {
		return false
	}

	for item := range strings.SplitSeq(accept, ",") {
		kind, params, _ := mime.ParseMediaType(item) // a malformed item names nothing
		weight, err := strconv.ParseFloat(params["q"], 64)
		if strings.HasPrefix(kind, "image/") && (err != nil || weight > 0) {
			return true
		}
	}
	return false
}
