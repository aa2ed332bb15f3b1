package ingest

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/framedb/framedb/actors/ingest/watch"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/images"
)

// fileBatch holds the frames of several files that are ingested together.
type fileBatch struct {
	files  []readFile
	frames []ingest.Frame
	bytes  int64
	grant  *Grant
}

// readFile is a file whose frames are in a batch.
type readFile struct {
	watch.File
	first, frames int // its range in fileBatch.frames
	invalid       error
	prefix        filePrefix
}

func (b *fileBatch) full() bool { return len(b.frames) >= maxAhead || b.bytes >= maxWriteBytes }

// filePrefix identifies the first n bytes of a file by their hash.
type filePrefix struct {
	n    int64
	hash uint64
}

// begins reports whether data begin with the part.
func (p filePrefix) begins(data []byte) bool {
	return int64(len(data)) >= p.n && xxh3.Hash(data[:p.n]) == p.hash
}

// read reads a whole file and adds its frames to the batch. A file with a truncated
// picture is postponed, because its upload may resume.
//
// It returns only errors that are not specific to one file.
func (d *dirFetcher) read(ctx context.Context, f watch.File, b *fileBatch) error {
	grant, err := d.admit(ctx, f.Size, b)
	if err != nil {
		return err
	}
	data := d.load(f, grant)
	if data == nil {
		grant.Release()
		return nil
	}
	all := filePrefix{int64(len(data)), xxh3.Hash(data)}
	if before := d.leftovers[f.Name].prefix; before.n > 0 && before.begins(data) {
		data = data[before.n:]
	}
	var frames []ingest.Frame
	var bad error
	if len(data) > 0 || all.n == 0 { // otherwise only its time changed since it was stored
		frames, bad = parseFile(data, d.frameNamer(f))
	}
	if bad != nil && d.now().Sub(f.Since) < truncatedFileDelay {
		grant.Release()
		d.dir.Later(f.Name, truncatedFileDelay-d.now().Sub(f.Since), "it is not complete: "+bad.Error())
		return nil
	}
	b.grant = b.grant.Add(grant)
	b.files = append(b.files, readFile{f, len(b.frames), len(frames), bad, all})
	b.frames = append(b.frames, frames...)
	b.bytes += f.Size
	return nil
}

// admit takes memory for a file. Waiting while holding memory could deadlock, so
// it ingests the batch first if memory is full.
func (d *dirFetcher) admit(ctx context.Context, n int64, b *fileBatch) (*Grant, error) {
	if b.grant != nil {
		if grant := d.Service.memory.try(n); grant != nil {
			return grant, nil
		}
		if err := d.takeFile(ctx, b); err != nil {
			return nil, err
		}
		*b = fileBatch{}
	}
	return d.Service.await(ctx, n)
}

// load reads a file into granted memory. It returns nil if the file is gone or unreadable;
// an unreadable file is retried later.
func (d *dirFetcher) load(f watch.File, grant *Grant) []byte {
	file, err := os.Open(d.dir.Path(f.Name))
	if err == nil {
		defer file.Close()
		data := grant.Buffer(int(f.Size))
		var n int
		if n, err = io.ReadFull(file, data); err == nil || err == io.ErrUnexpectedEOF || err == io.EOF {
			return data[:n:n]
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		d.forget(f.Name) // another program removed it
	} else {
		d.scheduleRetry(f, leftoverFile{}, err)
	}
	return nil
}

// frameNamer returns a function that assigns a key or ID to a frame that has neither.
func (d *dirFetcher) frameNamer(f watch.File) func(n int, frame *ingest.Frame) {
	key, keyed := wire.ParseFrame(strings.TrimSuffix(filepath.Base(f.Name), filepath.Ext(f.Name)))
	return func(n int, frame *ingest.Frame) {
		if frame.ID != "" || frame.Key != (wire.FrameKey{}) {
			return
		}
		if keyed && n == 0 {
			frame.Key = key
			return
		}
		frame.ID = wire.RequestID(fmt.Sprintf("file:%x:%d:%d:%d", xxh3.HashString(f.Name), f.At.UnixNano(), f.Size, n))
	}
}

// parseFile returns the complete frames of a file. It also returns an error if the file
// contains broken frames.
func parseFile(data []byte, name func(int, *ingest.Frame)) (frames []ingest.Frame, bad error) {
	if ingest.IsStream(data) {
		return parseStream(data, name)
	}
	pictures, broken := images.Pictures(data)
	for n, img := range pictures {
		f := ingest.Frame{Sizes: []ingest.Size{{Name: img.Size(), Data: img.Data}}}
		name(n, &f)
		frames = append(frames, f)
	}
	return frames, errors.Join(broken...)
}

// parseStream reads a file that is a stream of frames.
func parseStream(data []byte, name func(int, *ingest.Frame)) (frames []ingest.Frame, bad error) {
	for n := 0; len(data) > 0; n++ {
		f, rest, err := ingest.Cut(data)
		if ingest.Broken(err) {
			return frames, errors.Join(bad, err)
		}
		if data = rest; err != nil {
			bad = cmp.Or(bad, err)
			continue
		}
		name(n, &f)
		frames = append(frames, f)
	}
	return frames, bad
}

// ingestLarge streams a file that is too large to read whole. Its end cannot be checked in
// advance, so it must first stay unchanged for truncatedFileDelay.
//
// It returns only errors that are not specific to one file.
func (d *dirFetcher) ingestLarge(ctx context.Context, f watch.File) error {
	if age := d.now().Sub(f.Since); age < truncatedFileDelay {
		d.dir.Later(f.Name, truncatedFileDelay-age, "it is large and must stay unchanged for 10 s")
		return nil
	}
	file, err := os.Open(d.dir.Path(f.Name))
	if err != nil {
		d.scheduleRetry(f, leftoverFile{}, err)
		return nil
	}
	defer file.Close()
	hash := xxh3.New()
	before := d.leftovers[f.Name].prefix
	if _, err := io.CopyN(hash, file, before.n); err != nil || hash.Sum64() != before.hash && before.n > 0 {
		before.n = 0
		hash.Reset()
		file.Seek(0, io.SeekStart)
	}
	r := bufio.NewReader(io.TeeReader(io.LimitReader(file, f.Size-before.n), hash))
	bad, err := d.ingestFrom(ctx, r, d.frameNamer(f))
	if err != nil {
		return err
	}
	d.finish(f, bad, filePrefix{f.Size, hash.Sum64()})
	return nil
}

// ingestFrom ingests all frames of r. The result bad is the first refusal.
//
// Errors: those of ingestAll.
func (d *dirFetcher) ingestFrom(ctx context.Context, r *bufio.Reader, name func(int, *ingest.Frame)) (bad, err error) {
	next, end := d.Service.framesOf(ctx, d.Source, r), func() {}
	if start, _ := r.Peek(16); !ingest.IsStream(start) {
		next, end = d.Service.picturesOf(ctx, r)
	}
	defer end()
	n := 0
	ended := d.Service.pump(ctx, next, func(batch []streamItem) error {
		for i := range batch {
			if p := &batch[i]; p.invalid == nil {
				name(n, &p.frame)
				n++
			} else {
				bad = cmp.Or(bad, p.invalid)
			}
		}
		fs, grant := framesIn(batch)
		refused, failed := d.ingestAll(ctx, fs, grant)
		for _, cause := range refused {
			bad = cmp.Or(bad, cause)
		}
		err = failed
		return failed
	})
	if err == nil {
		err = ctx.Err()
	}
	return cmp.Or(bad, ended), err
}
