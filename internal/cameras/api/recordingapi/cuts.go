package recordingapi

import (
	"context"
	"net/http"
	"slices"
	"sync"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

// An answer that has begun can only be cut off. So each has an ID, by which its reader can ask why.

// keptCuts is how many causes an agent remembers.
const keptCuts = 256

// cut is an answer that has failed after its first bytes.
type cut struct {
	source    wire.SourceID
	id, cause string
	code      wire.Code
}

// cutList has the latest cuts. It is safe for concurrent use.
type cutList struct {
	mu   sync.Mutex
	cuts []cut // guarded by mu: oldest first
}

func (l *cutList) add(c cut) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.cuts = append(l.cuts, c)
	l.cuts = slices.Delete(l.cuts, 0, max(0, len(l.cuts)-keptCuts))
}

// find returns an empty cut for an unknown answer.
func (l *cutList) find(source wire.SourceID, id string) cut {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, c := range l.cuts {
		if c.source == source && c.id == id {
			return c
		}
	}
	return cut{}
}

// abort closes the connection. The response has no length, so a regular end would pass for the whole period.
func (s *Service) abort(ctx context.Context, c *gin.Context, r request, err error) {
	if ctx.Err() == nil {
		s.cfg.Logger.Warn("a recording was not sent to its end", "source", r.source, "err", err)
		s.cuts.add(cut{r.source, c.Writer.Header().Get(wire.HeaderAnswer), err.Error(), wire.CodeOf(err)})
		c.Writer.Flush() // the header of a short answer is still in the buffer
	}
	panic(http.ErrAbortHandler)
}

// Cut says why this agent has cut off an answer. The cause is empty if it does not know.
func (s *Service) Cut(c *gin.Context) (web.Reply, error) {
	r, err := requestOf(c)
	if err != nil {
		return web.Reply{}, err
	}

	found := s.cuts.find(r.source, r.query.Get("answer"))
	return web.OK(struct {
		Cause string    `json:"cause"`
		Code  wire.Code `json:"code,omitempty"`
	}{found.cause, found.code})
}
