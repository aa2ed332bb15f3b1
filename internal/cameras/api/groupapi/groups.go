package groupapi

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gin-gonic/gin"
	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/activity"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/cameras/locality"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// listTimeout is the timeout of the query for one cluster's groups.
	listTimeout = 3 * time.Second
	// maxParallelClusters bounds the clusters that are asked at the same time.
	maxParallelClusters = 16
)

// ListGroups asks each cluster for its consumer groups.
func (s *Service) ListGroups(c *gin.Context) (web.Reply, error) {
	q, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	v := s.cfg.Store.View()
	clusters := v.Clusters()
	if name := wire.ClusterName(q.Get("cluster")); name != "" {
		if _, err := s.cfg.Control.RunningCluster("cluster", name); err != nil {
			return web.Reply{}, err
		}
		clusters = slices.DeleteFunc(slices.Clone(clusters), func(c *wire.Cluster) bool { return c.Name != name })
	}
	return web.Reply{Body: s.listGroups(c.Request.Context(), v, clusters, nil)}, nil
}

// listGroups asks the given clusters. Unless only is nil, the list has just those sources, and no events.
func (s *Service) listGroups(ctx context.Context, v *state.View, clusters []*wire.Cluster, only map[wire.ClusterName][]wire.SourceID) wire.GroupList {
	list := groupLister{server: s, view: v, only: only, list: wire.GroupList{Groups: []wire.Group{}}}
	for _, g := range v.Groups() {
		list.list.Records = append(list.list.Records, g.Record())
	}
	var queries errgroup.Group
	queries.SetLimit(maxParallelClusters)
	for _, cluster := range clusters {
		queries.Go(func() error {
			list.query(ctx, cluster)
			return nil
		})
	}
	queries.Wait() // the list names the clusters that failed
	slices.SortFunc(list.list.Groups, func(a, b wire.Group) int {
		return cmp.Or(strings.Compare(string(a.Name), string(b.Name)), strings.Compare(string(a.Cluster), string(b.Cluster)))
	})
	slices.SortFunc(list.list.Unread, func(a, b wire.UnreadSource) int {
		return cmp.Or(cmp.Compare(a.Source, b.Source), cmp.Compare(a.Cluster, b.Cluster))
	})
	slices.SortStableFunc(list.list.Events, func(a, b wire.GroupEvent) int { return cmp.Compare(a.AtMS, b.AtMS) })
	return list.list
}

type groupLister struct {
	server *Service
	view   *state.View
	only   map[wire.ClusterName][]wire.SourceID

	mu   sync.Mutex
	list wire.GroupList // guarded by mu
}

func (l *groupLister) query(ctx context.Context, cluster *wire.Cluster) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	to, err := l.server.cfg.Clusters.Get(l.view, cluster.Name)
	var ends []groupstore.GroupEnd
	if err == nil {
		ends, err = clusterpool.Groups(to).Groups(ctx)
	}
	var runs groupstore.RunEnds
	if err == nil {
		runs, err = clusterpool.Groups(to).RunEnds(ctx)
	}
	read := map[wire.SourceID]bool{}
	for _, g := range ends {
		var s groupstore.GroupState
		if s, err = l.groupState(ctx, to, g.Group); err != nil {
			break
		}
		if l.only != nil && len(s.Sources) == 0 {
			continue
		}
		var times map[wire.SourceID]*wire.GroupTimes
		if times, err = clusterpool.Groups(to).LastMinute(ctx, g.Group); err != nil {
			break
		}
		var oldest map[wire.SourceID]*wire.PendingFrame
		if oldest, err = clusterpool.Groups(to).OldestPending(ctx, g.Group, sourcesWithPending(s)); err != nil {
			break
		}
		described := activity.DescribeGroup(cluster, g, s, time.Now())
		remote := locality.Remote(l.view, cluster, s)
		for i, source := range s.Sources {
			described.Sources[i].Remote = remote[source.Source]
			read[source.Source], described.Sources[i].Ended = true, runs.Ended(source.Source, source.Newest)
			described.Sources[i].LastMinute = times[source.Source]
			described.Sources[i].OldestPending = oldest[source.Source]
		}
		l.mu.Lock()
		l.list.Groups = append(l.list.Groups, described)
		l.mu.Unlock()
	}
	if err == nil && l.only == nil {
		err = l.addEventsAndSources(ctx, cluster, to, read, runs)
	}
	if err != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.list.Unreachable == nil {
			l.list.Unreachable = map[wire.ClusterName]string{}
		}
		l.list.Unreachable[cluster.Name] = err.Error()
	}
}

func sourcesWithPending(g groupstore.GroupState) (sources []wire.SourceID) {
	for _, s := range g.Sources {
		if s.Pending > 0 {
			sources = append(sources, s.Source)
		}
	}
	return sources
}

func (l *groupLister) groupState(ctx context.Context, to *frames.Cluster, g wire.GroupName) (groupstore.GroupState, error) {
	if l.only == nil {
		return clusterpool.Groups(to).GroupState(ctx, g)
	}
	return clusterpool.Groups(to).GroupStateOf(ctx, g, l.only[to.Name()])
}

// addEventsAndSources adds a cluster's events, and its sources that no group reads.
func (l *groupLister) addEventsAndSources(ctx context.Context, cluster *wire.Cluster, to *frames.Cluster, read map[wire.SourceID]bool, runs groupstore.RunEnds) error {
	sources, err := clusterpool.Groups(to).SourceStates(ctx)
	if err != nil {
		return err
	}
	events, err := clusterpool.Groups(to).GroupEvents(ctx)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list.Events = append(l.list.Events, events...)
	for _, s := range sources {
		if !read[s.Source] && !s.Newest.IsZero() {
			l.list.Unread = append(l.list.Unread, wire.UnreadSource{Source: s.Source, Cluster: cluster.Name, NodeTag: cluster.NodeTag, NewestMS: activity.Age(time.Now(), s.Newest),
				Ended: runs.Ended(s.Source, s.Newest)})
		}
	}
	return err
}
