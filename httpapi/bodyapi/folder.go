package bodyapi

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strconv"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

// GetFolder gives the agent to which a bucket moves the entries of a directory, or a file and then its checksum.
func (s *Service) GetFolder(c *gin.Context) (web.Reply, error) {
	bucket, query, err := s.admitAgent(c)
	if err != nil {
		return web.Reply{}, err
	}
	dir := s.cfg.Buckets.Folders().Dir(bucket)
	if dir == nil || bucket.Move == nil || query.Get("identity") != bucket.Bodies.Identity {
		return web.Reply{}, wire.Errorf(wire.CodeConflict, "bucket %s does not move from this node", bucket.ID)
	}

	progress := s.cfg.Buckets.Moves().NoteFetch(bucket.ID)
	file, err := dir.OpenBelow(query.Get("path"))
	if errors.Is(err, wire.ErrNotFound) {
		return web.EmptyReply(c, http.StatusNoContent)
	} else if err != nil {
		return web.Reply{}, diskError(err)
	}
	defer file.Close()

	info, err := file.Stat()
	if err != nil {
		return web.Reply{}, err
	}
	if !info.IsDir() {
		return web.Reply{Written: true}, s.sendFile(c, io.TeeReader(file, progress), info.Size())
	}

	entries, err := dir.List(file)
	if err != nil {
		return web.Reply{}, diskError(err)
	}
	out := web.NewSender(c.Writer, func() { c.Header("Content-Type", "application/octet-stream") })
	return web.Reply{Written: true}, json.NewEncoder(out).Encode(entries)
}

// sendFile sends size bytes, although a put may still add more.
func (s *Service) sendFile(c *gin.Context, file io.Reader, size int64) error {
	buffer := s.buffers.Get(pieceSize)
	defer s.buffers.Put(buffer)

	out := web.NewSender(c.Writer, func() {
		c.Header("Content-Type", "application/octet-stream")
		c.Header("Content-Length", strconv.FormatInt(size+int64(len(objects.Sum{})), 10))
	})
	sent := objects.NewSummer()
	if _, err := io.CopyBuffer(io.MultiWriter(out, sent), io.LimitReader(file, size), buffer.Bytes[:pieceSize]); err != nil {
		return wire.Errorf(wire.CodeCorrupt, "one of its files cannot be read: run framedb bucket check")
	}

	sum := sent.Sum()
	_, err := out.Write(sum[:])
	return err
}
