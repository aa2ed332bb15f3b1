package client

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"sync/atomic"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/lib/localfile"
)

// JobItem is an object that a job's function processes, or a result that is read. Its methods give
// exactly the content that was listed. If that has changed or cannot be reached, they return an error.
// The job then takes the object back without blame, whatever the function returns. An object that is
// damaged, or alone cannot be read, fails.
//
// What Open and Local return stays open until the item's result has been sent, and need not be closed.
type JobItem struct {
	Bucket      wire.FrameDBID
	Key         objects.Key
	Size        int64
	ContentType string
	// User is the object's metadata.
	User map[string]string

	client   *Client
	id       uint64
	stored   objects.Key // differs from Key for a result, and in a job on a directory
	sum      objects.Sum
	isInline bool
	isLinked bool
	path     string // of the original, if the agent wants it described in the start
	// isSuspect is true if a worker has died or hung while it had the item.
	isSuspect bool
	data      []byte
	// source is the first input of the item's chain.
	source *JobItem
	isRead atomic.Bool

	mu      sync.Mutex
	opened  []io.Closer // guarded by mu
	readErr error       // guarded by mu: why the latest read has failed
}

func newJobItem(c *Client, m *jobwire.Message) (*JobItem, error) {
	if m.Item == nil {
		return nil, wire.Errorf(wire.CodeInternal, "the agent has sent an item without its fields")
	}
	sum, err := objects.ParseSum(m.Item.Checksum)
	if err != nil {
		return nil, wire.Errorf(wire.CodeInternal, "the agent has sent an item with a wrong checksum: %v", err)
	}

	var source *JobItem
	if m.Item.Source != nil {
		if source, err = newJobItem(c, &jobwire.Message{ID: m.ID, Item: m.Item.Source}); err != nil {
			return nil, err
		}
	}

	key := objects.Key(m.Item.Key)
	return &JobItem{
		Bucket: m.Item.Bucket, Key: key, Size: m.Item.Size, ContentType: m.Item.ContentType, User: m.Item.User,
		client: c, id: m.ID, stored: key, sum: sum, isInline: m.Item.Inline, isSuspect: m.Item.Alone, data: m.Data,
		isLinked: m.Item.Linked, path: m.Item.Path, source: source,
	}, nil
}

// seenFiles describes the originals of items just before their call.
func seenFiles(items []*JobItem) (seen []jobwire.SeenFile) {
	for _, item := range items {
		if item.path == "" {
			continue
		}
		if info, err := os.Stat(item.path); err == nil {
			seen = append(seen, jobwire.SeenFile{ID: item.id, Size: info.Size(), ModifiedMS: info.ModTime().UnixMilli()})
		}
	}
	return seen
}

// Source returns the first input of a chain of jobs, for an item of its function. In the first step, that is the
// item itself. The result depends on the source if the function calls its Bytes, Open, Local or UnguardedLocal.
//
// Errors: ErrConflict (the item is a result that no function has got).
func (it *JobItem) Source() (*JobItem, error) {
	_, _, isResult := jobwire.SplitResult(string(it.stored))

	switch {
	case it.source != nil:
		return it.source, nil
	case !isResult:
		return it, nil
	}
	return nil, wire.InField("source", wire.Errorf(wire.CodeConflict, "only an item of a job's function has a source"))
}

// StoredKey returns the key under which the bucket has the item's bytes. It differs from Key for a result, and in
// a job on a directory.
func (it *JobItem) StoredKey() objects.Key { return it.stored }

func (it *JobItem) hasReadSource() bool { return it.source != nil && it.source.isRead.Load() }

// Bytes returns the whole object. The caller owns the slice.
func (it *JobItem) Bytes(ctx context.Context) ([]byte, error) {
	r, err := it.Open(ctx)
	if err != nil {
		return nil, err
	}
	defer r.Close()

	// The end of the reader says whether the bytes were right, so ReadFull would not do.
	data := bytes.NewBuffer(make([]byte, 0, it.Size+bytes.MinRead))
	if _, err := data.ReadFrom(r); err != nil {
		return nil, err
	}
	return data.Bytes(), nil
}

// Open returns a reader of the object. ctx also applies to its reads.
func (it *JobItem) Open(ctx context.Context) (io.ReadCloser, error) {
	it.isRead.Store(true)
	if it.isInline {
		return io.NopCloser(bytes.NewReader(it.data)), nil
	}

	r, err := it.open(ctx)
	it.noteRead(ctx, err)
	if err != nil {
		return nil, err
	}

	reader := &itemReader{ctx: ctx, item: it, from: r}
	it.keep(reader)
	return reader, nil
}

// open prefers the file, which the agent has fetched ahead.
func (it *JobItem) open(ctx context.Context) (io.ReadCloser, error) {
	sums := []objects.Sum{it.sum}
	received, err := it.client.receiveFile(ctx, it.Bucket, it.stored, LocalOptions{IfMatch: sums})
	if err != nil {
		return nil, err
	}

	store := it.client.storeThroughAgent(it.Bucket)
	if received.File == nil {
		return store.Get(ctx, it.stored, objects.GetOptions{IfMatch: sums})
	}

	return &fileReader{from: received.File, getRest: func(off int64) (io.ReadCloser, error) {
		return store.Get(ctx, it.stored, objects.GetOptions{IfMatch: sums, Range: &objects.Range{Offset: off, Length: -1}})
	}}, nil
}

// Local returns the object as a file with a path; see [Client.LocalObject].
func (it *JobItem) Local(ctx context.Context) (*LocalObject, error) {
	return it.local(ctx, LocalOptions{})
}

// UnguardedLocal is like Local with [LocalOptions.Unguarded]. A write to its path can destroy the object.
func (it *JobItem) UnguardedLocal(ctx context.Context) (*LocalObject, error) {
	return it.local(ctx, LocalOptions{Unguarded: true})
}

func (it *JobItem) local(ctx context.Context, opts LocalOptions) (o *LocalObject, err error) {
	it.isRead.Store(true)
	opts.IfMatch = []objects.Sum{it.sum}
	if it.isInline {
		o, err = it.localInline(ctx)
	} else {
		o, err = it.client.LocalObject(ctx, it.Bucket, it.stored, opts)
	}

	it.noteRead(ctx, err)
	if err != nil {
		return nil, err
	}
	it.keep(o)
	return o, nil
}

// localInline prefers the original of a linked file to a copy of the bytes that have come with the item.
func (it *JobItem) localInline(ctx context.Context) (*LocalObject, error) {
	if !it.isLinked {
		return it.writeInline()
	}

	o, err := it.client.receiveFile(ctx, it.Bucket, it.stored, LocalOptions{IfMatch: []objects.Sum{it.sum}, NoFetch: true})
	if err != nil {
		return nil, err
	}
	if it.client.placeOriginal(o) {
		return o, nil
	}

	o.File.Close()
	return it.writeInline()
}

func (it *JobItem) writeInline() (*LocalObject, error) {
	it.client.leftovers.Do(localfile.RemoveLeftovers)
	path, err := localfile.NewPath(string(it.stored))
	if err != nil {
		return nil, err
	}

	o := &LocalObject{Path: path.Name, path: path}
	o.Info = objects.Info{Key: it.stored, Size: it.Size, Sum: it.sum, ContentType: it.ContentType, User: it.User, Linked: it.isLinked}
	if err = path.Write(bytes.NewReader(it.data), it.Size); err == nil {
		o.File, err = os.Open(o.Path)
	}
	if err != nil {
		o.Close()
		return nil, err
	}
	return o, nil
}

func (it *JobItem) keep(c io.Closer) {
	it.mu.Lock()
	defer it.mu.Unlock()
	it.opened = append(it.opened, c)
}

// release closes what the item has opened. It can then be processed again.
func (it *JobItem) release() {
	if it.source != nil {
		it.source.release()
	}

	it.mu.Lock()
	opened := it.opened
	it.opened, it.readErr = nil, nil
	it.mu.Unlock()

	for _, c := range opened {
		c.Close()
	}
}

// noteRead ignores an error that the caller has caused.
func (it *JobItem) noteRead(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return
	}

	it.mu.Lock()
	defer it.mu.Unlock()
	it.readErr = err
}

// excuse returns the answer for an item that could not be read, whatever the function has made of that.
// It gives the item back, unless the fault is that object's own. It returns nil if all reads have succeeded.
func (it *JobItem) excuse() *jobwire.Message {
	if it.source != nil {
		if excuse := it.source.excuse(); excuse != nil {
			excuse.ReadSource = true
			return excuse
		}
	}

	it.mu.Lock()
	defer it.mu.Unlock()

	switch wire.CodeOf(it.readErr) {
	case "":
		return nil
	case wire.CodeCorrupt, wire.CodeForbidden:
		return &jobwire.Message{Op: jobwire.OpFail, ID: it.id, Message: clipFailure(it.readErr.Error())}
	case wire.CodePrecondition, wire.CodeNotFound:
		return &jobwire.Message{Op: jobwire.OpReturn, ID: it.id, Changed: true}
	}
	return &jobwire.Message{Op: jobwire.OpReturn, ID: it.id, Message: "a worker cannot read an object of bucket " + string(it.Bucket) + ": " + it.readErr.Error()}
}

// itemReader tells its item of a failed read.
type itemReader struct {
	ctx      context.Context
	item     *JobItem
	from     io.ReadCloser
	isClosed atomic.Bool
}

func (r *itemReader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}

	n, err := r.from.Read(p)
	if err != nil && err != io.EOF && !r.isClosed.Load() {
		r.item.noteRead(r.ctx, err)
	}
	return n, err
}

func (r *itemReader) Close() error {
	if r.isClosed.Swap(true) {
		return nil
	}
	return r.from.Close()
}

// fileReader reads an item's file. If that fails, it goes on through the agent, whose error says whether
// the object or its disk is at fault. Close may be called during a read.
type fileReader struct {
	off     int64
	getRest func(off int64) (io.ReadCloser, error) // nil once it has succeeded

	mu       sync.Mutex
	from     io.ReadCloser // only Read changes it, under mu
	isClosed bool          // guarded by mu
}

func (r *fileReader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	r.off += int64(n)
	if err == nil || err == io.EOF || r.getRest == nil || errors.Is(err, os.ErrClosed) {
		return n, err
	}

	rest, err := r.getRest(r.off)
	if err != nil {
		return n, err
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isClosed {
		rest.Close()
		return n, os.ErrClosed
	}

	r.from.Close()
	r.from, r.getRest = rest, nil
	return n, nil
}

func (r *fileReader) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.isClosed = true
	return r.from.Close()
}
