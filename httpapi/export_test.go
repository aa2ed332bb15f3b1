package httpapi

import (
	"context"
	"net/http"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/httpapi/web"
)

// Roles returns each route's required role by method and path, or "" if it has none.
func (s *Server) Roles() map[string]string {
	roles := map[string]string{}
	for _, r := range s.routes() {
		roles[r.Method+" "+r.Path] = ""
		if r.Role != 0 {
			roles[r.Method+" "+r.Path] = r.Role.String()
		}
	}
	return roles
}

// Admission has the table's routes with their checks, but each admitted request gets 204.
func (s *Server) Admission() http.Handler {
	e := gin.New()
	for _, r := range s.routes() {
		r.Handle = admitted
		e.Handle(r.Method, r.Path, s.web.Serve(r))
	}
	return e
}

// WithoutRole has a route at / whose author has named no role.
func (s *Server) WithoutRole() http.Handler {
	e := gin.New()
	e.GET("/", s.web.Serve(web.Route{Method: http.MethodGet, Path: "/", Handle: admitted}))
	return e
}

func admitted(c *gin.Context) (web.Reply, error) { return web.EmptyReply(c, http.StatusNoContent) }

// WithConn is the server's ConnContext.
var WithConn = web.WithConn

// AsUser is the context of a request that a user's program sent by unix socket.
func AsUser(ctx context.Context, uid int) context.Context { return web.WithUID(ctx, uint32(uid)) }

// WriteFrame answers with a frame.
func WriteFrame(c *gin.Context, frame []byte) { web.WriteBody(c, 0, web.ContentRaw, frame) }

// FrameBytesInUse is how many bytes of frames the budget counts now.
func (s *Server) FrameBytesInUse() int64 { return maxFrameBytes - s.frameMemory.Left() }

// Listings returns the number of frame listings in progress.
func (s *Server) Listings() int64 { return maxListings - s.listings.Left() }

// LimitFrameBudget leaves n bytes of the budget of frames.
func (s *Server) LimitFrameBudget(n int64) (restore func()) {
	return reserve(s.frameMemory, maxFrameBytes-n)
}

// LimitAnswerBudget leaves n bytes of the budget of large answers.
func (s *Server) LimitAnswerBudget(n int64) (restore func()) {
	return reserve(s.answers, web.MaxAnswerBytes-n)
}

// TakeThumbnailTurns leaves no turn for a thumbnail.
func (s *Server) TakeThumbnailTurns() (restore func()) {
	return reserve(s.objects.Thumbnails, s.objects.Thumbnails.Left())
}

func reserve(b *web.Budget, taken int64) func() {
	reserved, err := b.Take(taken)
	if err != nil {
		panic(err)
	}
	return reserved.Release
}

// TransferMemory is how many bytes of memory transfers of objects hold now.
func (s *Server) TransferMemory() int64 { return web.MaxTransferMemory - s.objectMemory.Left() }

// SetProgressEvery changes the interval of the progress lines of backups.
func (s *Server) SetProgressEvery(d time.Duration) { s.objects.ProgressEvery = d }

// TakeTransferMemory reserves all that transfers of objects can get.
func (s *Server) TakeTransferMemory() (release func()) {
	var shares []interface{ Release() }
	for {
		share, err := s.objectMemory.Take(web.LeastMemory)
		if err != nil {
			break
		}
		shares = append(shares, share)
	}

	return func() {
		for _, share := range shares {
			share.Release()
		}
	}
}
