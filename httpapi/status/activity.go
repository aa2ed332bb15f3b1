package status

import (
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/activity"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/raftstore/state"
)

// activityReport is the answer of GET /v1/activity.
type activityReport struct {
	Clusters []clusterUse          `json:"clusters"`
	Storage  []activity.StorageUse `json:"storage"`
	// Rates covers the last minutes, oldest first. Points are only sampled on request.
	Rates []activity.RatePoint `json:"rates"`
}

// clusterUse is the memory of a cluster's master.
type clusterUse struct {
	Cluster wire.ClusterName `json:"cluster"`
	Used    int64            `json:"used_bytes"`
	// Limit is the maxmemory that Redis reports; 0 means no limit.
	Limit int64 `json:"limit_bytes"`
	// Unreachable is why the query failed. Used and Limit then hold the last known values.
	Unreachable string `json:"unreachable,omitempty"`
}

func (s *Service) Activity(c *gin.Context) (web.Reply, error) {
	samples := s.cfg.Activity.All(c.Request.Context(), s.cfg.Store.View())
	report := activityReport{Clusters: []clusterUse{}, Rates: s.rates.Add(time.Now(), samples)}
	for _, name := range slices.Sorted(maps.Keys(samples)) {
		use := clusterUse{Cluster: name, Used: samples[name].Used, Limit: samples[name].Limit}
		if err := samples[name].Err; err != nil {
			use.Unreachable = wire.AsError(err).Message
		}
		report.Clusters = append(report.Clusters, use)
	}
	// Do not use the request's context, because other callers share the result.
	report.Storage = s.storage.Of(s.cfg.Stopping, s.cfg.Objects.Usage, s.cfg.Store.View().PersistentInstances())
	return web.OK(report)
}

// ClusterUsage returns the memory and the lag of each member of a cluster.
func (s *Service) ClusterUsage(c *gin.Context) (web.Reply, error) {
	name, err := web.PathName[wire.ClusterName](c, "name")
	if err != nil {
		return web.Reply{}, err
	}
	v := s.cfg.Store.View()
	if _, err := control.ClusterIn(v, name); err != nil {
		return web.Reply{}, err
	}

	// Do not use the request's context, because other callers share the result.
	return web.OK(s.members.Of(s.cfg.Stopping, name, v.InstancesOf(name)))
}

// newestReport is a row of GET /v1/newest: a mapping with the newest frame that its source
// wrote there.
type newestReport struct {
	Source  wire.SourceID    `json:"source_id"`
	NodeTag wire.NodeTag     `json:"node_tag"`
	Cluster wire.ClusterName `json:"cluster"`
	Stage   *wire.Stage      `json:"stage,omitempty"`
	// Frame is empty if the source has no frame in memory.
	Frame string `json:"frame,omitempty"`
	// At is the capture time, and Age the milliseconds since Stored. All are absent if unknown.
	Stored *time.Time `json:"stored_at,omitempty"`
	At     *time.Time `json:"at,omitempty"`
	Age    *int64     `json:"age_ms,omitempty"`
	// Sizes maps each size of the frame to its length in bytes.
	Sizes  map[string]int64 `json:"sizes,omitempty"`
	Format string           `json:"format,omitempty"`
	// Meta is present only for the sources that the request names.
	Meta json.RawMessage `json:"meta,omitempty"`
	// Stages and Results are present for the same sources; see stagesOf and resultsOf.
	Stages  []wire.SourceID `json:"stages,omitempty"`
	Results []wire.SourceID `json:"results,omitempty"`
	// Rotate, likewise, is by how many degrees the frames are turned against the camera's own video.
	Rotate int `json:"rotate,omitempty"`
	// Total grows by one with each frame of the source; see activity.Frame.
	Total int64 `json:"frames_total,omitempty"`
	// Ended is set if the end of a run has followed the frame.
	Ended bool `json:"ended,omitempty"`
	// Unreachable is why the query failed. The other fields then hold the last known values.
	Unreachable string `json:"unreachable,omitempty"`
}

// Newest returns the newest frame of each source in ?source=, or of a page of all
// sources. With ?allowed, a narrow token gets a page of its own sources.
func (s *Service) Newest(c *gin.Context) (web.Reply, error) {
	q, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	limit, err := web.ParseUint(q, "limit", web.DefaultPage, 1, wire.MaxPage)
	if err != nil {
		return web.Reply{}, err
	}
	var sources []wire.SourceID
	for _, name := range q["source"] {
		source := wire.SourceID(name)
		if err := web.Check("source", source); err != nil {
			return web.Reply{}, err
		}
		sources = append(sources, source)
	}
	if len(sources) > int(limit) {
		return web.Reply{}, wire.InField("source", wire.Errorf(wire.CodeInvalidArgument, "%d sources are too many: give at most %d", len(sources), limit))
	}
	v := s.cfg.Control.ViewWith(c.Request.Context(), func(v *state.View) bool {
		return !slices.ContainsFunc(sources, func(source wire.SourceID) bool { return len(v.MappingsOf(source)) == 0 })
	})
	if len(sources) > 0 {
		rows := s.newestOf(c, v, sources)
		for i := range rows {
			rows[i].Stages = stagesOf(v, &rows[i], web.ScopeOf(c))
			rows[i].Results = resultsOf(v, rows[i].Source, web.ScopeOf(c))
			if in, found := v.Ingestion(rows[i].Source); found {
				rows[i].Rotate = in.Rotate
			}
		}
		return web.OK(rows)
	}
	page := s.newestOf(c, v, sourcesAfter(v, web.ScopeOf(c), q.Get("prefix"), wire.SourceID(q.Get("after")), int(limit)))
	for i := range page {
		page[i].Meta = nil // up to 4 KiB in each of thousands of rows
	}
	return web.OK(page)
}

func (s *Service) newestOf(c *gin.Context, v *state.View, sources []wire.SourceID) []newestReport {
	samples, list, now := map[wire.ClusterName]activity.Sample{}, []newestReport{}, time.Now()
	for _, source := range sources {
		for _, m := range v.MappingsOf(source) {
			a, ok := samples[m.Cluster]
			if !ok {
				a = s.cfg.Activity.Of(c.Request.Context(), v, m.Cluster)
				samples[m.Cluster] = a
			}
			list = append(list, newestIn(&a, m, now))
		}
	}
	return list
}

func newestIn(a *activity.Sample, m *wire.Mapping, now time.Time) newestReport {
	r := newestReport{Source: m.Source, NodeTag: m.NodeTag, Cluster: m.Cluster, Stage: m.Stage}
	if a.Err != nil {
		r.Unreachable = wire.AsError(a.Err).Message
	}
	newest, found := a.Sources[m.Source]
	if !found {
		return r
	}
	r.Frame, r.Sizes, r.Format = newest.Frame.String(), newest.Sizes, newest.Format
	r.Meta, r.Total = newest.Meta, newest.Total
	r.Ended = a.Runs.Ended(m.Source, newest.Stored)
	if !newest.At.IsZero() {
		age := max(0, now.Sub(newest.Stored).Milliseconds())
		r.At, r.Stored, r.Age = &newest.At, &newest.Stored, &age
	}
	return r
}
