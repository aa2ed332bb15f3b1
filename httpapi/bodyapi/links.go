package bodyapi

import (
	"encoding/json"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/persistent/links"
)

// scanHeartbeat is the pause between the lines of a scan, which tell the other agent that this one is alive.
const scanHeartbeat = 500 * time.Millisecond

// admitToLink returns the link that ?key= lies in.
func (s *Service) admitToLink(c *gin.Context) (links.Served, url.Values, error) {
	bucket, query, err := s.admitAgent(c)
	if err != nil {
		return links.Served{}, nil, err
	}

	key := objects.Key(query.Get("key"))
	if err := key.Validate(); err != nil {
		return links.Served{}, nil, err
	}
	index, indexErr := web.ParseUint(query, "link", 0, 0, math.MaxUint64)
	seen, seenErr := web.ParseUint(query, "seen", 0, 0, math.MaxUint64)
	if err := web.FirstError(indexErr, seenErr); err != nil {
		return links.Served{}, nil, err
	}

	link, err := s.cfg.Buckets.Links().Serve(c.Request.Context(), bucket.ID, key, index, seen)
	return link, query, err
}

// GetLinkedFile describes a linked file. With ?stamp= it sends a section of that version.
func (s *Service) GetLinkedFile(c *gin.Context) (web.Reply, error) {
	link, query, err := s.admitToLink(c)
	if err != nil {
		return web.Reply{}, err
	}

	ctx, key := c.Request.Context(), objects.Key(query.Get("key"))
	if !query.Has("stamp") {
		info, err := link.Stat(ctx, key)
		return web.Reply{Body: info}, err
	}

	stamp, stampErr := objects.ParseSum(query.Get("stamp"))
	offset, offsetErr := web.ParseUint(query, "offset", 0, 0, math.MaxInt64/2)
	length, lengthErr := web.ParseUint(query, "length", 0, 0, math.MaxInt64/2)
	if err := web.FirstError(stampErr, offsetErr, lengthErr); err != nil {
		return web.Reply{}, err
	}

	out := web.NewSender(c.Writer, func() {
		c.Header("Content-Type", "application/octet-stream")
		c.Header("Content-Length", strconv.FormatUint(length, 10))
	})
	err = link.Copy(ctx, out, key, stamp, int64(offset), int64(length))
	if err == nil && !out.Begun() {
		return web.EmptyReply(c, http.StatusOK)
	}
	return web.Reply{Written: out.Begun()}, err
}

// ScanLink scans a link of this node, and answers with links.ScanLine lines.
func (s *Service) ScanLink(c *gin.Context) (web.Reply, error) {
	link, query, err := s.admitToLink(c)
	if err != nil {
		return web.Reply{}, err
	}
	req := wire.ScanLinks{Folder: query.Get("folder"), Force: query.Get("force") == "true", IfNew: query.Get("if_new") == "true"}
	if query.Has("kind") {
		req.Selection = &wire.JobSelection{Kind: wire.FileKind(query.Get("kind")), Include: query["include"], Exclude: query["exclude"]}
		req.Selection.Files = query.Get("files")
	}

	var files, bytes atomic.Int64
	ctx, last := c.Request.Context(), make(chan links.ScanLine, 1)
	go func() {
		status, err := link.Scan(ctx, req, func(f, b int64) {
			files.Store(f)
			bytes.Store(b)
		})
		if err != nil {
			last <- links.ScanLine{Failure: wire.AsError(err)}
		} else {
			last <- links.ScanLine{Status: &status}
		}
	}()

	// A failed write ends the request's context, and with it the scan.
	lines := json.NewEncoder(web.NewSender(c.Writer, func() { c.Header("Content-Type", wire.MediaLines) }))
	for {
		select {
		case line := <-last:
			return web.Reply{Written: true}, lines.Encode(line)
		case <-time.After(scanHeartbeat):
			lines.Encode(links.ScanLine{Files: files.Load(), Bytes: bytes.Load()})
			c.Writer.Flush()
		}
	}
}
