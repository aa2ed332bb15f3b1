package backup

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// The versions of the stored format. A backup gets the lowest that can describe it.
const (
	plainFormat  = 1
	packedFormat = 2

	// Format is the latest version. Earlier versions stay readable.
	Format = packedFormat
)

// Summary describes a backup without its list of objects.
type Summary struct {
	Format  int            `json:"format"`
	Name    Name           `json:"name"`
	FrameDB wire.FrameDBID `json:"framedb_id"`
	// Identity is that of Options. Earlier versions did not record it.
	Identity string `json:"identity,omitempty"`
	// Job and Instant are set for a scheduled backup.
	Job     JobName   `json:"job,omitempty"`
	Instant time.Time `json:"instant,omitzero"`
	// Selection is the requested set of objects.
	Selection Selection `json:"selection,omitzero"`
	// Created and Finished are the start and end of the backup, by the clock of the agent that
	// made it. Each object was read at some time between them.
	Created  time.Time `json:"created"`
	Finished time.Time `json:"finished"`
	// Objects and Bytes are the number and total size of the objects.
	Objects int64 `json:"objects"`
	Bytes   int64 `json:"bytes"`
	// Skipped counts the objects that could not be read, and the links. FirstSkipped lists up to
	// maxSkipped of them.
	Skipped      int64     `json:"skipped,omitzero"`
	FirstSkipped []Skipped `json:"first_skipped,omitempty"`
	// SkippedDamaged counts the skipped objects that were damaged. The others had invalid
	// keys, or are links.
	SkippedDamaged int64 `json:"skipped_damaged,omitzero"`
	// Damaged is the reason why a listed backup is unreadable. Only Name and FrameDB are valid
	// then. It is never stored.
	Damaged string `json:"damaged,omitempty"`
}

// isComplete reports whether a backup can replace earlier ones. An empty backup cannot: Redis
// may have restarted and lost its data.
func (s Summary) isComplete() bool { return s.Objects > 0 && s.SkippedDamaged == 0 }

// Skipped is an object that is not in a backup, and why.
type Skipped struct {
	Key objects.Key `json:"key"`
	Why string      `json:"why"`
}

// maxSkipped bounds FirstSkipped.
const maxSkipped = 100

// head is the S3 object backups/<name>. Writing it commits the backup.
type head struct {
	Summary
	Run runID `json:"run"`
	// Body lists gzip pieces that hold complete entries, one JSON object per line.
	Body []piece `json:"body"`

	isNewer bool // Damaged is set only because a later version has written it
}

// maxHead bounds the size of a head in bytes.
const maxHead = 16 << 20

// Entry is one object of a backup.
type Entry struct {
	objects.Info
	// Pieces hold the object's bytes, in order. An empty object has none.
	Pieces []piece `json:"pieces,omitempty"`
	// Offset is set if the only piece is a pack. The object's bytes begin there.
	Offset *int64 `json:"offset,omitempty"`
}

func (e Entry) isPacked() bool { return e.Offset != nil }

// encode returns the head as JSON, followed by a line with its checksum.
func (h head) encode() ([]byte, error) {
	text, err := json.MarshalIndent(h, "", " ")
	if err != nil {
		return nil, err
	}
	text = append(text, '\n')
	return fmt.Appendf(text, "%v\n", objects.SumOf(text)), nil
}

// decodeHead is the inverse of encode.
//
// Errors: ErrCorrupt; ErrConflict for a format that is not known.
func decodeHead(data []byte) (h head, err error) {
	end := bytes.LastIndexByte(bytes.TrimSuffix(data, []byte("\n")), '\n') + 1
	sum, err := objects.ParseSum(string(bytes.TrimSuffix(data[end:], []byte("\n"))))
	if err != nil || sum != objects.SumOf(data[:end]) {
		return head{}, wire.Errorf(wire.CodeCorrupt, "checksum mismatch")
	}
	var format struct{ Format int }
	if err := json.Unmarshal(data[:end], &format); err != nil {
		return head{}, wire.Errorf(wire.CodeCorrupt, "%v", err)
	}
	if format.Format < 1 || format.Format > Format {
		return head{}, wire.Errorf(wire.CodeConflict, "it has format %d, but this version reads only 1 to %d: upgrade FrameDB", format.Format, Format)
	}
	if err := json.Unmarshal(data[:end], &h); err != nil {
		return head{}, wire.Errorf(wire.CodeCorrupt, "%v", err)
	}
	return h, nil
}

func (l location) headKey(name Name) string { return l.dir + "backups/" + string(name) }

// readHead reads a head and checks that it has the expected name and instance.
//
// Errors: ErrNotFound, those of decodeHead.
func (l location) readHead(ctx context.Context, id wire.FrameDBID, name Name) (head, error) {
	data, err := l.read(ctx, l.headKey(name), nil, maxHead)
	if wire.CodeOf(err) == wire.CodeNotFound && wire.AsError(err).Field == "" {
		return head{}, wire.Errorf(wire.CodeNotFound, "there is no backup %q of %q", name, id)
	}
	if err != nil {
		return head{}, err
	}
	h, err := decodeHead(data)
	if err == nil && (h.Name != name || h.FrameDB != id) {
		err = wire.Errorf(wire.CodeCorrupt, "its head belongs to backup %q of %q", h.Name, h.FrameDB)
	}
	if err != nil {
		return head{}, fmt.Errorf("the backup %q of %q cannot be read: %w", name, id, err)
	}
	return h, nil
}

// bodyPart is the uncompressed size at which a piece of the body is flushed.
const bodyPart = 4 << 20

// bodyWriter writes the body of a manifest. It is safe for concurrent use.
type bodyWriter struct {
	store func(ctx context.Context, gz []byte) (piece, error)

	mu      sync.Mutex
	lines   bytes.Buffer
	pieces  []piece
	objects int64
	bytes   int64
	// hasPacks says that the manifest needs packedFormat.
	hasPacks bool
}

// add keeps the entries together, so that a restore reads their pack once.
func (w *bodyWriter) add(ctx context.Context, entries ...Entry) error {
	var lines bytes.Buffer
	encoder := json.NewEncoder(&lines)
	for i := range entries {
		if err := encoder.Encode(&entries[i]); err != nil {
			return err
		}
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	w.lines.Write(lines.Bytes())
	for i := range entries {
		w.objects++
		w.bytes += entries[i].Size
		w.hasPacks = w.hasPacks || entries[i].isPacked()
	}
	if w.lines.Len() < bodyPart {
		return nil
	}
	return w.flushLocked(ctx)
}

// format must not be called before all entries are added.
func (w *bodyWriter) format() int {
	if w.hasPacks {
		return packedFormat
	}
	return plainFormat
}

func (w *bodyWriter) flush(ctx context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.flushLocked(ctx)
}

func (w *bodyWriter) flushLocked(ctx context.Context) error {
	if w.lines.Len() == 0 {
		return nil
	}
	var gz bytes.Buffer
	z, _ := gzip.NewWriterLevel(&gz, gzip.BestSpeed) // the level is valid
	z.Write(w.lines.Bytes())                         // writing to memory cannot fail
	z.Close()
	p, err := w.store(ctx, gz.Bytes())
	if err != nil {
		return fmt.Errorf("manifest: %w", err)
	}
	w.pieces = append(w.pieces, p)
	w.lines.Reset()
	return nil
}

// manifestDamage is an ErrCorrupt of entries after which all readable entries have been visited.
type manifestDamage struct {
	error
	objects int64 // those whose entries are lost
}

func (d manifestDamage) Unwrap() error { return d.error }

// entries calls f for each object of a backup. It goes on behind a damaged piece of the body, and
// returns nil only if the whole body is intact.
//
// Errors: manifestDamage, another ErrCorrupt, or the error that f returns.
func (l location) entries(ctx context.Context, h head, f func(Entry) error) error {
	var n, size int64
	var damage error
	for _, part := range h.Body {
		gz, err := l.getPiece(ctx, part, nil)
		if wire.CodeOf(err) == wire.CodeCorrupt {
			damage = err
			continue
		}

		if err == nil {
			err = eachEntry(gz, func(e Entry) error {
				n++
				size += e.Size
				return f(e)
			})
		}
		if err != nil {
			return fmt.Errorf("the manifest of the backup %q of %q: %w", h.Name, h.FrameDB, err)
		}
	}

	if lost := h.Objects - n; damage != nil {
		err := fmt.Errorf("the manifest of the backup %q of %q has lost the keys of %d of its %d objects: %w",
			h.Name, h.FrameDB, lost, h.Objects, damage)
		return manifestDamage{err, lost}
	}
	if n != h.Objects || size != h.Bytes {
		return wire.Errorf(wire.CodeCorrupt, "the manifest of the backup %q of %q has %d objects of %d bytes, it should have %d of %d",
			h.Name, h.FrameDB, n, size, h.Objects, h.Bytes)
	}
	return nil
}

func eachEntry(gz []byte, f func(Entry) error) error {
	z, err := gzip.NewReader(bytes.NewReader(gz))
	if err != nil {
		return wire.Errorf(wire.CodeCorrupt, "%v", err)
	}
	d := json.NewDecoder(z)
	for {
		var e Entry
		switch err := d.Decode(&e); {
		case err == io.EOF:
			return nil
		case err != nil:
			return wire.Errorf(wire.CodeCorrupt, "%v", err)
		}
		if err := e.check(); err != nil {
			return err
		}
		if err := f(e); err != nil {
			return err
		}
	}
}

// check rejects an entry whose piece sizes are invalid or do not add up to the object's
// size.
func (e Entry) check() error {
	var n int64
	for _, p := range e.Pieces {
		if p.Size <= 0 || p.Size > maxPiece {
			return wire.Errorf(wire.CodeCorrupt, "object %q has a piece of %d bytes", e.Key, p.Size)
		}
		n += p.Size
	}
	if e.isPacked() {
		if len(e.Pieces) != 1 || e.Size <= 0 || *e.Offset < 0 || *e.Offset > n-e.Size {
			return wire.Errorf(wire.CodeCorrupt, "object %q does not lie within one pack", e.Key)
		}
		return nil
	}
	if n != e.Size {
		return wire.Errorf(wire.CodeCorrupt, "object %q has %d bytes, but its pieces total %d", e.Key, e.Size, n)
	}
	return nil
}
