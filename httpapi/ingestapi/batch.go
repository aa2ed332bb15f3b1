package ingestapi

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"mime"
	"mime/multipart"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/images"
)

const (
	// maxBatchFrames bounds the frames of one multipart body.
	maxBatchFrames = 1000
	// batchPiece is how many bytes of a multipart body are buffered before its complete frames
	// are ingested.
	batchPiece = 16 << 20
	// partPiece is the initial buffer size of a part.
	partPiece = 8 << 10
	// autoSize is the part name that requests detection of the size from the picture. An empty
	// name has the same effect.
	autoSize = "auto"
)

// sizeOf labels data with the given size, or else with the picture's dimensions.
func sizeOf(data []byte, given string) (ingest.Size, error) {
	if given != "" {
		return ingest.Size{Name: given, Data: data}, nil
	}
	img, err := images.Only(data)
	if err != nil {
		return ingest.Size{}, wire.Errorf(wire.CodeInvalidArgument, "cannot detect the size: %v", err)
	}
	return ingest.Size{Name: img.Size(), Data: img.Data}, nil
}

// batch holds the frames of a multipart body, ordered by their first parts. A small body
// is ingested as a whole, a large one in pieces.
type batch struct {
	in       *ingestRequest
	server   *Service
	frames   []batchFrame
	indexes  map[string]int // index in frames, by the <frame> of a part name
	memory   Hold           // holds the pending frames; nil if there are none
	held     int64          // bytes of the pending frames
	ingested int            // number of frames already ingested
	full     error          // why the rest of a partly stored batch is refused
	results  []ingest.Result
}

// batchFrame is one frame of a batch.
type batchFrame struct {
	ingest.Frame
	bad error // why it is refused
}

// ingestBatch ingests a multipart body. Each part is one size of a frame and is named
// [<frame>/]<size>. Parts with the same <frame> form one frame.
func (s *Service) ingestBatch(c *gin.Context, in ingestRequest) (web.Reply, error) {
	if c.Request.ContentLength > ingest.MaxBytes {
		return web.Reply{}, web.TooLarge(ingest.MaxBytes)
	}
	b := batch{in: &in, server: s, indexes: map[string]int{}}
	defer b.release()
	ctx := c.Request.Context()
	err := b.read(ctx)
	if err == nil {
		err = b.take(ctx, len(b.frames))
	}
	if err != nil && b.ingested > 0 { // still report the frames already ingested
		b.results = append(b.results, ingest.Result{Error: wire.AsError(err)})
		b.release()
		if !errors.Is(err, wire.ErrUnavailable) { // a stopping agent does not wait
			io.CopyN(io.Discard, in.body, ingest.MaxBytes) // many clients read only after sending
		}
		err = nil
	}
	return answerOf(c, b.results, err)
}

// read reads all parts. It returns only errors that affect the whole body.
func (b *batch) read(ctx context.Context) error {
	boundary := b.in.options["boundary"]
	if boundary == "" {
		return wire.InField("Content-Type", wire.Errorf(wire.CodeInvalidArgument, "it has no boundary"))
	}
	body := &io.LimitedReader{R: b.in.body, N: ingest.MaxBytes + 1}
	parts := multipart.NewReader(bufio.NewReader(body), boundary)
	for n := 1; ; n++ {
		part, err := parts.NextRawPart()
		if err == nil {
			err = b.part(ctx, part)
		}
		switch {
		case body.N == 0:
			return web.TooLarge(ingest.MaxBytes)
		case err == io.EOF && len(b.frames) == 0:
			return wire.Errorf(wire.CodeMalformed, "the body has no parts: send a frame in each")
		case err == io.EOF:
			return nil
		case err != nil && wire.CodeOf(err) == wire.CodeInternal: // errors of package multipart have no code
			return wire.Errorf(wire.CodeMalformed, "part %d of the body cannot be read: %v", n, err)
		case err != nil:
			return err
		}
	}
}

// part adds a part to its frame. It discards the parts of a refused frame.
//
// It returns only errors that affect the whole body.
func (b *batch) part(ctx context.Context, part *multipart.Part) error {
	_, options, _ := mime.ParseMediaType(part.Header.Get("Content-Disposition"))
	i, size, err := b.frameOf(ctx, options["name"])
	if err != nil {
		return err
	}
	f := &b.frames[i]
	if meta := part.Header.Get(wire.HeaderFrameMeta); meta != "" {
		f.Meta = strings.Clone(meta[:min(len(meta), wire.MaxForwardedMeta+1)]) // enough to be refused
	}
	if b.memory == nil {
		n := int64(partPiece)
		if b.ingested > 0 {
			n = 0 // a partly stored batch does not queue for admission again
		}
		if b.memory, err = b.server.cfg.Ingest.Hold(n); err != nil {
			return err
		}
	}
	if f.bad = cmp.Or(f.bad, b.full); f.bad == nil {
		var data []byte
		switch data, err = fill(part, b.memory, -1); {
		case errors.Is(err, wire.ErrTooLarge):
			f.bad, err = wire.InField("sizes", err), nil
		case errors.Is(err, wire.ErrOverloaded) && b.ingested > 0: // each frame gets a result
			f.bad, b.full, err = err, err, nil
		case err == nil:
			b.held += int64(max(len(data), partPiece))
			f.add(data, size)
		}
	}
	if err == nil {
		_, err = io.Copy(io.Discard, part)
	}
	return err
}

// frameOf finds or creates the frame for a part name.
func (b *batch) frameOf(ctx context.Context, name string) (i int, size string, err error) {
	label, size := "", name
	if at := strings.LastIndexByte(name, '/'); at >= 0 && path.Ext(name) == "" { // not a file's path
		label, size = name[:at], name[at+1:]
	} else if !wire.IsSize(name) {
		size = "" // HTML forms use arbitrary part names
	}
	if size == autoSize {
		size = ""
	}
	group := label
	if label == "" && size == "" {
		group = "\x00" + strconv.Itoa(len(b.frames)) // a frame of its own
	}
	i, found := b.indexes[group]
	if found && i < b.ingested {
		return i, size, wire.InField("sizes", wire.Errorf(wire.CodeInvalidArgument, "the parts of frame %.100q are too far apart: send them consecutively", label))
	}
	if found {
		return i, size, nil
	}
	if i = len(b.frames); i == maxBatchFrames {
		return 0, "", wire.Errorf(wire.CodeTooLarge, "the body has more than %d frames", maxBatchFrames)
	}
	if b.held >= batchPiece {
		if err := b.take(ctx, i); err != nil {
			return 0, "", err
		}
	}
	b.indexes[group] = i
	return i, size, b.begin(label)
}

// begin appends a new frame.
func (b *batch) begin(label string) error {
	f := b.in.newFrame()
	if key, isFrame := wire.ParseFrame(label); isFrame {
		f.Key = key
	} else if b.in.id != "" {
		var err error
		if f.ID, err = control.DerivedID(b.in.id, "ingest/"+string(b.in.source), len(b.frames)); err != nil {
			return err
		}
	}
	b.frames = append(b.frames, batchFrame{Frame: f})
	return nil
}

// add adds one size to the frame. If size is empty, add detects it from the picture.
func (f *batchFrame) add(data []byte, size string) {
	switch {
	case size != "" && !wire.IsSize(size):
		f.bad = wire.InField("sizes", wire.Errorf(wire.CodeInvalidArgument, "%q is not a size: name the part <frame>/<width>x<height> or <frame>/auto", web.Clip(size)))
	case len(f.Sizes) == wire.MaxIngestSizes: // bounds the overhead of many small parts
		f.bad = wire.InField("sizes", wire.Errorf(wire.CodeInvalidArgument, "there are too many: give at most %d", wire.MaxIngestSizes))
	default:
		sized, err := sizeOf(data, size)
		if err != nil {
			f.bad = wire.InField("sizes", err)
			break
		}
		f.Sizes = append(f.Sizes, sized)
	}
	if f.bad != nil {
		f.Sizes = nil
	}
}

// take ingests the pending frames before index n.
func (b *batch) take(ctx context.Context, n int) error {
	var valid []ingest.Frame
	for _, f := range b.frames[b.ingested:n] {
		if f.bad == nil {
			valid = append(valid, f.Frame)
		}
	}
	var results []ingest.Result
	if len(valid) > 0 {
		held := b.memory
		b.memory = nil // Take releases it
		var err error
		if results, err = b.server.cfg.Ingest.Take(ctx, b.in.source, valid, b.in.level, held); err != nil {
			return err
		}
		if i := slices.IndexFunc(results, func(r ingest.Result) bool { return r.Error != nil && mayRepeat(r.Error) }); i >= 0 && b.in.level.NoSpool {
			b.full = results[i].Error // later frames must not overtake the retry
		}
	}
	for ; b.ingested < n; b.ingested++ {
		f := &b.frames[b.ingested]
		r := ingest.Result{Error: wire.AsError(f.bad)}
		if f.bad == nil {
			r, results = results[0], results[1:]
		}
		b.results = append(b.results, r)
		*f = batchFrame{}
	}
	b.release()
	return nil
}

func (b *batch) release() {
	if b.memory != nil {
		b.memory.Release()
	}
	b.memory, b.held = nil, 0
}

// isParts reports whether start begins a multipart body, and returns its boundary.
func isParts(start []byte) (boundary string, found bool) {
	line, _, _ := bytes.Cut(start, []byte("\n"))
	boundary, found = strings.CutPrefix(strings.TrimSpace(string(line)), "--")
	return boundary, found && boundary != ""
}
