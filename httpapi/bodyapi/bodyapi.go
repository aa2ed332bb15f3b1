// Package bodyapi serves the files of this node's buckets and links to the other agents. It does not
// verify what it sends: the agent that reads has the checksums.
package bodyapi

import (
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/buckets/peers"
	"github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/raftstore/state"
)

// pieceSize is the memory of one transfer.
const pieceSize = 256 << 10

// Config configures a Service.
type Config struct {
	View    func() *state.View
	Buckets *buckets.Service // nil refuses all requests
}

// Service has the handlers, which the table of routes in package httpapi names.
type Service struct {
	cfg     Config
	buffers buffers.Pool
}

// New returns a Service; it starts nothing.
func New(cfg Config) *Service { return &Service{cfg: cfg} }

// request is what both routes read from the URL.
type request struct {
	bucket *wire.PersistentInstance
	dir    *folders.Dir
	name   bodies.Name
	query  url.Values
}

// admitAgent returns the bucket and the query of another agent's request.
func (s *Service) admitAgent(c *gin.Context) (*wire.PersistentInstance, url.Values, error) {
	id, err := web.PathName[wire.FrameDBID](c, "framedb_id")
	if err != nil {
		return nil, nil, err
	}

	bucket, found := s.cfg.View().Persistent(id)
	if !found || !bucket.Layout().IsBucket() || s.cfg.Buckets == nil {
		return nil, nil, wire.Errorf(wire.CodeUnavailable, "this agent knows no bucket %s", id)
	}

	query, err := web.QueryOf(c)
	return bucket, query, err
}

// admit is like admitAgent, for a body of this node.
func (s *Service) admit(c *gin.Context) (request, error) {
	bucket, query, err := s.admitAgent(c)
	if err != nil {
		return request{}, err
	}
	name, err := bodies.ParseName(c.Param("body"))
	if err != nil {
		return request{}, wire.InField("body", err)
	}

	dir := s.cfg.Buckets.Folders().Dir(bucket)
	if dir == nil || query.Get("identity") != bucket.Bodies.Identity || bucket.Status.Phase == wire.PhaseRemoving {
		return request{}, wire.Errorf(wire.CodeConflict, "this node does not keep the files of bucket %s", bucket.ID)
	}
	if err := s.cfg.Buckets.Folders().CheckOwner(bucket); err != nil {
		return request{}, diskError(err)
	}
	return request{bucket: bucket, dir: dir, name: name, query: query}, nil
}

// GetBody sends a section of a body.
func (s *Service) GetBody(c *gin.Context) (web.Reply, error) {
	req, err := s.admit(c)
	if err != nil {
		return web.Reply{}, err
	}
	section, err := req.section()
	if err != nil {
		return web.Reply{}, err
	}

	body, err := req.dir.Open(c.Request.Context(), section)
	if err != nil {
		return web.Reply{}, diskError(err)
	}
	defer body.Close()

	buffer := s.buffers.Get(pieceSize)
	defer s.buffers.Put(buffer)

	out := web.NewSender(c.Writer, func() {
		c.Header("Content-Type", "application/octet-stream")
		c.Header("Content-Length", strconv.FormatInt(section.Length, 10))
	})
	_, err = io.CopyBuffer(out, io.LimitReader(body, section.Length), buffer.Bytes[:pieceSize])
	if err != nil && !out.Begun() {
		return web.Reply{}, wire.Errorf(wire.CodeCorrupt, "its file cannot be read: %v", err)
	}
	return web.Reply{Written: true}, err
}

func (r request) section() (bodies.Section, error) {
	size, err := web.ParseUint(r.query, "size", 1, 1, objects.MaxBucketSize)
	if err != nil {
		return bodies.Section{}, err
	}
	offset, err := web.ParseUint(r.query, "offset", 0, 0, size-1)
	if err != nil {
		return bodies.Section{}, err
	}

	length, err := web.ParseUint(r.query, "length", size-offset, 1, size-offset)
	return bodies.Section{Name: r.name, Size: int64(size), Offset: int64(offset), Length: int64(length)}, err
}

// PutBody stores a new body, and answers with the checksum of what it has received.
func (s *Service) PutBody(c *gin.Context) (web.Reply, error) {
	req, err := s.admit(c)
	if err != nil {
		return web.Reply{}, err
	}

	// The other members would never learn of this body, unless it is announced before they enlist.
	isForSingleCopy := !req.query.Has(peers.QueryMember)
	if isForSingleCopy && req.bucket.Layout().Kind == wire.FilesOnMembers && !copies.IsGrowing(s.cfg.View(), req.bucket) {
		return web.Reply{}, wire.Errorf(wire.CodeConflict, "bucket %s has three copies now", req.bucket.ID)
	}

	received := objects.NewSummer()
	body := io.TeeReader(web.NewUpload(c.Writer, c.Request), received)
	err = req.dir.Write(c.Request.Context(), req.name, body, c.Request.ContentLength)

	// A long transfer has passed the deadline for the response.
	http.NewResponseController(web.Unwrap(c.Writer)).SetWriteDeadline(time.Now().Add(web.WriteTimeout))
	if err != nil {
		return web.Reply{}, diskError(err)
	}

	c.Header(wire.HeaderChecksum, received.Sum().String())
	return web.EmptyReply(c, http.StatusNoContent)
}

// PutRecord stores the record of a body.
func (s *Service) PutRecord(c *gin.Context) (web.Reply, error) {
	req, err := s.admit(c)
	if err != nil {
		return web.Reply{}, err
	}

	data, err := io.ReadAll(io.LimitReader(web.NewUpload(c.Writer, c.Request), bodies.MaxRecord))
	if err != nil {
		return web.Reply{}, err
	}
	if record, err := sqlstore.DecodeRecord(data); err != nil || record.Name() != req.name {
		return web.Reply{}, wire.Errorf(wire.CodeInvalidArgument, "the request does not have a record of this file")
	}

	if err := req.dir.WriteRecord(c.Request.Context(), req.name, data); err != nil {
		return web.Reply{}, diskError(err)
	}
	return web.EmptyReply(c, http.StatusNoContent)
}

// LinkBody gives a body a second name.
func (s *Service) LinkBody(c *gin.Context) (web.Reply, error) {
	req, err := s.admit(c)
	if err != nil {
		return web.Reply{}, err
	}
	from, err := bodies.ParseName(req.query.Get("from"))
	if err != nil {
		return web.Reply{}, wire.InField("from", err)
	}

	if err := req.dir.Link(c.Request.Context(), from, req.name); err != nil {
		return web.Reply{}, diskError(err)
	}
	return web.EmptyReply(c, http.StatusNoContent)
}

// Drain answers when this agent's calls to a bucket that pauses have finished.
func (s *Service) Drain(c *gin.Context) (web.Reply, error) {
	bucket, _, err := s.admitAgent(c)
	if err != nil {
		return web.Reply{}, err
	}

	if err := s.cfg.Buckets.Moves().DrainHere(c.Request.Context(), bucket.ID); err != nil {
		return web.Reply{}, err
	}
	return web.EmptyReply(c, http.StatusNoContent)
}

// diskError tells the other agent that waiting will not help.
func diskError(err error) error {
	if !errors.Is(err, wire.ErrUnavailable) {
		return err
	}

	final := *wire.AsError(err)
	final.Field = peers.FieldDisk
	return &final
}
