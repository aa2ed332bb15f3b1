package objectapi

import (
	"context"
	"errors"
	"io"
	"sync"

	"github.com/framedb/framedb/client/objects"
)

// seekCost is what a jump counts towards maxThumbnailRead, because a store reads ahead.
const seekCost = 1 << 20

// errReadLimit is returned when a rangeReader has read maxThumbnailRead bytes.
var errReadLimit = errors.New("too much of the object was read")

// rangeReader reads one version of an object at any offset. Consecutive reads share one download.
type rangeReader struct {
	ctx context.Context
	at  objectRef
	sum objects.Sum

	mu     sync.Mutex
	reader *objects.Reader // guarded by mu; nil until the first read
	next   int64           // guarded by mu: the offset of reader
	spent  int64           // guarded by mu
}

var _ io.ReaderAt = (*rangeReader)(nil)

// ReadAt must not be asked for bytes beyond the object's end.
func (r *rangeReader) ReadAt(p []byte, offset int64) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.spent += int64(len(p))
	if r.spent > maxThumbnailRead {
		return 0, errReadLimit
	}

	if r.reader == nil || offset != r.next {
		rest := objects.GetOptions{Range: &objects.Range{Offset: offset, Length: -1}, IfMatch: []objects.Sum{r.sum}}
		reader, err := r.at.store.Get(r.ctx, r.at.key, rest)
		if err != nil {
			return 0, err
		}

		r.closeLocked()
		r.reader = reader
		r.spent += seekCost
	}

	n, err := io.ReadFull(r.reader, p)
	r.next = offset + int64(n)
	return n, err
}

func (r *rangeReader) close() {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.closeLocked()
	r.spent = maxThumbnailRead + 1 // a late read must not open another download
}

func (r *rangeReader) closeLocked() {
	if r.reader != nil {
		r.reader.Close()
		r.reader = nil
	}
}
