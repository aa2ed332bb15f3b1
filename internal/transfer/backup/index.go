package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// index is a run's view of the instance's pieces in S3. It uses about 150 bytes per piece.
type index struct {
	mu     sync.Mutex
	pieces map[content]*knownPiece
	large  map[content][]content // objects of more than one piece, from the latest backup
}

type knownPiece struct {
	run  runID
	etag entityTag
	used bool // referenced by this run's manifest
}

// load indexes all unmarked pieces.
func (l location) load(ctx context.Context) (*index, error) {
	ix := &index{pieces: map[content]*knownPiece{}, large: map[content][]content{}}
	marked, err := l.marked(ctx)
	if err != nil {
		return nil, err
	}
	for o, err := range l.medium.list(ctx, l.data()) {
		if err != nil {
			return nil, err
		}
		// A piece is damaged if its size differs from the size in its name.
		if pc, ok := parsePiece(o.key); ok && o.size == pc.Size && !marked[pc.id()] {
			ix.pieces[pc.content] = &knownPiece{run: pc.Run, etag: o.etag}
		}
	}
	return ix, nil
}

// learn records the pieces of a large object from an earlier backup.
func (ix *index) learn(e Entry) error {
	if len(e.Pieces) > 1 {
		parts := make([]content, len(e.Pieces))
		for i, p := range e.Pieces {
			parts[i] = p.content
		}
		ix.large[content{e.Sum, e.Size}] = parts
	}
	return nil
}

// piece looks up a piece and records it as used.
func (ix *index) piece(c content) (piece, bool) {
	ix.mu.Lock()
	defer ix.mu.Unlock()
	k, ok := ix.pieces[c]
	if !ok {
		return piece{}, false
	}
	k.used = true
	return piece{content: c, Run: k.run, ETag: k.etag}, true
}

// add records an uploaded piece as used.
func (ix *index) add(p piece) {
	ix.mu.Lock()
	defer ix.mu.Unlock()
	ix.pieces[p.content] = &knownPiece{run: p.Run, etag: p.ETag, used: true}
}

// object finds all pieces of an object; ok is false when one is missing.
func (ix *index) object(c content) (pieces []piece, ok bool) {
	if c.Size == 0 {
		return nil, true
	}
	parts := []content{c}
	if c.Size > PieceSize {
		parts = ix.large[c]
	}
	for _, part := range parts {
		p, ok := ix.piece(part)
		if !ok {
			return nil, false
		}
		pieces = append(pieces, p)
	}
	return pieces, len(pieces) > 0
}

// drop removes marked pieces, and reports whether the run already uses any.
func (ix *index) drop(marked map[piece]bool) (invalidated bool) {
	ix.mu.Lock()
	defer ix.mu.Unlock()
	for m := range marked {
		if k, ok := ix.pieces[m.content]; ok && k.run == m.Run {
			invalidated = invalidated || k.used
			delete(ix.pieces, m.content)
		}
	}
	return invalidated
}

// mark is a file that lists pieces that were found unused or damaged.
type mark struct {
	key      string
	modified time.Time
	pieces   []piece
}

func (l location) markDir() string { return l.dir + "marks/" }

// marks reads all marks. It leaves out what is damaged in them: a sweep marks an unused piece again.
func (l location) marks(ctx context.Context) ([]mark, error) {
	var all []mark
	for o, err := range l.medium.list(ctx, l.markDir()) {
		if err != nil {
			return nil, err
		}
		m := mark{key: l.markDir() + o.key}
		var data []byte
		data, m.modified, err = l.medium.get(ctx, m.key, nil, maxHead)
		if wire.CodeOf(err) == wire.CodeNotFound {
			continue // another sweep has removed it
		}
		if err == nil {
			m.pieces, err = decodeMark(data)
		}
		if wire.CodeOf(err) == wire.CodeCorrupt {
			l.log.Warn("a mark of backups is damaged; a sweep will replace it", "key", m.key, "error", err)
			m.modified = o.modified
		} else if err != nil {
			return nil, err
		}
		all = append(all, m)
	}
	return all, nil
}

func (l location) marked(ctx context.Context) (map[piece]bool, error) {
	marks, err := l.marks(ctx)
	if err != nil {
		return nil, err
	}
	marked := map[piece]bool{}
	for _, m := range marks {
		for _, pc := range m.pieces {
			marked[pc.id()] = true
		}
	}
	return marked, nil
}

// maxMark is the maximum number of pieces in one mark.
const maxMark = 50_000

// putMark writes a mark with one piece name per line.
func (l location) putMark(ctx context.Context, pieces []piece) error {
	var lines bytes.Buffer
	for _, pc := range pieces {
		lines.WriteString(pc.key() + "\n")
	}

	key := l.markDir() + newRun().String()
	if _, err := l.medium.put(ctx, key, lines.Bytes(), false); err != nil {
		return err
	}

	l.medium.awaitStored(ctx, key)
	return nil
}

// decodeMark returns the pieces of all valid lines, also with an ErrCorrupt.
func decodeMark(data []byte) (pieces []piece, err error) {
	for line := range bytes.Lines(data) {
		if p, ok := parsePiece(string(bytes.TrimSuffix(line, []byte("\n")))); ok {
			pieces = append(pieces, p)
		} else {
			err = wire.Errorf(wire.CodeCorrupt, "it has the invalid line %.200q", line)
		}
	}
	return pieces, err
}

// runs returns the time of the last heartbeat of each run.
func (l location) runs(ctx context.Context) (map[runID]time.Time, error) {
	runs := map[runID]time.Time{}
	for o, err := range l.medium.list(ctx, l.runDir()) {
		if err != nil {
			return nil, err
		}
		var r runID
		if r.UnmarshalText([]byte(o.key)) == nil {
			runs[r] = o.modified
		}
	}
	return runs, nil
}

func (l location) runDir() string { return l.dir + "runs/" }

// touch writes the heartbeat of a run.
func (l location) touch(ctx context.Context, run runID, name Name) error {
	text, err := json.Marshal(struct {
		Name Name `json:"name"`
	}{name})
	if err != nil {
		return err
	}
	_, err = l.medium.put(ctx, l.runDir()+run.String(), text, false)
	return err
}
