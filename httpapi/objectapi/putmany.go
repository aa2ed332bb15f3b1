package objectapi

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/gin-gonic/gin"
	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/objectguard"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/reach"
	"github.com/framedb/framedb/internal/memory/replicawait"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/transfer/objectstream"
)

const (
	// A group is what a stream holds in memory, and commits together.
	groupObjects = 256
	groupBytes   = 2 << 20
	// streamMemory also has room for the copies of the backend and of its driver.
	streamMemory = 4 * groupBytes

	// parallelPuts is how many objects of a group are put at once, if they cannot be committed together.
	parallelPuts = 32
)

// streamPut is one request of PutMany.
type streamPut struct {
	*Service
	c     *gin.Context
	id    wire.FrameDBID
	store *objects.Store
	opts  objects.PutOptions // of all objects

	// group has the entries that wait for their commit, and buffer their bytes.
	group   []*entry
	keys    map[objects.Key]bool
	buffer  []byte
	receipt objectstream.Receipt
}

// entry is an object of a stream.
type entry struct {
	objectstream.Upload
	index int
	data  []byte
	err   error // of its put
}

// PutMany stores the objects of a stream. It answers after the last commit, so all that its receipt
// counts as stored is synced.
func (s *Service) PutMany(c *gin.Context) (web.Reply, error) {
	ctx := c.Request.Context()
	p, err := s.newStreamPut(c)
	if err != nil {
		web.DiscardUpload(c.Writer, c.Request)
		return web.Reply{}, err
	}

	reserved, err := s.cfg.Memory.Wait(ctx, streamMemory)
	if err != nil {
		web.DiscardUpload(c.Writer, c.Request)
		return web.Reply{}, err
	}
	defer reserved.Release()

	buffer := s.buffers.Get(groupBytes)
	defer s.buffers.Put(buffer)
	p.buffer = buffer.Bytes[:0]

	c.Request.Body = http.MaxBytesReader(web.Unwrap(c.Writer), c.Request.Body, objectstream.MaxPutStream)
	err = p.storeAll(ctx, objectstream.NewReader(web.NewUpload(c.Writer, c.Request).CountIn(web.SeriesOf(c))))
	if err != nil {
		web.DiscardUpload(c.Writer, c.Request)
	}
	return p.reply(err)
}

// newStreamPut refuses what it can before the body is read, so that the client may send that to another agent.
func (s *Service) newStreamPut(c *gin.Context) (*streamPut, error) {
	id, err := web.PathName[wire.FrameDBID](c, "framedb_id")
	if err != nil {
		return nil, err
	}
	if c.Request.ContentLength > objectstream.MaxPutStream {
		return nil, web.TooLarge(objectstream.MaxPutStream)
	}
	opts, err := streamOptions(c.Request)
	if err != nil {
		return nil, err
	}
	wait, err := s.replicaWait(c)
	if err != nil {
		return nil, err
	}
	opts.Replicas, opts.ReplicaTimeout = wait.Replicas, wait.Timeout

	store := s.cfg.Objects.Store(id)
	if _, err := store.Stat(c.Request.Context(), reach.ProbeKey); err != nil && !objectstream.IsAboutOneObject(err) {
		return nil, err
	}
	return &streamPut{Service: s, c: c, id: id, store: store, opts: opts, keys: map[objects.Key]bool{}}, nil
}

// streamOptions parses the headers that apply to each object of a stream.
func streamOptions(r *http.Request) (objects.PutOptions, error) {
	for _, name := range []string{"If-Match", "Content-Encoding", wire.HeaderChecksum, wire.HeaderCopySource} {
		if r.Header[name] != nil {
			return objects.PutOptions{}, badHeader(name, "cannot be used with a stream of objects: leave it out")
		}
	}

	opts, err := putOptions(r)
	return objects.PutOptions{User: opts.User, TTL: opts.TTL, Condition: opts.Condition}, err
}

// storeAll also stores the complete entries before a broken one.
func (p *streamPut) storeAll(ctx context.Context, stream *objectstream.Reader) error {
	for {
		line, err := stream.Upload()
		if err == nil {
			err = p.add(ctx, line, stream)
		}

		if err == io.EOF {
			return p.commit(ctx)
		} else if err != nil {
			return cmp.Or(p.commit(ctx), err)
		}
	}
}

// add reads an entry's bytes, and adds it to the group unless it is refused.
func (p *streamPut) add(ctx context.Context, line objectstream.Upload, stream *objectstream.Reader) error {
	// Of two entries with one key, the later one must win.
	if p.keys[line.Key] || len(p.group) == groupObjects || len(p.buffer)+int(line.Size) > groupBytes {
		if err := p.commit(ctx); err != nil {
			return err
		}
	}

	start, end := len(p.buffer), len(p.buffer)+int(line.Size)
	e := &entry{Upload: line, index: p.receipt.Received, data: p.buffer[start:end]}
	if err := stream.Bytes(e.data); err != nil {
		return err
	}
	p.receipt.Received++

	if err := p.cfg.Guard.CheckChange(web.ScopeOf(p.c), p.id, e.Key); err != nil {
		p.refuse(e, err)
		return nil
	}
	p.group, p.buffer, p.keys[e.Key] = append(p.group, e), p.buffer[:end], true
	return nil
}

func (p *streamPut) refuse(e *entry, cause error) {
	refusal := objectstream.Refusal{Index: e.index, Key: e.Key, Error: p.cfg.Web.ToWire(p.c, cause)}
	if len(e.Key) > objects.MaxKey {
		refusal.Key = objects.Key(web.Clip(string(e.Key)))
	}
	p.receipt.Failed = append(p.receipt.Failed, refusal)
}

// commit stores the group, and begins a new one. It returns an error that would hit later entries too.
func (p *streamPut) commit(ctx context.Context) (fatal error) {
	if len(p.group) == 0 {
		return nil
	}

	err := p.storeGroup(ctx)
	for _, e := range p.group {
		cause := cmp.Or(e.err, err)
		if cause == nil {
			continue
		}

		p.refuse(e, cause)
		if fatal == nil && !objectstream.IsAboutOneObject(cause) {
			fatal = cause
		}
	}

	p.group, p.buffer = p.group[:0], p.buffer[:0]
	clear(p.keys)
	return fatal
}

// storeGroup sets the error of each entry that fails, or returns the error of all.
func (p *streamPut) storeGroup(ctx context.Context) error {
	if err := p.checkStillWanted(web.Revoked(p.c)); err != nil {
		return err
	}

	write := objectguard.Write{Scope: web.ScopeOf(p.c), Into: p.id, Size: int64(len(p.buffer)), From: objectguard.FromReserved}
	admitted, err := p.cfg.Guard.Admit(ctx, write)
	if err != nil {
		return err
	}
	defer admitted.Release()

	if p.isBucket(p.id) && p.opts.TTL == 0 {
		if err := p.swapAll(ctx); err == nil || !objectstream.IsAboutOneObject(err) {
			return err
		}
	}

	p.putEach(ctx)
	return nil
}

// swapAll stores the whole group in one transaction, or nothing.
func (p *streamPut) swapAll(ctx context.Context) error {
	swaps := make([]bodies.SmallSwap, len(p.group))
	for i, e := range p.group {
		swaps[i] = bodies.SmallSwap{Key: e.Key, Data: e.data}
		swaps[i].PutOptions = p.optionsOf(e)
		swaps[i].Condition = objects.Condition{} // Old is the condition
	}
	return p.swapTogether(ctx, p.id, swaps, p.opts.IfAbsent)
}

// swapTogether stores all objects in a bucket or none. Unless they must be absent, it looks up the versions to replace.
func (s *Service) swapTogether(ctx context.Context, id wire.FrameDBID, swaps []bodies.SmallSwap, ifAbsent bool) error {
	return s.cfg.Buckets.Catalog(ctx, id, func(c bodies.Catalog) error {
		if ifAbsent {
			return c.SwapAll(ctx, swaps)
		}

		keys := make([]objects.Key, len(swaps))
		for i, swap := range swaps {
			keys[i] = swap.Key
		}
		present, err := c.FindAll(ctx, keys)
		if err != nil {
			return err
		}

		for i := range swaps {
			swaps[i].Old = present[swaps[i].Key].Name
		}
		return c.SwapAll(ctx, swaps)
	})
}

// putEach lets each object succeed or fail by itself. Concurrent puts of new keys still share their commits.
// It starts no further put once the instance is unavailable, because each would wait for it anew.
func (p *streamPut) putEach(ctx context.Context) {
	puts, failed := errgroup.WithContext(context.Background())
	puts.SetLimit(parallelPuts)

	for _, e := range p.group {
		puts.Go(func() error {
			if e.err = context.Cause(failed); e.err != nil {
				return nil
			}

			_, e.err = p.store.Put(ctx, e.Key, bytes.NewReader(e.data), p.optionsOf(e))
			if replicawait.IsUnconfirmed(e.err) {
				return wire.Errorf(wire.CodeUnavailable, "not stored, because too few replicas confirmed an earlier object")
			}
			if errors.Is(e.err, wire.ErrUnavailable) {
				return e.err
			}
			return nil
		})
	}
	puts.Wait()
}

func (p *streamPut) optionsOf(e *entry) objects.PutOptions {
	opts := p.opts
	opts.Size, opts.Checksum, opts.ContentType = &e.Size, e.Sum, e.ContentType
	return opts
}

// reply renews the write deadline, which a long stream may have passed. cause has ended the stream early.
func (p *streamPut) reply(cause error) (web.Reply, error) {
	http.NewResponseController(web.Unwrap(p.c.Writer)).SetWriteDeadline(time.Now().Add(web.WriteTimeout))
	if cause != nil && p.receipt.Received == 0 {
		return web.Reply{}, cause
	}

	p.c.Set(web.Changed, true)
	if cause != nil {
		p.receipt.Error = p.cfg.Web.ToWire(p.c, cause)
	}
	slices.SortFunc(p.receipt.Failed, func(a, b objectstream.Refusal) int { return cmp.Compare(a.Index, b.Index) })
	p.receipt.Failed = web.EmptyNotNull(p.receipt.Failed)

	if cause != nil || len(p.receipt.Failed) > 0 {
		return web.Reply{Status: http.StatusMultiStatus, Body: p.receipt}, nil
	}

	replicawait.For(p.opts.Replicas, p.opts.ReplicaTimeout).Confirm(p.c.Writer.Header())
	return web.OK(p.receipt)
}
