package objectapi

import (
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/memory/replicawait"
	"github.com/framedb/framedb/internal/transfer/objectstream"
)

// DeleteMany deletes the objects of a list of keys, and answers with a result for each.
func (s *Service) DeleteMany(c *gin.Context, in *objectstream.Keys) (web.Reply, error) {
	id, err := web.PathName[wire.FrameDBID](c, "framedb_id")
	if err := web.FirstError(err, checkCount("keys", len(in.Keys))); err != nil {
		return web.Reply{}, err
	}

	errs := make([]error, len(in.Keys))
	var allowed []objects.Key
	var places []int // of the allowed keys in the request
	for i, key := range in.Keys {
		if errs[i] = s.cfg.Guard.CheckChange(web.ScopeOf(c), id, key); errs[i] == nil {
			allowed, places = append(allowed, key), append(places, i)
		}
	}

	outcomes, _ := s.cfg.Objects.Store(id).DeleteMany(c.Request.Context(), allowed)
	for n, i := range places {
		errs[i] = outcomes[n]
	}

	results := make([]objectstream.Result, len(in.Keys))
	deletions := make([]web.Deletion, len(in.Keys))
	for i, key := range in.Keys {
		results[i] = s.resultOf(c, key, errs[i])
		deletions[i] = deletionOf(id, results[i].Key, results[i].Error)
	}
	web.NoteDeletions(c, deletions)

	return replyWithResults(c, results)
}

func (s *Service) resultOf(c *gin.Context, key objects.Key, err error) objectstream.Result {
	result := objectstream.Result{Key: key}
	if len(key) > objects.MaxKey {
		result.Key = objects.Key(web.Clip(string(key)))
	}
	if err != nil {
		result.Error = s.cfg.Web.ToWire(c, objectError(err))
	}
	return result
}

func deletionOf(id wire.FrameDBID, key objects.Key, failure *wire.Error) web.Deletion {
	d := web.Deletion{Path: framedbsPath + string(id) + objectsPath + string(key), Status: http.StatusNoContent}
	if failure != nil {
		d.Status = failure.Code.HTTPStatus()
	}
	return d
}

// replyWithResults answers with a plain failure if all keys have failed with the instance, so that the client may
// repeat the request. It renews the write deadline, which many keys may have passed.
func replyWithResults(c *gin.Context, results []objectstream.Result) (web.Reply, error) {
	http.NewResponseController(web.Unwrap(c.Writer)).SetWriteDeadline(time.Now().Add(web.WriteTimeout))
	if len(results) > 0 && !slices.ContainsFunc(results, isOwnResult) {
		return web.Reply{}, results[0].Error
	}

	c.Set(web.Changed, true)
	reply := web.Reply{Status: http.StatusOK, Body: objectstream.Results{Results: results}}
	if slices.ContainsFunc(results, func(r objectstream.Result) bool { return r.Error != nil }) {
		reply.Status = http.StatusMultiStatus
	}
	return reply, nil
}

// isOwnResult reports whether a key may have changed, or has an error that concerns it alone.
func isOwnResult(r objectstream.Result) bool {
	return r.Error == nil || r.Copy != nil || objectstream.IsAboutOneObject(r.Error) || mayHaveChanged(r.Error)
}

func mayHaveChanged(err error) bool {
	return errors.Is(err, wire.ErrOutcomeUnknown) || replicawait.IsUnconfirmed(err)
}
