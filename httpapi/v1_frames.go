package httpapi

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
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
func (s *Server) destinationOf(c *gin.Context, tag wire.NodeTag) (destination, error) {
	source, err := pathName[wire.SourceID](c, "source")
	if err := firstError(err, checkOptional("node_tag", tag)); err != nil {
		return destination{}, err
	}
	v := s.cfg.Store.View()
	m, err := s.nearest(v, source, tag)
	if err != nil {
		return destination{}, err
	}
	path, err := s.paths.to(v, m.Cluster)
	return destination{source, m, path}, err
}

func (s *Server) nearest(v *state.View, source wire.SourceID, tag wire.NodeTag) (*wire.Mapping, error) {
	if tag != "" {
		return mappingIn(v, source, tag)
	}
	list, err := mappingsOf(v, source)
	if err != nil {
		return nil, err
	}
	if node, found := v.Node(s.cfg.Node); found {
		for _, m := range list {
			if node.Carries(m.NodeTag) {
				return m, nil
			}
		}
	}
	return list[0], nil
}

func (s *Server) v1ListFrames(c *gin.Context) (reply, error) {
	q, err := queryOf(c)
	if err != nil {
		return reply{}, err
	}
	limit, err := parseUint(q, "limit", frameList, 1, wire.MaxPage)
	if err != nil {
		return reply{}, err
	}
	to, err := s.destinationOf(c, wire.NodeTag(q.Get("node_tag")))
	if err != nil {
		return reply{}, err
	}
	hold, err := s.listings.take(1)
	if err != nil {
		return reply{}, err
	}
	defer hold.release()
	list, next, err := to.List(c.Request.Context(), to.source, q.Get("cursor"), int(limit))
	return reply{body: wire.FramePage{Frames: emptyNotNull(list), Next: next}}, err
}

func (s *Server) v1GetFrame(c *gin.Context) (reply, error) {
	q, err := queryOf(c)
	if err != nil {
		return reply{}, err
	}
	key := c.Param("key")
	if err := checkKey(wire.SourceID(c.Param("source")), key); err != nil {
		return reply{}, err
	}
	to, err := s.destinationOf(c, wire.NodeTag(q.Get("node_tag")))
	if err != nil {
		return reply{}, err
	}
	data, done, err := s.readValue(c.Request.Context(), to, key)
	if err != nil {
		return reply{}, err
	}
	defer done()
	writeBody(c, 0, contentRaw, data)
	return reply{written: true}, nil
}

// checkKey refuses a key that is not one of the source's.
func checkKey(source wire.SourceID, key string) error {
	k, _, isData := wire.ParseDataKey(key)
	if !isData {
		var isCount bool
		if k, isCount = wire.ParseCountKey(key); !isCount {
			return wire.InField("key", wire.Errorf(wire.CodeInvalidArgument, "%q is not a frame key: give <source>?<updates>?<restarts>__<n>__<size>, percent-encoded", clip(key)))
		}
	}
	if k.Source() != source {
		return wire.InField("key", notOf(k, source))
	}
	return nil
}

func notOf(k wire.FrameKey, source wire.SourceID) error {
	return wire.Errorf(wire.CodeInvalidArgument, "%q belongs to source %q, not %q", k, k.Source(), clip(string(source)))
}

func (s *Server) v1PutFrame(c *gin.Context) (reply, error) {
	q, err := queryOf(c)
	if err != nil {
		return reply{}, err
	}
	key, size, err := parseFrame(wire.SourceID(c.Param("source")), c.Param("frame"), c.Param("size"))
	if err != nil {
		return reply{}, err
	}
	count, err := parseUint(q, "count", 0, 1, wire.MaxDecrementBy)
	if err != nil {
		return reply{}, err
	}
	to, err := s.destinationOf(c, wire.NodeTag(q.Get("node_tag")))
	if err != nil {
		return reply{}, err
	}
	if count == 0 {
		count = refCount(to.mapping.Metadata)
	}
	opts := frames.PutOptions{Format: q.Get("format"), Meta: c.GetHeader(wire.HeaderFrameMeta)}
	if at := q.Get("time"); at != "" {
		if opts.Time, err = time.Parse(time.RFC3339, at); err != nil {
			return reply{}, wire.InField("time", wire.Errorf(wire.CodeInvalidArgument, "%q is not an RFC 3339 time: give one such as 2026-01-31T23:59:59.123Z", clip(at)))
		}
	}
	return s.putFrame(c, to, key, size, count, opts)
}

// putFrame stores the body and the frame's reference count in one step.
func (s *Server) putFrame(c *gin.Context, to destination, key wire.FrameKey, size string, count uint64, opts frames.PutOptions) (reply, error) {
	hold := &share{from: s.budget}
	defer hold.release()
	body, err := readFrame(c, hold)
	if err != nil {
		return reply{}, err
	}
	if len(body) == 0 {
		return reply{}, wire.Errorf(wire.CodeMalformed, "the body is empty: send the frame")
	}
	err = to.PutFrame(c.Request.Context(), key, []frames.Pair{
		{Key: key.Data(size), Value: body},
		{Key: key.Count(), Value: fmt.Append(nil, count)},
	}, opts, wire.HasGroups(to.mapping.Metadata))
	if err != nil {
		return reply{}, err
	}
	return created(wire.PutFrame{
		Keys: []string{key.Data(size), key.Count()},
		Node: to.mapping.NodeTag, To: to.mapping.Cluster, Count: int64(count),
	})
}

// parseFrame parses the path parameters {frame} and {size}. A frame has the form
// <source>?<updates>?<restarts>__<n>.
func parseFrame(source wire.SourceID, frame, size string) (wire.FrameKey, string, error) {
	key, isFrame := wire.ParseFrame(frame)
	if !isFrame {
		return key, "", wire.InField("frame", wire.Errorf(wire.CodeInvalidArgument, "%q is not a frame: give <source>?<updates>?<restarts>__<n>, percent-encoded", clip(frame)))
	}
	if err := frames.CheckSizes(size); err != nil {
		return key, "", wire.InField("size", err)
	}
	if key.Source() != source {
		return key, "", wire.InField("frame", notOf(key, source))
	}
	return key, size, nil
}

// refCount returns the "ref_count" in a mapping's metadata, or 1 if it is missing or
// invalid.
func refCount(metadata json.RawMessage) uint64 {
	var m struct {
		RefCount uint64 `json:"ref_count"`
	}
	if json.Unmarshal(metadata, &m) != nil || m.RefCount < 1 || m.RefCount > wire.MaxDecrementBy {
		return 1
	}
	return m.RefCount
}

func (s *Server) v1Decrement(c *gin.Context, in *wire.DecrementFrames) (reply, error) {
	source := wire.SourceID(c.Param("source"))
	if len(in.Decrements) == 0 {
		return reply{}, emptyBatch("decrements")
	}
	if err := frames.CheckDecrements(source, in.Decrements); err != nil {
		return reply{}, err
	}
	to, token, err := s.destinationFor(c, "decr", in.NodeTag)
	if err != nil {
		return reply{}, err
	}
	results, err := to.Decrement(c.Request.Context(), token, in.Decrements)
	c.Set(changed, err == nil)
	s.decremented(c, to.Cluster, results)
	return reply{body: &wire.DecrementResults{Results: results}}, err
}

func (s *Server) v1Retain(c *gin.Context, in *wire.RetainFrames) (reply, error) {
	if len(in.Uses) == 0 {
		return reply{}, emptyBatch("uses")
	}
	if err := frames.CheckUses(wire.SourceID(c.Param("source")), in.Uses); err != nil {
		return reply{}, err
	}
	to, token, err := s.destinationFor(c, "retain", in.NodeTag)
	if err != nil {
		return reply{}, err
	}
	used, err := to.Retain(c.Request.Context(), token, in.Uses)
	c.Set(changed, err == nil)
	return reply{body: wire.UseResults{Results: used}}, err
}

func emptyBatch(field string) error {
	return wire.InField(field, wire.Errorf(wire.CodeInvalidArgument, "is empty: give 1 to %d entries", wire.MaxDecrements))
}

// destinationFor is like destinationOf and also returns the batch's idempotency token.
func (s *Server) destinationFor(c *gin.Context, what string, tag wire.NodeTag) (destination, wire.RequestID, error) {
	key, err := requestID(c)
	if err != nil {
		return destination{}, "", err
	}
	to, err := s.destinationOf(c, tag)
	if err != nil {
		return destination{}, "", err
	}
	token, err := batchToken(key, what+"/"+string(to.source), tag)
	return to, token, err
}

// batchToken derives a token from the client's key and the requested destination. Redis
// uses the token and the batch's content to detect a repeated batch. If key is empty, the
// token is random.
func batchToken(key wire.RequestID, what string, where any) (wire.RequestID, error) {
	if key == "" {
		return wire.RequestID(rand.Text()), nil
	}
	return derivedID(key, what, where)
}

// checkMetadata rejects metadata that lists more sizes than a decrement request can hold.
// Existing mappings may exceed that limit.
func checkMetadata(metadata json.RawMessage) error {
	var m struct {
		Sizes []string `json:"sizes"`
	}
	if json.Unmarshal(metadata, &m) != nil {
		return nil // an application-specific format
	}
	if n := len(m.Sizes); n > wire.MaxIngestSizes {
		return wire.InField("metadata.sizes", wire.Errorf(wire.CodeInvalidArgument, "%d are too many: give at most %d, or none for all", n, wire.MaxIngestSizes))
	}
	return nil
}
