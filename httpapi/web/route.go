package web

import (
	"net/http"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/httpapi/web/traffic"
)

// Handler answers one request.
type Handler func(c *gin.Context) (Reply, error)

// Reply is a successful response.
type Reply struct {
	Status int // 0 means 200
	Body   any // sent as JSON; a Rows value is streamed
	// If ContentType is set, Raw is sent instead of Body.
	ContentType string
	Raw         []byte
	// Written is true if the handler has already sent the response.
	Written bool
}

// Changed is the context key that a handler sets after it has changed state.
const Changed = "changed"

// OK replies with status 200.
func OK(body any) (Reply, error) { return Reply{Body: body}, nil }

// Created replies with status 201.
func Created(body any) (Reply, error) { return Reply{Status: http.StatusCreated, Body: body}, nil }

// Route is one line of the table of routes.
type Route struct {
	Role         Role // the minimum role of the caller
	Method, Path string
	// Compat routes are those of the first FrameDB, which read with POST.
	Compat bool
	// Early routes answer before the agent is ready.
	Early  bool
	Handle Handler

	narrow     ScopeCheck // nil refuses narrow tokens
	consumers  bool       // the role Consumer suffices
	onlyAgents bool       // no token suffices

	refusesBody bool // unless it is a Compat route
	deletesMany bool

	operation traffic.Operation // empty unless the route is counted
}

// Narrow opens the route to narrow tokens that pass check. Other routes refuse them.
func (r Route) Narrow(check ScopeCheck) Route {
	r.narrow = check
	return r
}

// ForConsumers opens the route to the role Consumer.
func (r Route) ForConsumers() Route {
	r.consumers = true
	return r
}

// OnlyForAgents closes the route to all but other agents that ask for themselves.
func (r Route) OnlyForAgents() Route {
	r.onlyAgents = true
	return r
}

// WithoutBody makes the route refuse a body, which its handler would ignore. GET, HEAD and DELETE always do.
func (r Route) WithoutBody() Route {
	r.refusesBody = true
	return r
}

// DeletingMany puts the route into the audit log. See NoteDeletions.
func (r Route) DeletingMany() Route {
	r.deletesMany = true
	return r
}

// Early returns a GET route that needs no token and answers before the agent is ready.
func Early(path string, h Handler) Route {
	r := Anyone.Get(path, h)
	r.Early = true
	return r
}

// Get returns a GET route that needs this role.
func (r Role) Get(path string, h Handler) Route {
	return Route{Role: r, Method: http.MethodGet, Path: path, Handle: h}.WithoutBody()
}

// Head returns a HEAD route that needs this role.
func (r Role) Head(path string, h Handler) Route {
	return Route{Role: r, Method: http.MethodHead, Path: path, Handle: h}.WithoutBody()
}

// Put returns a PUT route that needs this role.
func (r Role) Put(path string, h Handler) Route {
	return Route{Role: r, Method: http.MethodPut, Path: path, Handle: h}
}

// Post returns a POST route that needs this role.
func (r Role) Post(path string, h Handler) Route {
	return Route{Role: r, Method: http.MethodPost, Path: path, Handle: h}
}

// Patch returns a PATCH route that needs this role.
func (r Role) Patch(path string, h Handler) Route {
	return Route{Role: r, Method: http.MethodPatch, Path: path, Handle: h}
}

// Delete returns a DELETE route that needs this role.
func (r Role) Delete(path string, h Handler) Route {
	return Route{Role: r, Method: http.MethodDelete, Path: path, Handle: h}.WithoutBody()
}
