// Package rawjpeg makes JPEGs of raw frames for readers that need pictures.
//
// Readers of the same format and size share one ffmpeg, which runs only while one of them is open.
// It remembers its latest pictures, so a frame is encoded once for all of them.
package rawjpeg

import (
	"errors"
	"slices"
	"sync"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/lib/images"
)

const (
	// maxEncoders bounds the ffmpegs of a Pool, and maxPerReader those that one Reader keeps running.
	maxEncoders, maxPerReader = 32, 8
	// keptPictures is how many JPEGs an encoder remembers.
	keptPictures = 8
)

// Pool holds the encoders. It is safe for concurrent use, and its zero value takes ffmpeg from PATH.
type Pool struct {
	FFmpeg string

	mu       sync.Mutex
	encoders map[shape]*encoder // guarded by mu
}

type encoder struct {
	shape
	readers int // guarded by Pool.mu

	mu     sync.Mutex     // held while ffmpeg works
	ffmpeg *video.Encoder // guarded by mu; nil before the first picture and after a failure
	latest []picture      // guarded by mu; oldest first
}

// frameName identifies one size of a frame.
type frameName struct{ id, key string }

type picture struct {
	frame frameName
	jpeg  []byte
}

// Reader is one user of a Pool. It is not safe for concurrent use.
type Reader struct {
	pool *Pool
	held []*encoder // oldest first
}

// Open returns a Reader, which must be closed. It starts nothing.
func (p *Pool) Open() *Reader { return &Reader{pool: p} }

// Close ends the ffmpegs that no other Reader uses.
func (r *Reader) Close() {
	for _, e := range r.held {
		r.pool.release(e)
	}
	r.held = nil
}

// JPEG returns a frame's data as a JPEG, which the caller must not modify. A frame without an ID
// is encoded for this caller alone.
//
// Errors: ErrConflict (the data is neither a JPEG nor raw pixels, or ffmpeg is missing),
// ErrOverloaded, ErrUnavailable.
func (r *Reader) JPEG(f *wire.ConsumedFrame, data []byte) ([]byte, error) {
	if f.Format == "jpeg" {
		return data, nil
	}

	// With any other length, ffmpeg would mix the pixels of this frame with those of the next.
	s := shape{f.Format, f.Width, f.Height}
	if len(data) == 0 || s.length() != len(data) {
		return nil, wire.Errorf(wire.CodeConflict, "a frame of %s cannot become a JPEG, because its %d bytes in the format %.64q are not raw pixels of %dx%d: read it as it is",
			f.Source, len(data), f.Format, f.Width, f.Height)
	}

	e, err := r.encoderOf(s)
	if err != nil {
		return nil, err
	}

	jpeg, err := e.encode(r.pool.FFmpeg, frameName{f.ID, f.Key}, data)
	if errors.Is(err, images.ErrNoFFmpeg) {
		return nil, wire.Errorf(wire.CodeConflict, "the raw frames of %s cannot become JPEGs: %v", f.Source, err)
	} else if err != nil {
		return nil, wire.Errorf(wire.CodeUnavailable, "encoding a frame of %s: %v", f.Source, err)
	}
	return jpeg, nil
}

func (r *Reader) encoderOf(s shape) (*encoder, error) {
	if i := slices.IndexFunc(r.held, func(e *encoder) bool { return e.shape == s }); i >= 0 {
		return r.held[i], nil
	}

	if len(r.held) == maxPerReader {
		r.pool.release(r.held[0])
		r.held = slices.Delete(r.held, 0, 1)
	}

	e, err := r.pool.acquire(s)
	if err == nil {
		r.held = append(r.held, e)
	}
	return e, err
}

func (p *Pool) acquire(s shape) (*encoder, error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.encoders == nil {
		p.encoders = map[shape]*encoder{}
	}
	if p.encoders[s] == nil {
		if len(p.encoders) == maxEncoders {
			return nil, wire.Errorf(wire.CodeOverloaded, "raw frames of %d other sizes are being encoded; retry later", maxEncoders)
		}
		p.encoders[s] = &encoder{shape: s}
	}

	p.encoders[s].readers++
	return p.encoders[s], nil
}

func (p *Pool) release(e *encoder) {
	p.mu.Lock()
	e.readers--
	unused := e.readers == 0
	if unused {
		delete(p.encoders, e.shape)
	}
	p.mu.Unlock()

	if unused && e.ffmpeg != nil { // nobody else can reach e now
		e.ffmpeg.Close()
	}
}

func (e *encoder) encode(program string, frame frameName, pixels []byte) (jpeg []byte, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()

	for _, p := range e.latest {
		if p.frame == frame && frame.id != "" {
			return p.jpeg, nil
		}
	}

	if e.ffmpeg == nil {
		if e.ffmpeg, err = video.StartEncoder(program, e.format, e.width, e.height); err != nil {
			return nil, err
		}
	}
	if jpeg, err = e.ffmpeg.Encode(pixels); err != nil {
		e.ffmpeg.Close()
		e.ffmpeg = nil
		return nil, err
	}

	if len(e.latest) == keptPictures {
		e.latest = slices.Delete(e.latest, 0, 1)
	}
	e.latest = append(e.latest, picture{frame, jpeg})
	return jpeg, nil
}
