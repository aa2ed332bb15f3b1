package recordingapi

import (
	"cmp"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/raftstore/state"
)

// jobPlaces says where a job on some cameras' recordings runs, and which jobs have results for them.
type jobPlaces struct {
	// From and To are those of the request, so that a worker has the same period after it has connected again.
	From time.Time `json:"from,omitzero"`
	To   time.Time `json:"to,omitzero"`
	// Buckets has the buckets and sets with their segments or results, or into which they are recorded.
	Buckets []wire.FrameDBID `json:"buckets"`
	// Others has such instances that are not buckets, and Current those of both kinds that record them now.
	Others      []wire.FrameDBID `json:"others,omitempty"`
	Current     []wire.FrameDBID `json:"current,omitempty"`
	Results     []wire.SourceID  `json:"results,omitempty"`
	Unreachable []wire.FrameDBID `json:"unreachable,omitempty"`
}

// Jobs answers for the source of the path, which may have * for any text.
func (s *Service) Jobs(c *gin.Context) (web.Reply, error) {
	pattern := c.Param("source")
	if wire.SourceID(strings.ReplaceAll(pattern, "*", "a")).Validate() != nil {
		return web.Reply{}, wire.InField("source", wire.Errorf(wire.CodeInvalidArgument,
			"%q is not a source: give a camera's name, or a pattern with *, such as gate-*", web.Clip(pattern)))
	}
	matches := func(camera string) bool {
		isMatch, _ := path.Match(pattern, camera)
		return isMatch
	}

	query, err := web.QueryOf(c)
	period, badPeriod := recording.ParsePeriod(query.Get("from"), query.Get("to"), time.Now().UTC())
	if err := web.FirstError(err, badPeriod); err != nil {
		return web.Reply{}, err
	}

	ctx, cancel := s.contextOf(c)
	defer cancel()
	reserved, err := s.searches.Wait(ctx, 1)
	if err != nil {
		return web.Reply{}, err
	}
	defer reserved.Release()

	view, found := s.cfg.Store.View(), recording.FindHoldings(ctx, s.instances(), matches)
	places := jobPlaces{From: period.From, To: period.To, Buckets: []wire.FrameDBID{}, Unreachable: found.Unreachable}
	places.Results = slices.DeleteFunc(found.Results, func(source wire.SourceID) bool {
		return web.ScopeOf(c).Source(string(source)) != nil
	})

	for _, id := range found.Instances {
		places.add(view, id)
	}
	for _, row := range view.Ingestions() {
		if row.Record != nil && matches(string(row.Source)) {
			places.Current = withSorted(places.Current, places.add(view, row.Record.Instance))
		}
	}

	// The job of a listed bucket or set waits for it by itself.
	places.Unreachable = slices.DeleteFunc(places.Unreachable, func(id wire.FrameDBID) bool {
		p, found := view.Persistent(id)
		return found && p.Bodies != nil && slices.Contains(places.Buckets, cmp.Or(p.Bodies.Set, id))
	})
	return web.Reply{Body: places}, ctx.Err()
}

// add notes an instance or a set, and returns the name under which it has done so.
func (p *jobPlaces) add(view *state.View, id wire.FrameDBID) wire.FrameDBID {
	instance, found := view.Persistent(id)
	switch {
	case found && instance.Bodies == nil:
		p.Others = withSorted(p.Others, id)
		return id
	case found:
		id = cmp.Or(instance.Bodies.Set, id)
	}

	p.Buckets = withSorted(p.Buckets, id)
	return id
}

func withSorted(ids []wire.FrameDBID, id wire.FrameDBID) []wire.FrameDBID {
	if at, found := slices.BinarySearch(ids, id); !found {
		return slices.Insert(ids, at, id)
	}
	return ids
}
