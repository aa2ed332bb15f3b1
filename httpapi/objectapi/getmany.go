package objectapi

import (
	"bufio"
	"context"
	"maps"
	"net/http"
	"slices"
	"sync"

	"github.com/gin-gonic/gin"
	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/transfer/objectstream"
)

const (
	// keysPerLookup is how many objects are found with one statement.
	keysPerLookup = 128
	// stepBytes bounds the objects that are read together.
	stepBytes = objectstream.MaxGetObject
	// parallelBodies is how many bodies of one step are read at once. Those in a store have a long latency.
	parallelBodies = 8

	answerBuffer = 64 << 10
)

// entryWriter writes the entries of a batch.
type entryWriter interface {
	Download(objects.Info, []byte) error
	Failure(objects.Key, *wire.Error) error
}

// batchGet is one answer of GetMany, over HTTP or on a local connection.
type batchGet struct {
	*Service
	id      wire.FrameDBID
	store   *objects.Store
	scope   *web.Scope
	revoked context.Context

	out entryWriter
	// passFile sends a body as a descriptor if it can. It is nil if no body can be passed.
	passFile func(context.Context, bodies.Entry) (isSent bool, err error)
	sent     int // entries
}

// GetMany streams the objects of a list of keys, in that order. It reads those of a bucket in steps.
// Whatever a step does not bring is read by itself, which also tells why it is missing.
func (s *Service) GetMany(c *gin.Context, in *objectstream.Keys) (web.Reply, error) {
	id, err := web.PathName[wire.FrameDBID](c, "framedb_id")
	if err != nil {
		return web.Reply{}, err
	}
	if err := checkCount("keys", len(in.Keys)); err != nil {
		return web.Reply{}, err
	}

	sender := web.NewSender(c.Writer, func() { web.StartBody(c, http.StatusOK, objectstream.ContentType) }).CountIn(web.SeriesOf(c))
	out := bufio.NewWriterSize(sender, answerBuffer)
	g := &batchGet{
		Service: s, id: id, store: s.cfg.Objects.Store(id), scope: web.ScopeOf(c), revoked: web.Revoked(c),
		out: objectstream.NewWriter(out),
	}

	err = g.sendAll(c.Request.Context(), in.Keys)
	switch {
	case err != nil && g.sent == 0 && !sender.Begun():
		return web.Reply{}, objectError(err)
	case len(in.Keys) == 0:
		return web.Reply{ContentType: objectstream.ContentType}, nil
	case err != nil && out.Flush() == nil: // an error of the connection has no code, and would be logged as a bug
		g.sendFailures(in.Keys[g.sent:], s.cfg.Web.ToWire(c, err))
	}
	return web.Reply{Written: true}, out.Flush()
}

// checkCount limits the list in a field of a request.
func checkCount(field string, n int) error {
	if n <= objectstream.MaxObjects {
		return nil
	}
	return wire.InField(field, wire.Errorf(wire.CodeTooLarge,
		"there are %d, and at most %d are allowed: ask for the others in another request", n, objectstream.MaxObjects))
}

func (g *batchGet) sendAll(ctx context.Context, all []objects.Key) error {
	for keys := range slices.Chunk(all, keysPerLookup) {
		found, err := g.lookUp(ctx, keys)
		if err != nil {
			return err
		}

		for len(keys) > 0 {
			n, size := g.nextStep(keys, found)
			if err := g.sendStep(ctx, keys[:n], found, size); err != nil {
				return err
			}
			keys = keys[n:]
		}
	}
	return nil
}

func (g *batchGet) checkKey(key objects.Key) error {
	return web.FirstError(key.Validate(), g.scope.Key(key))
}

// lookUp returns the objects that a step can read.
func (g *batchGet) lookUp(ctx context.Context, keys []objects.Key) (found map[objects.Key]bodies.Entry, err error) {
	if !g.isBucket(g.id) {
		return nil, nil
	}

	allowed := slices.DeleteFunc(slices.Clone(keys), func(key objects.Key) bool { return g.checkKey(key) != nil })
	err = g.cfg.Buckets.Catalog(ctx, g.id, func(c bodies.Catalog) (err error) {
		found, err = c.FindAll(ctx, allowed)
		return err
	})

	maps.DeleteFunc(found, func(_ objects.Key, e bodies.Entry) bool { return e.Damaged || g.memoryOf(e) > stepBytes })
	return found, err
}

func (g *batchGet) passes(e bodies.Entry) bool { return g.passFile != nil && e.HasBody && !e.Linked }

// memoryOf returns the bytes of an object that its step holds.
func (g *batchGet) memoryOf(e bodies.Entry) int64 {
	if g.passes(e) {
		return 0
	}
	return e.Size
}

func (s *Service) isBucket(id wire.FrameDBID) bool {
	p, found := s.cfg.View().Persistent(id)
	return found && p.Layout().IsBucket() && s.cfg.Buckets != nil
}

// nextStep returns how many of the keys the next step takes, and the size of their objects.
func (g *batchGet) nextStep(keys []objects.Key, found map[objects.Key]bodies.Entry) (n int, size int64) {
	for n < len(keys) && size+g.memoryOf(found[keys[n]]) <= stepBytes {
		size += g.memoryOf(found[keys[n]])
		n++
	}
	return n, size
}

func (g *batchGet) sendStep(ctx context.Context, keys []objects.Key, found map[objects.Key]bodies.Entry, size int64) error {
	if err := g.checkStillWanted(g.revoked); err != nil {
		return err
	}

	// The reader of a body holds up to twice its size, beside the copy.
	reserved, err := g.cfg.Memory.Wait(ctx, answerBuffer+3*size)
	if err != nil {
		return err
	}
	defer reserved.Release()

	data, rows := g.readStep(ctx, keys, found)
	defer g.buffers.Put(rows)
	reserved.Resize(answerBuffer + 2*size) // it shrinks; the buffer of the rows has up to twice their size

	for _, key := range keys {
		if bytes, isRead := data[key]; isRead {
			err = g.out.Download(found[key].Info, bytes)
		} else {
			err = g.sendUnread(ctx, key, found[key])
		}
		if err != nil {
			return err
		}
		g.sent++
	}
	return nil
}

// sendUnread sends an object that its step has not read. e is zero unless it was found.
func (g *batchGet) sendUnread(ctx context.Context, key objects.Key, e bodies.Entry) error {
	if g.passes(e) {
		if isSent, err := g.passFile(ctx, e); isSent {
			return err
		}
	}
	return g.sendAlone(ctx, key)
}

// checkStillWanted ends a long request if the token or the agent goes away.
func (s *Service) checkStillWanted(revoked context.Context) error {
	switch {
	case revoked.Err() != nil:
		return web.RetryableError(wire.CodeUnavailable, "the token has changed or was revoked: send the rest again")
	case s.cfg.Stopping.Err() != nil:
		return web.RetryableError(wire.CodeUnavailable, "the agent is stopping: send the rest again")
	}
	return nil
}

// readStep returns the bytes of the objects that still are as they were found, and the buffer that holds the rows.
func (g *batchGet) readStep(ctx context.Context, keys []objects.Key, found map[objects.Key]bodies.Entry) (map[objects.Key][]byte, *buffers.Buffer) {
	var linked, inBodies []objects.Info
	var inRows []objects.Key
	var rowBytes int
	for _, key := range slices.Compact(slices.Sorted(slices.Values(keys))) { // neighbors share pages and directories
		switch e, isFound := found[key]; {
		case !isFound, g.passes(e):
		case e.Linked:
			linked = append(linked, e.Info)
		case e.HasBody:
			inBodies = append(inBodies, e.Info)
		default:
			inRows = append(inRows, key)
			rowBytes += int(e.Size)
		}
	}

	data := g.readBodies(ctx, inBodies)
	if len(linked) > 0 {
		maps.Copy(data, g.cfg.Buckets.Links().ReadSmall(ctx, g.id, linked))
	}

	room := g.buffers.Get(rowBytes)
	for key, row := range g.readRows(ctx, inRows, room.Bytes) {
		if objects.SumOf(row) == found[key].Sum {
			data[key] = row
		}
	}
	return data, room
}

func (g *batchGet) readRows(ctx context.Context, keys []objects.Key, room []byte) (rows map[objects.Key][]byte) {
	if len(keys) == 0 {
		return nil
	}

	// After an error, each object is read by itself. That names the one that spoils the statement.
	_ = g.cfg.Buckets.Catalog(ctx, g.id, func(c bodies.Catalog) (err error) {
		rows, err = c.ReadRowsInto(ctx, keys, room)
		return err
	})
	return rows
}

// readBodies gives up when the store is unavailable, so that a step waits for it only once.
func (g *batchGet) readBodies(ctx context.Context, wanted []objects.Info) map[objects.Key][]byte {
	var mu sync.Mutex
	data := map[objects.Key][]byte{} // guarded by mu

	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelBodies)
	for _, want := range wanted {
		group.Go(func() error {
			bytes, got, err := g.store.ReadAll(ctx, want.Key, want.Size)
			if err != nil && !objectstream.IsAboutOneObject(err) {
				return err
			}

			if err == nil && got.Sum == want.Sum {
				mu.Lock()
				defer mu.Unlock()
				data[want.Key] = bytes
			}
			return nil
		})
	}

	group.Wait()
	return data
}

// sendAlone sends an object or its own error. It returns an error that would hit the other keys too.
func (g *batchGet) sendAlone(ctx context.Context, key objects.Key) error {
	if err := g.checkKey(key); err != nil {
		return g.out.Failure(key, wire.AsError(err))
	}

	reserved, err := g.cfg.Memory.Wait(ctx, web.DownloadMemory+objectstream.MaxGetObject)
	if err != nil {
		return err
	}
	defer reserved.Release()

	data, info, err := g.store.ReadAll(ctx, key, objectstream.MaxGetObject)
	reserved.Resize(int64(len(data))) // it shrinks

	switch {
	case err == nil:
		return g.out.Download(info, data)
	case objectstream.IsAboutOneObject(err):
		return g.out.Failure(key, wire.AsError(objectError(err)))
	}
	return err
}

func (g *batchGet) sendFailures(keys []objects.Key, failure *wire.Error) {
	for _, key := range keys {
		g.out.Failure(key, failure) // the caller's Flush repeats an error
	}
}
