package frameapi

import (
	"context"
	"crypto/rand"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/thumbnail"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/metadata"
	"github.com/framedb/framedb/internal/memory/redismaster"
)

// frameList is the default page size for frames. Each frame costs a few Redis calls.
const frameList = 100

// destination is the cluster that holds a request's frames, with their source and mapping.
type destination struct {
	source  wire.SourceID
	mapping *wire.Mapping
	*frames.Cluster
}

// destinationOf returns the destination of the source in the URL path. It uses the
// source's mapping on tag. If tag is empty, it prefers a mapping on a tag that this node
// carries, and falls back to the first mapping.
func (s *Service) destinationOf(c *gin.Context, tag wire.NodeTag) (destination, error) {
	source, err := web.PathName[wire.SourceID](c, "source")
	if err := web.FirstError(err, web.CheckOptional("node_tag", tag)); err != nil {
		return destination{}, err
	}
	v := s.cfg.Control.ViewOfSource(c.Request.Context(), source, tag)
	m, err := s.cfg.Control.Nearest(v, source, tag)
	if err != nil {
		return destination{}, err
	}
	path, err := s.cfg.Clusters.Get(v, m.Cluster)
	return destination{source, m, path}, err
}

func (s *Service) ListFrames(c *gin.Context) (web.Reply, error) {
	q, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	limit, err := web.ParseUint(q, "limit", frameList, 1, wire.MaxPage)
	if err != nil {
		return web.Reply{}, err
	}
	to, err := s.destinationOf(c, wire.NodeTag(q.Get("node_tag")))
	if err != nil {
		return web.Reply{}, err
	}
	reserved, err := s.cfg.Listings.Take(1)
	if err != nil {
		return web.Reply{}, err
	}
	defer reserved.Release()
	list, next, err := to.List(c.Request.Context(), to.source, q.Get("cursor"), int(limit))
	return web.Reply{Body: wire.FramePage{Frames: web.EmptyNotNull(list), Next: next}}, err
}

func (s *Service) GetFrame(c *gin.Context) (web.Reply, error) {
	q, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	key := c.Param("key")
	if err := checkKey(wire.SourceID(c.Param("source")), key); err != nil {
		return web.Reply{}, err
	}
	if id := q.Get("local"); id != "" {
		return s.getHeld(c, wire.NodeName(q.Get("holder")), id, key)
	}
	to, err := s.destinationOf(c, wire.NodeTag(q.Get("node_tag")))
	if err != nil {
		return web.Reply{}, err
	}
	if to, err = s.withNamedCluster(c, to); err != nil {
		return web.Reply{}, err
	}
	value, done, err := s.readValue(c.Request.Context(), to, key)
	if err != nil {
		return web.Reply{}, err
	}
	defer done()

	jpeg, err := s.jpegOf(c, &value)
	if err != nil {
		return web.Reply{}, err
	}
	if jpeg != nil {
		if value.Format != "" {
			c.Header(headerFormat, string(wire.PixelsJPEG))
		}
		web.WriteBody(c, 0, "image/jpeg", jpeg)
		return web.Reply{Written: true}, nil
	}

	if value.Format != "" {
		c.Header(headerFormat, value.Format)
	}
	web.WriteBody(c, 0, web.ContentRaw, value.Data)
	return web.Reply{Written: true}, nil
}

// checkKey refuses a key that is not one of the source's.
func checkKey(source wire.SourceID, key string) error {
	k, _, isData := wire.ParseDataKey(key)
	if !isData {
		var isCount bool
		if k, isCount = wire.ParseCountKey(key); !isCount {
			return wire.InField("key", wire.Errorf(wire.CodeInvalidArgument, "%q is not a frame key: give <source>?<updates>?<restarts>__<n>__<size>, percent-encoded", web.Clip(key)))
		}
	}
	if k.Source() != source {
		return wire.InField("key", web.NotOf(k, source))
	}
	return nil
}

func (s *Service) PutFrame(c *gin.Context) (web.Reply, error) {
	q, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	key, size, err := parseFrame(wire.SourceID(c.Param("source")), c.Param("frame"), c.Param("size"))
	if err != nil {
		return web.Reply{}, err
	}
	count, err := web.ParseUint(q, "count", 0, 1, wire.MaxDecrementBy)
	if err != nil {
		return web.Reply{}, err
	}
	to, err := s.destinationOf(c, wire.NodeTag(q.Get("node_tag")))
	if err != nil {
		return web.Reply{}, err
	}
	f := framewrite.Frame{Key: key, Format: q.Get("format"), Meta: c.GetHeader(wire.HeaderFrameMeta)}
	if f.Time, err = ingest.ParseTime(q.Get("time")); err != nil {
		return web.Reply{}, err
	}
	if count > 0 {
		f.Count = new(int64(count))
	}
	return s.storeFrame(c, to, f, size)
}

// storeFrame stores the body as a size of the frame.
func (s *Service) storeFrame(c *gin.Context, to destination, f framewrite.Frame, size string) (web.Reply, error) {
	wait, err := web.ReplicaWait(c, s.cfg.Store.View, wire.FrameDBID(to.mapping.Cluster))
	if err != nil {
		return web.Reply{}, err
	}

	reserved, _ := s.cfg.Memory.Take(0) // reserving nothing cannot fail
	defer reserved.Release()
	body, err := web.ReadFrame(c, reserved)
	if err != nil {
		return web.Reply{}, err
	}
	if len(body) == 0 {
		return web.Reply{}, wire.Errorf(wire.CodeMalformed, "the body is empty: send the frame")
	}
	f.Sizes = []framewrite.Size{{Name: size, Data: body}}
	target := framewrite.Target{Tag: to.mapping.NodeTag, Metadata: metadata.Parse(to.mapping.Metadata)}
	writes, err := framewrite.Plan(f, []framewrite.Target{target}, framewrite.Rules{Chosen: true, Replicas: wait.Replicas})
	if err == nil {
		opts := framewrite.Options{Replicas: wait.Replicas, ReplicaTimeout: wait.Timeout, Sharer: s.sharer(to.mapping.Cluster)}
		_, err = framewrite.Store(c.Request.Context(), (*redismaster.Client)(to.Cluster), writes, opts)
	}
	if err != nil {
		return web.Reply{}, err
	}

	wait.Confirm(c.Writer.Header())
	return web.Created(wire.PutFrame{
		Keys: []string{f.Key.Data(size), f.Key.Count()},
		Node: to.mapping.NodeTag, To: to.mapping.Cluster, Count: writes[0].Count,
	})
}

// sharer adapts Config.Offer.
func (s *Service) sharer(cluster wire.ClusterName) framewrite.Sharer {
	if s.cfg.Offer == nil {
		return nil
	}
	return func(_ context.Context, f *framewrite.LaneFrame) (framewrite.Commit, error) {
		pairs, commit := s.cfg.Offer(cluster, f.Pairs, f.Format)
		f.Pairs, f.WantMark = pairs, true
		return func(_ bool, mark int64) { commit(mark) }, nil
	}
}

// parseFrame parses the path parameters {frame} and {size}. A frame has the form
// <source>?<updates>?<restarts>__<n>.
func parseFrame(source wire.SourceID, frame, size string) (wire.FrameKey, string, error) {
	key, isFrame := wire.ParseFrame(frame)
	if !isFrame {
		return key, "", wire.InField("frame", wire.Errorf(wire.CodeInvalidArgument, "%q is not a frame: give <source>?<updates>?<restarts>__<n>, percent-encoded", web.Clip(frame)))
	}
	if err := frames.CheckSizes(size); err != nil {
		return key, "", wire.InField("size", err)
	}
	if key.Source() != source {
		return key, "", wire.InField("frame", web.NotOf(key, source))
	}
	return key, size, nil
}

func (s *Service) Decrement(c *gin.Context, in *wire.DecrementFrames) (web.Reply, error) {
	source := wire.SourceID(c.Param("source"))
	if len(in.Decrements) == 0 {
		return web.Reply{}, emptyBatch("decrements")
	}
	if err := frames.CheckDecrements(source, in.Decrements); err != nil {
		return web.Reply{}, err
	}
	to, token, err := s.destinationFor(c, "decr", in.NodeTag)
	if err != nil {
		return web.Reply{}, err
	}
	if to, err = s.withNamedCluster(c, to); err != nil {
		return web.Reply{}, err
	}
	wait, err := web.ReplicaWait(c, s.cfg.Store.View, wire.FrameDBID(to.mapping.Cluster))
	if err != nil {
		return web.Reply{}, err
	}

	opts := frames.DecrementOptions{Replicas: wait.Replicas, ReplicaTimeout: wait.Timeout}
	results, err := to.DecrementWith(c.Request.Context(), token, in.Decrements, nil, opts)
	if err == nil {
		wait.Confirm(c.Writer.Header())
	}
	c.Set(web.Changed, err == nil)
	s.decremented(c, to.Cluster, results)
	return web.Reply{Body: &wire.DecrementResults{Results: results}}, err
}

func (s *Service) Retain(c *gin.Context, in *wire.RetainFrames) (web.Reply, error) {
	if len(in.Uses) == 0 {
		return web.Reply{}, emptyBatch("uses")
	}
	if err := frames.CheckUses(wire.SourceID(c.Param("source")), in.Uses); err != nil {
		return web.Reply{}, err
	}
	to, token, err := s.destinationFor(c, "retain", in.NodeTag)
	if err != nil {
		return web.Reply{}, err
	}
	used, err := to.Retain(c.Request.Context(), token, in.Uses)
	c.Set(web.Changed, err == nil)
	return web.Reply{Body: wire.UseResults{Results: used}}, err
}

func emptyBatch(field string) error {
	return wire.InField(field, wire.Errorf(wire.CodeInvalidArgument, "is empty: give 1 to %d entries", wire.MaxDecrements))
}

// destinationFor is like destinationOf and also returns the batch's idempotency token.
func (s *Service) destinationFor(c *gin.Context, operation string, tag wire.NodeTag) (destination, wire.RequestID, error) {
	key, err := web.RequestID(c)
	if err != nil {
		return destination{}, "", err
	}
	to, err := s.destinationOf(c, tag)
	if err != nil {
		return destination{}, "", err
	}
	token, err := batchToken(key, operation+"/"+string(to.source), tag)
	return to, token, err
}

// batchToken derives a token from the client's key and the requested destination. Redis
// uses the token and the batch's content to detect a repeated batch. If key is empty, the
// token is random.
func batchToken(key wire.RequestID, operation string, scope any) (wire.RequestID, error) {
	if key == "" {
		return wire.RequestID(rand.Text()), nil
	}
	return control.DerivedID(key, operation, scope)
}

// headerFormat carries the format that the writer recorded with the data of a frame.
const headerFormat = "X-Framedb-Format"

// readValue reads a key within the frame budget. done releases the memory.
func (s *Service) readValue(ctx context.Context, to destination, key string) (value thumbnail.Frame, done func(), err error) {
	size, err := to.Footprint(ctx, key)
	if err != nil {
		return value, nil, err
	}
	reserved, err := s.cfg.Memory.Take(size)
	if err != nil {
		return value, nil, err
	}
	batch, format, err := to.GetWithFormat(ctx, key)
	if err != nil {
		reserved.Release()
		return value, nil, err
	}
	done = func() { batch.Release(); reserved.Release() }
	if batch.Frames[0].Missing {
		done()
		return s.readLocal(ctx, to, key)
	}
	_, sizeName, _ := wire.ParseDataKey(key)
	value = thumbnail.Frame{Data: batch.Frames[0].Data, Size: sizeName, Format: format}
	if err := reserved.Resize(max(size, int64(len(value.Data)))); err != nil { // the value may have grown
		done()
		return value, nil, err
	}
	return value, done, nil
}
