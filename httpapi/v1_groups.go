package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// askGroupsFor is the timeout of the query for one cluster's groups.
	askGroupsFor = 3 * time.Second
	// askGroupsAtOnce bounds the clusters that are asked at the same time.
	askGroupsAtOnce = 16
)

// v1ListGroups asks each cluster for its consumer groups.
func (s *Server) v1ListGroups(c *gin.Context) (reply, error) {
	q, err := queryOf(c)
	if err != nil {
		return reply{}, err
	}
	v := s.cfg.Store.View()
	clusters := v.Clusters()
	if name := wire.ClusterName(q.Get("cluster")); name != "" {
		if _, err := s.runningCluster("cluster", name); err != nil {
			return reply{}, err
		}
		clusters = slices.DeleteFunc(slices.Clone(clusters), func(c *wire.Cluster) bool { return c.Name != name })
	}
	list := groupLister{server: s, view: v, list: wire.GroupList{Groups: []wire.Group{}}}
	var asking sync.WaitGroup
	turns := make(chan struct{}, askGroupsAtOnce)
	for _, cluster := range clusters {
		turns <- struct{}{}
		asking.Go(func() {
			defer func() { <-turns }()
			list.ask(c.Request.Context(), cluster)
		})
	}
	asking.Wait()
	slices.SortFunc(list.list.Groups, func(a, b wire.Group) int {
		return cmp.Or(strings.Compare(string(a.Name), string(b.Name)), strings.Compare(string(a.Cluster), string(b.Cluster)))
	})
	slices.SortFunc(list.list.Unread, func(a, b wire.UnreadSource) int {
		return cmp.Or(cmp.Compare(a.Source, b.Source), cmp.Compare(a.Cluster, b.Cluster))
	})
	slices.SortStableFunc(list.list.Events, func(a, b wire.GroupEvent) int { return cmp.Compare(a.AtMS, b.AtMS) })
	return reply{body: list.list}, nil
}

type groupLister struct {
	server *Server
	view   *state.View

	mu   sync.Mutex
	list wire.GroupList // guarded by mu
}

func (l *groupLister) ask(ctx context.Context, cluster *wire.Cluster) {
	ctx, cancel := context.WithTimeout(ctx, askGroupsFor)
	defer cancel()
	to, err := l.server.paths.to(l.view, cluster.Name)
	var ends []frames.GroupEnd
	if err == nil {
		ends, err = to.Groups(ctx)
	}
	read := map[wire.SourceID]bool{}
	for _, g := range ends {
		var s frames.GroupState
		if s, err = to.GroupState(ctx, g.Group); err != nil {
			break
		}
		l.mu.Lock()
		l.list.Groups = append(l.list.Groups, describeGroup(cluster, g, s, time.Now()))
		l.mu.Unlock()
		for _, source := range s.Sources {
			read[source.Source] = true
		}
	}
	if err == nil {
		err = l.askRest(ctx, cluster, to, read)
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

// askRest adds a cluster's events, and its sources that no group reads.
func (l *groupLister) askRest(ctx context.Context, cluster *wire.Cluster, to *frames.Cluster, read map[wire.SourceID]bool) error {
	sources, err := to.SourceStates(ctx)
	if err != nil {
		return err
	}
	events, err := to.GroupEvents(ctx)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list.Events = append(l.list.Events, events...)
	for _, s := range sources {
		if !read[s.Source] && !s.Newest.IsZero() {
			l.list.Unread = append(l.list.Unread, wire.UnreadSource{Source: s.Source, Cluster: cluster.Name, NodeTag: cluster.NodeTag, NewestMS: age(time.Now(), s.Newest)})
		}
	}
	return err
}

func describeGroup(cluster *wire.Cluster, end frames.GroupEnd, s frames.GroupState, now time.Time) wire.Group {
	g := wire.Group{
		Name: end.Group, Cluster: cluster.Name, NodeTag: cluster.NodeTag, KeepLast: s.KeepLast, Spread: s.Spread,
		EndsIn: max(0, end.In.Milliseconds()), Consumers: []wire.GroupConsumer{}, Sources: make([]wire.GroupSource, len(s.Sources)),
	}
	for id, info := range s.Consumers {
		c := wire.GroupConsumer{}
		json.Unmarshal(info, &c) // missing fields stay empty
		c.ID = id
		g.Consumers = append(g.Consumers, c)
	}
	slices.SortFunc(g.Consumers, func(a, b wire.GroupConsumer) int { return strings.Compare(a.ID, b.ID) })
	for i, source := range s.Sources {
		g.Sources[i] = wire.GroupSource{
			Source: source.Source, Consumer: source.Owner, Waiting: source.Waiting, Pending: source.Pending,
			Acknowledged: source.Acknowledged, Dropped: source.Dropped, Failed: source.Failed, Lost: source.Lost,
			Redelivered: source.Redelivered, WithoutSize: source.WithoutSize,
			LagMS: age(now, source.Oldest), PendingMS: age(now, source.PendingSince), NewestMS: age(now, source.Newest),
		}
	}
	return g
}

// age is the time since t in milliseconds; 0 if t is unknown.
func age(now, t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return max(0, now.Sub(t).Milliseconds())
}
