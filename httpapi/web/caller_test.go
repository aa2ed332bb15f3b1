package web

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/internal/lib/caller"
)

func TestCallerIsNamedOnlyOnTheSocket(t *testing.T) {
	for want, ctx := range map[caller.ID]context.Context{"red": WithUID(t.Context(), 0), caller.Viewer: t.Context()} {
		c := &gin.Context{Request: httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)}
		c.Request.Header.Set(caller.Header, "red")

		NoteCaller(c)
		if got := caller.Of(c.Request.Context()); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
