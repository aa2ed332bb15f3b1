package activity

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// DescribeGroup converts the state of a group on one cluster to its form in the API.
func DescribeGroup(cluster *wire.Cluster, end groupstore.GroupEnd, s groupstore.GroupState, now time.Time) wire.Group {
	g := wire.Group{
		Name: end.Group, Cluster: cluster.Name, NodeTag: cluster.NodeTag, KeepLast: s.KeepLast, Spread: s.Spread, Permanent: s.Permanent,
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
			Redelivered: source.Redelivered, WithoutSize: source.WithoutSize, Unreported: source.Unreported, Forwarded: source.Forwarded,
			LagMS: Age(now, source.Oldest), PendingMS: Age(now, source.PendingSince), NewestMS: Age(now, source.Newest),
		}
	}
	return g
}

// Age is the time since t in milliseconds; 0 if t is unknown.
func Age(now, t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return max(0, now.Sub(t).Milliseconds())
}
