package objectapi

import (
	"context"
	"errors"
	"net/http"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/httpapi/web/traffic"
	"github.com/framedb/framedb/internal/transfer/localconn"
)

// delete leaves each refusal to HTTP, which also writes its audit line.
func (l *connection) delete(ctx context.Context, request localconn.Message) error {
	if l.deletes == nil {
		return errors.Join(l.useHTTP(), errEnded)
	}

	call := l.deletes.Begin()
	defer call.End()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	stopWatching := l.conn.OnHangup(cancel)
	err := l.deleteObject(ctx, request)
	stopWatching()

	isMissingInstance := errors.Is(err, wire.ErrNotFound) && !isMissingKey(err)
	if isMissingInstance || mayBeRepeated(err) {
		return errors.Join(l.useHTTP(), errEnded)
	}

	// A reply is only queued, so the client gets it after the audit log has the line.
	defer call.Audit(framedbsPath + string(l.id) + objectsPath + string(request.Key))
	if err != nil {
		return errors.Join(l.fail(call, traffic.Failed(ctx), err), ctx.Err())
	}

	call.Count(traffic.Answered, http.StatusNoContent)
	return errors.Join(l.send(localconn.Message{Kind: localconn.Deleted}, nil), ctx.Err())
}

// deleteObject has the steps of DeleteObject.
func (l *connection) deleteObject(ctx context.Context, request localconn.Message) error {
	asHTTP, err := requestOf(ctx, request)
	if err != nil {
		return errNotTried
	}

	// A client that has hung up may have repeated the delete elsewhere.
	key := request.Key
	cond, err := deleteConditionOf(asHTTP)
	if web.FirstError(ctx.Err(), err, l.cfg.Guard.CheckChange(l.scope, l.id, key)) != nil {
		return errNotTried
	}
	return l.store.Delete(ctx, key, cond)
}
