package objectapi

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"os"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/httpapi/web/traffic"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/cache"
	"github.com/framedb/framedb/internal/transfer/localconn"
)

// localGet is one call of Get or GetMany on a local connection.
type localGet struct {
	*connection
	call  *web.Call
	flags localconn.Flags
	// passer is nil unless the bucket's files are on this node.
	passer *cache.Passer
}

func (l *connection) beginGet(calls *web.Calls, flags localconn.Flags) *localGet {
	return &localGet{connection: l, call: calls.Begin(), flags: flags, passer: l.cfg.Buckets.Cache().Passer(l.id, l.recipient)}
}

// passedBody is a body that is about to be passed as a descriptor.
type passedBody struct {
	file *os.File
	info objects.Info
	sums []byte
}

func (l *connection) get(ctx context.Context, request localconn.Message) error {
	if l.gets == nil || web.FirstError(request.Key.Validate(), l.scope.Key(request.Key)) != nil {
		return l.useHTTP()
	}

	g := l.beginGet(l.gets, request.Flags)
	defer g.call.End()

	var body *passedBody
	var take func(objects.Body) bool
	if g.passer != nil {
		take = func(found objects.Body) bool {
			body = g.take(ctx, found)
			return body != nil
		}
	}

	var reader *objects.Reader
	done, err := l.cfg.Memory.Download(ctx, func(isLean bool) (_ *objects.Reader, err error) {
		reader, err = l.store.Get(ctx, request.Key, objects.GetOptions{Lean: isLean, Take: take})
		if err == nil && body != nil {
			return nil, reader.Close()
		}
		return reader, err
	})
	if body != nil {
		defer body.file.Close()
	}

	switch {
	case isMissingKey(err):
		return l.fail(g.call, traffic.Failed(ctx), err)
	case err != nil:
		return l.useHTTP()
	}
	defer done()

	if body != nil {
		return g.sendBody(body)
	}
	return g.stream(ctx, reader)
}

// take returns nil if the get must read the body itself.
func (g *localGet) take(ctx context.Context, found objects.Body) *passedBody {
	body := &passedBody{file: g.open(ctx, found.Name, found.Info), info: found.Info}
	if body.file == nil {
		return nil
	}

	if g.flags&localconn.Unverified != 0 && localconn.SumsLength(found.Info.Size) > 0 {
		var err error
		if body.sums, err = found.Sums(); err != nil {
			body.file.Close()
			return nil
		}
	}
	return body
}

func (g *localGet) open(ctx context.Context, name bodies.Name, info objects.Info) *os.File {
	if g.flags&localconn.Unverified != 0 {
		return g.passer.Open(name, info)
	}
	return g.passer.OpenVerified(ctx, name, info)
}

// replyOf returns the message that precedes or carries an object.
func (g *localGet) replyOf(kind localconn.Kind, info objects.Info) (reply localconn.Message, err error) {
	reply = localconn.Message{Kind: kind, Size: info.Size}
	if g.flags&localconn.WithInfo != 0 {
		reply.Extra, err = json.Marshal(info)
	}
	return reply, err
}

func (g *localGet) sendBody(body *passedBody) error {
	reserved, err := g.cfg.Memory.Take(int64(len(body.sums)))
	if err != nil {
		return g.useHTTP()
	}
	defer reserved.Release()

	err = g.sendFile(body)
	if errors.Is(err, localconn.ErrNoDescriptor) {
		return g.useHTTP()
	}
	if err == nil {
		g.call.Count(traffic.Answered, http.StatusOK)
	}
	return err
}

func (g *localGet) sendFile(body *passedBody) error {
	reply, err := g.replyOf(localconn.File, body.info)
	if err != nil {
		return err
	}

	reply.File = body.file
	if err := g.send(reply, body.sums); err != nil {
		return err
	}
	g.call.Series.AddSent(int(body.info.Size))
	return nil
}

// stream sends the reply with the first verified bytes. A later failure ends the connection, as over HTTP.
func (g *localGet) stream(ctx context.Context, reader *objects.Reader) error {
	reply, err := g.replyOf(localconn.Bytes, reader.Info())
	if err != nil {
		return err
	}

	out := &replyWriter{get: g, reply: &reply}
	_, err = reader.WriteTo(out)
	if err == nil {
		_, err = out.Write(nil) // an empty object has not begun
	}

	switch {
	case out.reply != nil:
		return g.useHTTP()
	case err == nil:
		g.call.Count(traffic.Answered, http.StatusOK)
	case out.isBroken:
		g.call.Count(traffic.Abandoned, http.StatusOK)
	default:
		g.call.Count(traffic.Failed(ctx), http.StatusOK)
	}
	return err
}

// maxWrite is how many bytes of a reply share a deadline.
const maxWrite = 1 << 20

// replyWriter writes the bytes of an object.
type replyWriter struct {
	get      *localGet
	reply    *localconn.Message // nil once it is sent
	isBroken bool
}

func (w *replyWriter) Write(p []byte) (written int, err error) {
	if w.reply != nil {
		err = w.get.send(*w.reply, nil)
		w.reply = nil
	}

	for err == nil && written < len(p) {
		var n int
		n, err = w.get.Write(p[written:min(written+maxWrite, len(p))])
		w.get.call.Series.AddSent(n)
		written += n
	}

	w.isBroken = err != nil
	return written, err
}

func (l *connection) getMany(ctx context.Context, request localconn.Message) error {
	keys, err := localconn.ParseKeys(request.Extra)
	if err != nil {
		return err
	}

	sent := 0
	if l.batches != nil {
		g := l.beginGet(l.batches, request.Flags)
		defer g.call.End()

		batch := &batchGet{Service: l.Service, id: l.id, store: l.store, scope: l.scope, revoked: l.revoked, out: g}
		if g.passer != nil {
			batch.passFile = g.passFile
		}

		err = batch.sendAll(ctx, keys)
		if sent = batch.sent; sent > 0 {
			g.call.Count(traffic.Answered, http.StatusOK)
		}
	}
	if _, isOfTheStore := errors.AsType[*wire.Error](err); err != nil && !isOfTheStore {
		return err
	}

	for range keys[sent:] {
		if err := l.useHTTP(); err != nil {
			return err
		}
	}
	return nil
}

// passFile is batchGet.passFile.
func (g *localGet) passFile(ctx context.Context, e bodies.Entry) (isSent bool, err error) {
	file := g.open(ctx, e.Name, e.Info)
	if file == nil {
		return false, nil
	}
	defer file.Close()

	err = g.sendFile(&passedBody{file: file, info: e.Info})
	if errors.Is(err, localconn.ErrNoDescriptor) {
		return false, nil
	}
	return true, err
}

// Download implements entryWriter.
func (g *localGet) Download(info objects.Info, data []byte) error {
	reply, err := g.replyOf(localconn.Bytes, info)
	if err != nil {
		return err
	}

	_, err = (&replyWriter{get: g, reply: &reply}).Write(data)
	return err
}

// Failure implements entryWriter.
func (g *localGet) Failure(_ objects.Key, failure *wire.Error) error {
	return g.sendJSON(localconn.Failed, failure)
}
