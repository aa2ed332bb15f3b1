package groups

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// description holds the details of a consumer that are stored in Redis.
type description struct {
	Sources     []string      `json:"sources"`
	Node        wire.NodeName `json:"node"` // of its agent
	Client      string        `json:"client,omitempty"`
	PinnedBytes int64         `json:"pinned_bytes,omitempty"`
}

// maxBalances bounds the retries of an assignment when the group changes concurrently.
const maxBalances = 10

// balance shares the sources of a group among its consumers.
func balance(ctx context.Context, to *frames.Cluster, g wire.GroupName) error {
	for range maxBalances {
		s, err := to.GroupState(ctx, g)
		if err != nil || s.Spread || len(s.Consumers) == 0 {
			return err
		}
		owners := assign(s)
		if len(owners) == 0 {
			return nil
		}
		if done, err := to.AssignSources(ctx, g, s.Generation, owners); done || err != nil {
			return err
		}
	}
	return wire.Errorf(wire.CodeUnavailable, "group %q changes too often to assign its sources", g)
}

// assign returns the new owner of each source whose owner changes. A consumer keeps its
// sources up to its share, the number of sources per consumer rounded up. Each remaining
// source goes to the subscribed consumer that has the fewest sources.
func assign(s frames.GroupState) map[wire.SourceID]string {
	asked := map[string][]string{}
	for id, info := range s.Consumers {
		var t description
		json.Unmarshal(info, &t) // a consumer without a description gets no source
		asked[id] = t.Sources
	}
	ids := slices.Sorted(maps.Keys(asked))
	share, has := (len(s.Sources)+len(ids)-1)/len(ids), map[string]int{}
	var rest []frames.GroupSource
	for _, source := range s.Sources {
		source.Owner = cmp.Or(source.Next, source.Owner)
		if matches(asked[source.Owner], source.Source) && has[source.Owner] < share {
			has[source.Owner]++
		} else {
			rest = append(rest, source)
		}
	}
	changed := map[wire.SourceID]string{}
	for _, source := range rest {
		best := ""
		for _, id := range ids {
			if matches(asked[id], source.Source) && (best == "" || has[id] < has[best]) {
				best = id
			}
		}
		has[best]++
		if best != source.Owner {
			changed[source.Source] = best
		}
	}
	return changed
}
