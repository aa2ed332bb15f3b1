package objectapi

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"runtime/debug"
	"sync"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/httpapi/web/traffic"
	"github.com/framedb/framedb/internal/persistent/buckets/cache"
	"github.com/framedb/framedb/internal/transfer/localconn"
)

// connectionIdleTimeout is that of an HTTP connection. A personal agent exits only after it.
const connectionIdleTimeout = 2 * time.Minute

// errEnded ends a local connection after its reply.
var errEnded = errors.New("the local connection has ended")

// CallRoutes are the routes for which the calls of a local connection stand.
type CallRoutes struct{ Get, GetMany, Put, Stat, Delete web.Route }

// connection is the agent's end of a local connection. One goroutine serves it.
type connection struct {
	*Service
	conn *localconn.Conn
	pace *web.Pace // of the call in progress

	id        wire.FrameDBID
	store     *objects.Store
	scope     *web.Scope
	revoked   context.Context
	recipient *cache.Recipient
	// These are nil if the token may not make such calls.
	gets, batches, puts, stats, deletes *web.Calls

	hasPassedFile bool // during the last call
}

// Connect returns the handler that upgrades a request to a local connection; see package localconn.
func (s *Service) Connect(routes CallRoutes) web.Handler {
	return func(c *gin.Context) (web.Reply, error) {
		id, err := web.PathName[wire.FrameDBID](c, "framedb_id")
		if err != nil {
			return web.Reply{}, err
		}
		if !localconn.IsSupported {
			return web.Reply{}, wire.Errorf(wire.CodeInvalidArgument, "only an agent on Linux has local connections")
		}

		l := &connection{
			Service: s, id: id, store: s.cfg.Objects.Store(id), recipient: recipientOf(c.Request),
			scope: web.ScopeOf(c), revoked: web.Revoked(c),
			gets:    s.cfg.Web.CallsOf(c, routes.Get),
			batches: s.cfg.Web.CallsOf(c, routes.GetMany),
			puts:    s.cfg.Web.CallsOf(c, routes.Put),
			stats:   s.cfg.Web.CallsOf(c, routes.Stat),
			deletes: s.cfg.Web.CallsOf(c, routes.Delete),
		}

		conn, socket, err := web.UpgradeSocket(c, localconn.Protocol)
		if err != nil {
			return web.Reply{}, err
		}
		l.conn = localconn.Accept(socket)

		// A context that can end would cost each SQL statement two further goroutines.
		ctx := context.WithoutCancel(c.Request.Context())
		s.connections.start(conn, func() { l.serve(ctx) })
		return web.Reply{Written: true}, nil
	}
}

func (l *connection) serve(ctx context.Context) {
	defer func() {
		if p := recover(); p != nil {
			l.cfg.Logger.Error("local connection panicked", "framedb", l.id, "panic", p, "stack", string(debug.Stack()))
		}
	}()
	defer context.AfterFunc(l.cfg.Stopping, l.conn.Interrupt)()

	for {
		// In this order, no Interrupt is lost.
		l.conn.SetReadDeadline(time.Now().Add(connectionIdleTimeout))
		if l.cfg.Stopping.Err() != nil {
			return
		}

		request, err := l.conn.Receive()
		if err != nil {
			return
		}
		if err := errors.Join(l.answer(ctx, request), l.flush()); err != nil {
			return
		}
	}
}

// answer returns an error if the connection must end.
func (l *connection) answer(ctx context.Context, request localconn.Message) error {
	l.pace = web.NewPace()

	// A client that asks without reading would pile up descriptors, of which the agent may send only so many.
	if l.hasPassedFile && l.conn.HasBacklog() {
		return errEnded
	}
	l.hasPassedFile = false

	if l.revoked.Err() != nil {
		return errors.Join(l.useHTTP(), errEnded)
	}

	switch request.Kind {
	case localconn.Get:
		return l.get(ctx, request)
	case localconn.GetMany:
		return l.getMany(ctx, request)
	case localconn.Put:
		return l.put(ctx, request)
	case localconn.Stat:
		return l.stat(ctx, request)
	case localconn.Delete:
		return l.delete(ctx, request)
	}
	return localconn.ErrMalformed
}

func (l *connection) send(m localconn.Message, data []byte) error {
	l.hasPassedFile = l.hasPassedFile || m.File != nil

	_, err := l.pace.Move(func(deadline time.Time) (int, error) {
		l.conn.SetWriteDeadline(deadline)
		return len(data), l.conn.Send(m, data)
	})
	return err
}

// Write sends further bytes of the last reply.
func (l *connection) Write(p []byte) (int, error) {
	return l.pace.Move(func(deadline time.Time) (int, error) {
		l.conn.SetWriteDeadline(deadline)
		return l.conn.Write(p)
	})
}

func (l *connection) flush() error {
	_, err := l.pace.Move(func(deadline time.Time) (int, error) {
		l.conn.SetWriteDeadline(deadline)
		return 0, l.conn.Flush()
	})
	return err
}

func (l *connection) useHTTP() error { return l.send(localconn.Message{Kind: localconn.UseHTTP}, nil) }

// fail ends a call with an error that a request over HTTP would only repeat, or must not repeat.
func (l *connection) fail(call *web.Call, outcome traffic.Outcome, err error) error {
	failure := call.ToWire(objectError(err))
	call.Count(outcome, failure.Code.HTTPStatus())
	return l.sendJSON(localconn.Failed, failure)
}

// isMissingKey tells a missing object from a missing instance, which HTTP may find after a wait or at another agent.
func isMissingKey(err error) bool {
	return errors.Is(err, wire.ErrNotFound) && wire.AsError(err).Field == ""
}

func (l *connection) sendJSON(kind localconn.Kind, value any) error {
	extra, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return l.send(localconn.Message{Kind: kind, Extra: extra}, nil)
}

// connections has the local connections that are open. net/http has forgotten them.
type connections struct {
	serving sync.WaitGroup

	mu       sync.Mutex
	open     map[net.Conn]struct{} // guarded by mu
	isClosed bool                  // guarded by mu
}

// start calls serve in a goroutine, and then closes conn.
func (all *connections) start(conn net.Conn, serve func()) {
	all.mu.Lock()
	defer all.mu.Unlock()

	if all.isClosed {
		conn.Close()
		return
	}
	if all.open == nil {
		all.open = map[net.Conn]struct{}{}
	}

	all.open[conn] = struct{}{}
	all.serving.Go(func() {
		serve()
		conn.Close()

		all.mu.Lock()
		defer all.mu.Unlock()
		delete(all.open, conn)
	})
}

// Shutdown waits for the calls on local connections, after Config.Stopping has ended. When ctx ends,
// it closes their connections and returns, as http.Server.Close does.
func (s *Service) Shutdown(ctx context.Context) error {
	all := &s.connections
	all.mu.Lock()
	all.isClosed = true
	all.mu.Unlock()

	ended := make(chan struct{})
	go func() {
		all.serving.Wait()
		close(ended)
	}()

	select {
	case <-ended:
		return nil
	case <-ctx.Done():
	}

	all.mu.Lock()
	defer all.mu.Unlock()
	for conn := range all.open {
		conn.Close()
	}
	if len(all.open) == 0 {
		return nil
	}
	return ctx.Err()
}
