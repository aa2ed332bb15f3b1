package httpapi

import (
	"net/http"

	"github.com/framedb/framedb/httpapi/internal/web"
)

// Authorize adds a token to a request that the agent itself sends to another agent. t may be nil.
func (t *Tokens) Authorize(r *http.Request) { r.Header[web.Authorization] = t.inner().Forwarded(r) }
