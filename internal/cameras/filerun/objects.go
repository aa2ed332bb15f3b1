package filerun

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/objectdir"
)

// objectInput is an object that ingest has listed.
type objectInput struct {
	client *client.Client
	id     wire.FrameDBID
	store  *objects.Store
	key    objects.Key
	size   int64
	sum    objects.Sum // zero if another program has written it, and for a linked file
}

func (s *session) newObjectInput(store *objects.Store, id wire.FrameDBID, info objects.Info, name string) ingestInput {
	o := &objectInput{client: s.client, id: id, store: store, key: info.Key, size: info.Size}
	if objectdir.HasSum(info) {
		o.sum = info.Sum
	}
	return ingestInput{path: objectdir.Name{ID: id, Key: string(info.Key)}.String(), name: name, object: o, stamp: fileStamp{size: info.Size}}
}

// listStored is like listPath, for an object or a prefix. A prefix need not end with its slash.
func (s *session) listStored(ctx context.Context, text string, recursive bool) (arg inputArgument, err error) {
	name, err := objectdir.Parse(text)
	if err != nil {
		return arg, &UsageError{wire.InField("--objects", err)}
	}
	at, err := s.openObjects(ctx, name.ID)
	if err != nil {
		return arg, err
	}
	if !name.IsDirectory() {
		info, err := at.Stat(ctx, objects.Key(name.Key))
		if !errors.Is(err, wire.ErrNotFound) {
			return inputArgument{path.Dir(name.String()), s.ifIncluded(s.newObjectInput(at, name.ID, info, name.Base()))}, err
		}
	}
	prefix := name.AsPrefix()
	list, _, err := objectdir.List(ctx, at, prefix, -1, func(o objects.Info) bool { return o.IsFrame() || objectdir.IsFolder(o) })
	if err != nil || len(list) == 0 {
		return arg, cmp.Or[error](err, wire.Errorf(wire.CodeNotFound, "--objects: there is no object at or below %q: framedb object list %s shows the keys", text, name.ID))
	}
	slices.SortFunc(list, func(a, b objects.Info) int {
		return slices.CompareFunc(strings.Split(string(a.Key), "/"), strings.Split(string(b.Key), "/"), ingest.CompareNames)
	})
	arg.directory = path.Clean(name.String())
	for _, info := range list {
		arg.inputs = s.appendObject(ctx, arg.inputs, s.newObjectInput(at, name.ID, info, strings.TrimPrefix(string(info.Key), prefix)), recursive)
	}
	return arg, nil
}

// appendObject treats an object below a prefix as appendDirectory treats a file.
func (s *session) appendObject(ctx context.Context, all []ingestInput, in ingestInput, recursive bool) []ingestInput {
	dir, base := path.Split(in.name)
	switch first, rest, _ := strings.Cut(in.name, "/"); {
	case strings.Contains("/"+dir, "/."), s.choice.skips(in.name), !s.choice.takes(in.name):
		return all
	case dir != "" && !recursive:
		if len(all) > 0 && all[len(all)-1].name == first || !s.wouldSend(ctx, in) {
			return all
		}
		in = ingestInput{path: strings.TrimSuffix(in.path, rest), name: first, leftOut: s.subdirectoryError()}
	case strings.HasPrefix(base, "."):
		if s.skipsHidden(ctx, in) {
			return all
		}
		in.leftOut = errHidden
	case ingest.IsPartial(base):
		s.note("skipping %s: it is still being written", in.path)
		return all
	}
	return append(all, in)
}

const (
	// objectBlock is how much one request reads.
	objectBlock = 1 << 20
	// foreignBlock is larger, because a value of another program is read whole for each range.
	foreignBlock = 32 << 20
	// cachedBlocks lets the decoder find the header and a small index that the probe has read.
	cachedBlocks = 4
)

// objectReader reads one version of an object by ranges. It holds nothing open, because a run may
// pause for minutes. It is safe for concurrent use.
type objectReader struct {
	ctx   context.Context
	store *objects.Store
	info  objects.Info

	mu     sync.Mutex
	blocks []block // guarded by mu: the least recently used first
}

type block struct {
	offset int64
	data   []byte
}

var errObjectChanged = wire.Errorf(wire.CodeConflict, "the object was replaced or deleted while it was read")

// objectError returns the error of a request for an object that has existed.
func objectError(err error) error {
	if errors.Is(err, wire.ErrNotFound) || errors.Is(err, wire.ErrPrecondition) || errors.Is(err, wire.ErrConflict) {
		return errObjectChanged
	}
	return err
}

func (o *objectInput) open(ctx context.Context) (*objectReader, error) {
	info, err := o.store.Stat(ctx, o.key)
	if err == nil && !info.Foreign && o.sum != (objects.Sum{}) && info.Sum != o.sum {
		err = errObjectChanged
	}
	if err != nil {
		return nil, objectError(err)
	}
	return &objectReader{ctx: ctx, store: o.store, info: info}, nil
}

// openFile returns the object's own file if its bucket is on this node, and otherwise nil.
func (o *objectInput) openFile(ctx context.Context) *client.LocalObject {
	opts := client.LocalOptions{NoFetch: true, Unguarded: true} // ffmpeg only reads
	if o.sum != (objects.Sum{}) {
		opts.IfMatch = []objects.Sum{o.sum}
	}

	file, _ := o.client.LocalObject(ctx, o.id, o.key, opts)
	return file
}

// verify returns an error if the object is no longer the one that was read.
func (r *objectReader) verify() error {
	info, err := r.store.Stat(r.ctx, r.info.Key)
	if err == nil && info.Sum == r.info.Sum {
		return nil
	}
	return objectError(cmp.Or[error](err, errObjectChanged))
}

func (r *objectReader) Close() error { return nil }

func (r *objectReader) ReadAt(p []byte, offset int64) (n int, err error) {
	if offset < 0 {
		return 0, fmt.Errorf("the offset %d is negative", offset)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for n < len(p) && offset < r.info.Size {
		b, err := r.blockLocked(offset)
		if err != nil {
			return n, objectError(err)
		}
		copied := copy(p[n:], b.data[offset-b.offset:])
		n, offset = n+copied, offset+int64(copied)
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// blockLocked returns the block that has an offset.
func (r *objectReader) blockLocked(offset int64) (b block, err error) {
	size := int64(objectBlock)
	if r.info.Foreign || r.info.Size <= objects.MaxBuffered { // it may be one row
		size = foreignBlock
	}
	offset -= offset % size
	at := slices.IndexFunc(r.blocks, func(b block) bool { return b.offset == offset })
	if isCached := at >= 0; isCached || len(r.blocks) == cachedBlocks {
		at = max(at, 0)
		b = r.blocks[at]
		if r.blocks = slices.Delete(r.blocks, at, at+1); isCached {
			r.blocks = append(r.blocks, b)
			return b, nil
		}
	}
	size = min(size, r.info.Size-offset)
	opts := objects.GetOptions{IfMatch: []objects.Sum{r.info.Sum}}
	if size < r.info.Size {
		opts.Range = &objects.Range{Offset: offset, Length: size}
	}
	from, err := r.store.Get(r.ctx, r.info.Key, opts)
	if errors.Is(err, wire.ErrRange) { // a shorter object has replaced it
		return b, errObjectChanged
	} else if err != nil {
		return b, err
	}
	defer from.Close()
	b = block{offset, slices.Grow(b.data[:0], int(size))[:size]}
	if _, err = io.ReadFull(from, b.data); err == nil {
		r.blocks = append(r.blocks, b)
	}
	return b, err
}
