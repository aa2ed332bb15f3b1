package links

import (
	"context"
	"io"
	"os"
	"sync"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/hang"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// maxReadAhead is how many bytes from the start of a file on a network mount are read into the page cache.
const maxReadAhead = 64 << 20

// Held is a version of a file that a job's worker holds. A lookup with it does not ask the origin for the
// stamp, because the job does that after the call. Each read from the origin still compares the stamp.
// It is safe for concurrent use.
type Held struct {
	key   objects.Key
	stamp objects.Sum

	mu sync.Mutex
	// The remaining fields are guarded by mu.
	info *Stat // nil before the first lookup
	// opened is the original that has been read ahead, until a program takes it. FUSE would drop its pages
	// at another open.
	opened           *os.File
	isRead, isClosed bool
	// summer has got the first summed bytes of an object in S3. content is its sum once that is all of them.
	summer  *objects.Summer
	summed  int64
	content objects.Sum
}

// NewHeld returns a Held, which the caller must close.
func NewHeld(key objects.Key, stamp objects.Sum) *Held { return &Held{key: key, stamp: stamp} }

// Close does not block.
func (h *Held) Close() {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.opened != nil {
		go h.opened.Close() // it may wait for the mount's server
	}
	h.opened, h.isClosed = nil, true
}

// Content returns the true checksum of an object in S3 if all its bytes have been read in order, and otherwise zero.
func (h *Held) Content() objects.Sum {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.content
}

// noteRead takes the pieces of any number of reads, which may overlap.
func (h *Held) noteRead(info objects.Info, off int64, piece []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()

	end := off + int64(len(piece))
	if info.Sum != h.stamp || off > h.summed || end <= h.summed {
		return
	}
	if h.summer == nil {
		h.summer = objects.NewSummer()
	}

	h.summer.Write(piece[h.summed-off:])
	h.summed = end
	if end == info.Size {
		h.content = h.summer.Sum()
	}
}

type heldKey struct{}

// WithHeld returns a context whose lookups of the file find this version.
func WithHeld(ctx context.Context, h *Held) context.Context {
	return context.WithValue(ctx, heldKey{}, h)
}

// heldIn returns nil unless the context has a version of this file.
func heldIn(ctx context.Context, key objects.Key) *Held {
	if h, _ := ctx.Value(heldKey{}).(*Held); h != nil && h.key == key {
		return h
	}
	return nil
}

// find is like stat, unless the context has a version that the listing shows. A mount is always asked,
// because the listed ctime could name the cached copy of another file with that stamp.
func (l *link) find(ctx context.Context, key objects.Key) (Stat, error) {
	if h := heldIn(ctx, key); h != nil && !l.isMounted() {
		if info := h.listedIn(ctx, l); info != nil {
			return *info, nil
		}
	}
	return l.stat(ctx, key)
}

// listedIn returns nil if the listing has another version, or cannot be read.
func (h *Held) listedIn(ctx context.Context, l *link) *Stat {
	h.mu.Lock()
	info := h.info
	h.mu.Unlock()
	if info != nil {
		return info
	}

	var rows []bodies.LinkedFile
	err := l.service.withTables(ctx, l.bucket, func(tables bodies.LinkTables) (err error) {
		rows, err = tables.FindFiles(ctx, l.id(), []objects.Key{h.key})
		return err
	})
	if err != nil || len(rows) == 0 || rows[0].Stamp != h.stamp {
		return nil
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	h.info = &Stat{infoOf(rows[0]), bodies.FileState{Changed: rows[0].Changed}}
	return h.info
}

// IsMounted reports whether this node may have the original of a linked file. It does no I/O.
func (s *Service) IsMounted(bucket wire.FrameDBID, key objects.Key) bool {
	l := s.linkOf(bucket, key)
	return l != nil && l.isMounted()
}

// ReadAhead reads a file of this node's mount into the page cache, once. Original then returns the same
// descriptor. The result is false if the mount does not give that version.
func (s *Service) ReadAhead(ctx context.Context, bucket wire.FrameDBID, info objects.Info, h *Held) bool {
	h.mu.Lock()
	isRead := h.isRead
	h.mu.Unlock()

	l := s.linkOf(bucket, info.Key)
	if isRead || l == nil {
		return isRead
	}

	opened, err := enter(ctx, l, func(ctx context.Context, t tree, w *hang.Watch) (*os.File, error) {
		opened, err := l.openOriginal(ctx, t, info)
		if err != nil {
			return nil, err
		}

		if err := discard(ctx, io.NewSectionReader(opened, 0, min(info.Size, maxReadAhead)), w); err != nil {
			opened.Close()
			return nil, err
		}
		return opened, nil
	})
	if err == nil {
		h.keep(opened)
	}
	return err == nil
}

func discard(ctx context.Context, r *io.SectionReader, w *hang.Watch) error {
	piece := make([]byte, min(pieceSize, r.Size()))

	for ctx.Err() == nil {
		if _, err := r.Read(piece); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		w.Progress()
	}
	return ctx.Err()
}

func (h *Held) keep(opened *os.File) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.isRead || h.isClosed {
		go opened.Close()
		return
	}
	h.opened, h.isRead = opened, true
}

// take returns the original that has been read ahead, or nil. Only one caller gets it, because a
// descriptor has one position. h may be nil.
func (h *Held) take() (opened *os.File) {
	if h == nil {
		return nil
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	opened, h.opened = h.opened, nil
	return opened
}
