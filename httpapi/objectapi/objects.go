package objectapi

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/objectguard"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/localfile"
	"github.com/framedb/framedb/internal/memory/replicawait"
)

// Objects opens the object stores of instances. pool.Pool implements it.
type Objects interface {
	// Store returns an instance's object store. It never fails; the store's methods report an
	// invalid or unknown ID.
	Store(wire.FrameDBID) *objects.Store
	// Usage estimates the bytes that a persistent instance uses.
	Usage(context.Context, wire.FrameDBID) (int64, error)
}

const (
	framedbsPath = "/v1/framedbs/"
	objectsPath  = "/objects/"
)

// maxObjectListings limits concurrent listings, which scan all keys of an in-memory
// instance.
const maxObjectListings = 8

// objectRef is the object that a path names.
type objectRef struct {
	id    wire.FrameDBID
	store *objects.Store
	key   objects.Key
}

// objectOf takes the key from the path, which net/http has percent-decoded
// once. gin's own parameter may have been decoded as a query, where '+' is a
// space.
func (s *Service) objectOf(c *gin.Context) (objectRef, error) {
	id, err := web.PathName[wire.FrameDBID](c, "framedb_id")
	if err != nil {
		return objectRef{}, err
	}
	key := objects.Key(strings.TrimPrefix(c.Request.URL.Path, framedbsPath+string(id)+objectsPath))
	if method := c.Request.Method; method == http.MethodGet || method == http.MethodHead {
		err = web.FirstError(key.Validate(), web.ScopeOf(c).Key(key))
	} else {
		err = s.cfg.Guard.CheckChange(web.ScopeOf(c), id, key)
	}
	if err != nil {
		return objectRef{}, err
	}
	return objectRef{id, s.cfg.Objects.Store(id), key}, nil
}

// objectError translates an error's field to its HTTP name, and distinguishes a missing
// object from a missing instance.
func objectError(err error) error {
	if err == nil || wire.CodeOf(err) == wire.CodeInternal {
		return err // errors without a code pass through
	}
	e := web.Respell(err, map[string]string{
		"size": "Content-Length", "checksum": wire.HeaderChecksum, "ttl": wire.HeaderTTL,
		"content_type": "Content-Type", "user": wire.HeaderMetaPrefix + "*",
	})
	if e.Code == wire.CodeNotFound && e.Field == "" {
		missing := *e
		missing.Field = "key"
		return &missing
	}
	return e
}

func (s *Service) ListObjects(c *gin.Context) (web.Reply, error) {
	id, err := web.PathName[wire.FrameDBID](c, "framedb_id")
	if err != nil {
		return web.Reply{}, err
	}
	q, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	limit, err := web.ParseUint(q, "limit", objects.MaxPage, 1, objects.MaxPage)
	if err != nil {
		return web.Reply{}, err
	}
	reserved, err := s.objectListings.Take(1)
	if err != nil {
		return web.Reply{}, err
	}
	defer reserved.Release()
	ask := objects.ListOptions{Prefix: q.Get("prefix"), Cursor: q.Get("cursor"), After: q.Get("after"), Limit: int(limit)}
	if delimiter := q.Get("delimiter"); delimiter != "" {
		page, err := listFolders(c.Request.Context(), s.cfg.Objects.Store(id), ask, delimiter)
		page.Objects = web.ScopeOf(c).Visible(page.Objects)
		return web.Reply{Body: page}, err
	}
	page, err := s.cfg.Objects.Store(id).List(c.Request.Context(), ask)
	page.Objects = web.EmptyNotNull(web.ScopeOf(c).Visible(page.Objects))
	return web.Reply{Body: page}, err
}

func (s *Service) HeadObject(c *gin.Context) (web.Reply, error) {
	at, err := s.objectOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	req, err := getOptions(c.Request)
	if err != nil {
		return web.Reply{}, err
	}

	found, err := s.find(c, at, &req)
	if err != nil {
		return web.Reply{}, objectError(err)
	}
	if found.File != nil {
		defer found.File.Close()
	}

	info := found.Info
	if err := (objects.Condition{IfMatch: req.IfMatch}).Check(true, info.Sum); err != nil || req.neverMatches {
		return web.Reply{}, noMatch()
	}
	objectHeaders(c.Writer.Header(), &info)
	if req.ifNoneMatch.has(info.Sum) {
		return notModified(c)
	}
	c.Writer.Header().Set("Content-Length", strconv.FormatInt(info.Size, 10))

	if found.IsOriginal {
		c.Header(localfile.HeaderOriginal, "true")
	}
	if found.File != nil {
		c.Header(localfile.Header, localfile.Attached)
		return web.SendDescriptor(c, found.File)
	}
	if found.Pending {
		c.Header(localfile.Header, localfile.Pending)
	}
	return web.EmptyReply(c, http.StatusOK)
}

func (s *Service) DeleteObject(c *gin.Context) (web.Reply, error) {
	at, err := s.objectOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	cond, err := deleteConditionOf(c.Request)
	if err != nil {
		return web.Reply{}, err
	}
	wait, err := s.replicaWait(c)
	if err != nil {
		return web.Reply{}, err
	}

	opts := objects.DeleteOptions{Condition: cond, Replicas: wait.Replicas, ReplicaTimeout: wait.Timeout}
	if err := at.store.DeleteWith(c.Request.Context(), at.key, opts); err != nil {
		return web.Reply{}, objectError(err)
	}
	wait.Confirm(c.Writer.Header())
	return web.EmptyReply(c, http.StatusNoContent)
}

func (s *Service) PutObject(c *gin.Context) (web.Reply, error) {
	at, err := s.objectOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	wait, err := s.replicaWait(c)
	if err != nil {
		return web.Reply{}, err
	}
	if c.Request.Header[wire.HeaderCopySource] != nil {
		return s.copyObject(c, at, wait)
	}
	opts, err := putOptions(c.Request)
	if err != nil {
		return web.Reply{}, err
	}
	opts.Replicas, opts.ReplicaTimeout = wait.Replicas, wait.Timeout
	size := int64(-1)
	if opts.Size != nil {
		size = *opts.Size
	}
	if err := refuseEarly(c.Request, at, opts.Condition); err != nil {
		return web.Reply{}, err
	}
	if _, announced := c.Request.Trailer[wire.HeaderChecksum]; announced {
		opts.ChecksumAtEnd = func() (*objects.Sum, error) { return trailerChecksum(c.Request) }
	}

	admitted, err := s.cfg.Guard.Admit(c.Request.Context(), objectguard.Write{Scope: web.ScopeOf(c), Into: at.id, Size: size})
	if err != nil {
		return web.Reply{}, err
	}
	defer admitted.Release()

	body := web.NewUpload(c.Writer, c.Request).CountIn(web.SeriesOf(c))
	info, err := at.store.Put(c.Request.Context(), at.key, admitted.Reader(body), opts)
	return objectStored(c, wait, info, err)
}

// replicaWait returns what a write to the instance of the path waits for.
func (s *Service) replicaWait(c *gin.Context) (replicawait.Wait, error) {
	return web.ReplicaWait(c, s.cfg.View, wire.FrameDBID(c.Param("framedb_id")))
}

// objectStored responds to an upload or a copy. It renews the write deadline, which a long
// transfer may have passed.
func objectStored(c *gin.Context, wait replicawait.Wait, info objects.Info, err error) (web.Reply, error) {
	http.NewResponseController(web.Unwrap(c.Writer)).SetWriteDeadline(time.Now().Add(web.WriteTimeout))
	if err != nil {
		return web.Reply{}, objectError(err)
	}
	c.Set(web.Changed, true)
	wait.Confirm(c.Writer.Header())
	c.Header("ETag", info.Sum.ETag())
	return web.Reply{Status: statusOfPut(info), Body: info}, nil
}

func statusOfPut(stored objects.Info) int {
	if stored.Created.Equal(stored.Modified) {
		return http.StatusCreated
	}
	return http.StatusOK
}

// smallUpload is the upload size up to which a precondition is checked only on commit. For
// larger uploads it is also checked before the body is read.
const smallUpload = 64 << 10

// refuseEarly checks the precondition in advance, to spare the client a futile upload.
func refuseEarly(r *http.Request, at objectRef, cond objects.Condition) error {
	small := r.ContentLength >= 0 && r.ContentLength <= smallUpload && r.Header["Expect"] == nil
	if small || cond.Always() {
		return nil
	}
	info, err := at.store.Stat(r.Context(), at.key)
	if errors.Is(err, wire.ErrCorrupt) {
		return nil // the commit decides: a damaged object exists, and can be replaced
	}
	found := err == nil
	if !found && (!errors.Is(err, wire.ErrNotFound) || wire.AsError(err).Field != "") {
		return err
	}
	return cond.Check(found, info.Sum)
}

// copyObject copies the object that HeaderCopySource names. There is no request body, so
// no minimum rate applies.
func (s *Service) copyObject(c *gin.Context, to objectRef, wait replicawait.Wait) (web.Reply, error) {
	from, err := s.copySource(c.Request, web.ScopeOf(c))
	if err != nil {
		return web.Reply{}, err
	}
	cond, err := conditionOf(c.Request)
	if err != nil {
		return web.Reply{}, err
	}

	write := objectguard.Write{Scope: web.ScopeOf(c), Into: to.id, Size: -1, From: objectguard.FromObject}
	admitted, err := s.cfg.Guard.Admit(c.Request.Context(), write)
	if err != nil {
		return web.Reply{}, err
	}
	defer admitted.Release()

	http.NewResponseController(web.Unwrap(c.Writer)).SetWriteDeadline(time.Time{})
	opts := objects.CopyOptions{Condition: cond, CheckSize: admitted.Grow, Replicas: wait.Replicas, ReplicaTimeout: wait.Timeout}
	if c.GetHeader("Accept") == wire.MediaLines && wait.Replicas <= 0 {
		return s.copyWithProgress(c, to, from, opts)
	}

	info, err := s.copy(c.Request.Context(), to, from, opts)
	return objectStored(c, wait, info, err)
}

func (s *Service) GetObject(c *gin.Context) (web.Reply, error) {
	at, err := s.objectOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	req, err := getOptions(c.Request)
	if err != nil {
		return web.Reply{}, err
	}
	ctx := s.cfg.Buckets.Cache().Join(c.Request.Context(), localRequestOf(c, at, &req))

	var got download
	done, err := s.cfg.Memory.Download(ctx, func(isLean bool) (_ *objects.Reader, err error) {
		req.Lean = isLean
		got, err = at.open(ctx, req)
		return got.reader, err
	})
	if err != nil {
		if errors.Is(err, wire.ErrRange) {
			c.Header("Content-Range", "bytes */"+strconv.FormatInt(got.info.Size, 10))
		}
		return web.Reply{}, objectError(err)
	}
	defer done()
	if got.reader == nil {
		objectHeaders(c.Writer.Header(), &got.info)
		return notModified(c)
	}
	return web.Reply{Written: true}, objectError(got.send(c))
}
