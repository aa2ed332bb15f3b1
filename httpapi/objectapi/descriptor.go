package objectapi

import (
	"net/http"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/localfile"
	"github.com/framedb/framedb/internal/persistent/buckets/cache"
)

// descriptorPatience is how long a request waits for a verification or a fetch. The client then asks
// again, so its timeout need not depend on the object's size.
const descriptorPatience = time.Second

// find returns what a HEAD request tells of an object. It has a file only if the request asks for
// one on the unix socket.
func (s *Service) find(c *gin.Context, at objectRef, req *getRequest) (cache.LocalObject, error) {
	wish, err := oneHeader(c.Request.Header, localfile.Header)
	if err != nil {
		return cache.LocalObject{}, err
	}
	if wish != "" && wish != localfile.Present && wish != localfile.Fetch {
		return cache.LocalObject{}, badHeader(localfile.Header, "%q is not valid: give %s or %s", web.Clip(wish), localfile.Present, localfile.Fetch)
	}

	local := localRequestOf(c, at, req)
	if wish == "" || s.cfg.Buckets == nil || !web.OnSocket(c.Request) || req.neverMatches {
		info, err := at.store.Stat(s.cfg.Buckets.Cache().WithHold(c.Request.Context(), local), at.key)
		return cache.LocalObject{Info: info}, err
	}

	local.Fetch, local.Patience, local.Recipient = wish == localfile.Fetch, descriptorPatience, recipientOf(c.Request)
	return s.cfg.Buckets.Cache().Local(c.Request.Context(), local)
}

func localRequestOf(c *gin.Context, at objectRef, req *getRequest) cache.LocalRequest {
	return cache.LocalRequest{ID: wire.FrameDBID(c.Param("framedb_id")), Store: at.store, Key: at.key, IfMatch: req.IfMatch}
}

func recipientOf(r *http.Request) *cache.Recipient {
	if web.Trusted(r) {
		return nil
	}

	user, groups := web.PeerOf(r)
	return &cache.Recipient{User: user, Groups: groups}
}
