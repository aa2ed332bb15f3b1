package objectapi

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/textproto"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/objectguard"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/httpapi/web/traffic"
	"github.com/framedb/framedb/internal/memory/replicawait"
	"github.com/framedb/framedb/internal/transfer/localconn"
)

// maxPutInPlace is the largest object that is read whole before its put into a cluster. Redis then gets one command.
const maxPutInPlace = 8 << 20

// errNotTried is the result of a put or a delete that has not reached the store.
var errNotTried = wire.Errorf(wire.CodeUnavailable, "the change was not tried")

func (l *connection) put(ctx context.Context, request localconn.Message) error {
	if l.puts == nil {
		return errors.Join(l.useHTTP(), errEnded)
	}

	call := l.puts.Begin()
	defer call.End()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	body := &putBody{connection: l, ctx: ctx, cancel: cancel, left: request.Size}
	info, err := l.storeBody(ctx, request, body)
	body.stopWatching()

	// Without its last byte, a put has certainly changed nothing.
	if err != nil && (!body.hasEnded || mayBeRepeated(err)) {
		return errors.Join(l.useHTTP(), errEnded)
	}

	call.Series.AddReceived(int(request.Size))
	if err != nil {
		return errors.Join(l.fail(call, traffic.Failed(ctx), err), ctx.Err())
	}

	call.Count(traffic.Answered, statusOfPut(info))
	return errors.Join(l.sendJSON(localconn.Stored, info), ctx.Err())
}

// mayBeRepeated reports whether a put or a delete has changed nothing, and may succeed later or at another agent.
func mayBeRepeated(err error) bool {
	if replicawait.IsUnconfirmed(err) {
		return false
	}
	return errors.Is(err, wire.ErrUnavailable) || errors.Is(err, wire.ErrOverloaded)
}

// storeBody has the steps of PutObject.
func (l *connection) storeBody(ctx context.Context, request localconn.Message, body *putBody) (objects.Info, error) {
	key, size := request.Key, request.Size
	asHTTP, err := requestOf(ctx, request)
	if err != nil || size > localconn.MaxPut {
		return objects.Info{}, errNotTried
	}

	opts, err := putOptions(asHTTP)
	if err := web.FirstError(err, l.cfg.Guard.CheckChange(l.scope, l.id, key)); err != nil {
		return objects.Info{}, err
	}

	if err := refuseEarly(asHTTP, objectRef{l.id, l.store, key}, opts.Condition); err != nil {
		return objects.Info{}, err
	}

	admitted, err := l.cfg.Guard.Admit(ctx, objectguard.Write{Scope: l.scope, Into: l.id, Size: size})
	if err != nil {
		return objects.Info{}, err
	}
	defer admitted.Release()

	if _, isPersistent := l.cfg.View().Persistent(l.id); isPersistent || size > maxPutInPlace {
		return l.store.Put(ctx, key, body, opts)
	}

	buffer := l.buffers.Get(int(size))
	defer l.buffers.Put(buffer)
	if err := body.readAll(buffer.Bytes[:size]); err != nil {
		return objects.Info{}, err
	}
	return l.store.Put(ctx, key, bytes.NewReader(buffer.Bytes[:size]), opts)
}

// requestOf returns a put or a delete as a request without its body, so that its headers mean the same on both ways.
func requestOf(ctx context.Context, m localconn.Message) (*http.Request, error) {
	lines := append(m.Extra, "\r\n"...)
	header, err := textproto.NewReader(bufio.NewReaderSize(bytes.NewReader(lines), len(lines))).ReadMIMEHeader()
	if err != nil {
		return nil, err
	}
	return (&http.Request{Header: http.Header(header), ContentLength: m.Size}).WithContext(ctx), nil
}

// putBody reads the object of a put. After its last byte, a closed connection cancels the put.
type putBody struct {
	*connection
	ctx    context.Context
	cancel context.CancelFunc
	left   int64

	hasEnded bool   // Read has returned io.EOF
	unwatch  func() // nil before the last byte
}

func (b *putBody) Read(p []byte) (int, error) {
	if b.left == 0 {
		return 0, b.end()
	}

	n, err := b.pace.Move(func(deadline time.Time) (int, error) {
		b.conn.SetReadDeadline(deadline)
		return b.conn.Read(p[:min(int64(len(p)), b.left)])
	})
	b.left -= int64(n)
	if err != nil {
		return n, errNotTried
	}
	return n, nil
}

// end returns io.EOF unless the client has given up.
func (b *putBody) end() error {
	if b.unwatch == nil {
		b.unwatch = b.conn.OnHangup(b.cancel)
	}
	if b.ctx.Err() != nil {
		return errNotTried
	}

	b.hasEnded = true
	return io.EOF
}

func (b *putBody) readAll(p []byte) error {
	if _, err := io.ReadFull(b, p); err != nil {
		return err
	}
	if err := b.end(); err != io.EOF {
		return err
	}
	return nil
}

func (b *putBody) stopWatching() {
	if b.unwatch != nil {
		b.unwatch()
	}
}
