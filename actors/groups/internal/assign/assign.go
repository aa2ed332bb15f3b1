// Package assign shares the sources of a group among its consumers. The Hub does that when a consumer
// comes or goes, and the Keeper when one expires.
package assign

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/framedb/framedb/actors/groups/internal/plan"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/clusterpool"
	"github.com/framedb/framedb/internal/groupstore"
)

// Description holds the details of a consumer that are stored in Redis.
type Description struct {
	Selection
	Node        wire.NodeName `json:"node"`               // of its agent
	NodeTag     wire.NodeTag  `json:"node_tag,omitempty"` // that it asked for
	Client      string        `json:"client,omitempty"`
	PinnedBytes int64         `json:"pinned_bytes,omitempty"`
	Session     string        `json:"session"`   // see groupstore.Consumer
	OpenedUS    int64         `json:"opened_us"` // when the session began, by its agent's clock
	Idle        bool          `json:"idle,omitempty"`
}

// Selection is the sources that a consumer names.
type Selection struct {
	Sources []string `json:"sources"`
	// Except has the sources of stages that its group reads, and that its patterns match but do not
	// select; see [wire.Mapping.Matches].
	Except map[wire.SourceID]bool `json:"except,omitempty"`
}

// Has reports whether the consumer names a source.
func (s Selection) Has(source wire.SourceID) bool {
	return !s.Except[source] && plan.Matches(s.Sources, source)
}

// maxBalances bounds the retries of an assignment when the group changes concurrently.
const maxBalances = 10

// Balance shares the sources of a group among its consumers.
func Balance(ctx context.Context, to *frames.Cluster, g wire.GroupName) error {
	for range maxBalances {
		s, err := clusterpool.Groups(to).GroupOwners(ctx, g)
		if err != nil || s.Spread || len(s.Consumers) == 0 {
			return err
		}
		owners := assign(s)
		if len(owners) == 0 {
			return nil
		}
		if done, err := clusterpool.Groups(to).AssignSources(ctx, g, s.Generation, owners); done || err != nil {
			return err
		}
	}
	return wire.Errorf(wire.CodeUnavailable, "group %q changes too often to assign its sources", g)
}

// assign returns the new owner of each source whose owner changes. An idle consumer gets
// only the sources that no other one subscribes to.
func assign(s groupstore.GroupState) map[wire.SourceID]string {
	active, idle := map[string]Selection{}, map[string]Selection{}
	for id, info := range s.Consumers {
		var t Description
		json.Unmarshal(info, &t) // a consumer without a description gets no source
		if t.Idle {
			idle[id] = t.Selection
		} else {
			active[id] = t.Selection
		}
	}
	owners := map[wire.SourceID]string{}
	assignOwners(assignOwners(s.Sources, active, owners), idle, owners)
	changed := map[wire.SourceID]string{}
	for _, source := range s.Sources {
		if owner := owners[source.Source]; owner != cmp.Or(source.Next, source.Owner) {
			changed[source.Source] = owner
		}
	}
	return changed
}

// assignOwners records an owner for each source, and returns those that no consumer in subscribed
// subscribes to. A consumer keeps its sources up to its share, the number of sources per
// consumer rounded up. Each remaining source goes to the subscribed consumer that has the
// fewest sources.
func assignOwners(sources []groupstore.GroupSource, subscribed map[string]Selection, owners map[wire.SourceID]string) (unwanted []groupstore.GroupSource) {
	if len(subscribed) == 0 {
		return sources
	}
	ids := slices.Sorted(maps.Keys(subscribed))
	share, owned := (len(sources)+len(ids)-1)/len(ids), map[string]int{}
	var rest []groupstore.GroupSource
	for _, source := range sources {
		if owner := cmp.Or(source.Next, source.Owner); subscribed[owner].Has(source.Source) && owned[owner] < share {
			owned[owner]++
			owners[source.Source] = owner
		} else {
			rest = append(rest, source)
		}
	}
	for _, source := range rest {
		best := ""
		for _, id := range ids {
			if subscribed[id].Has(source.Source) && (best == "" || owned[id] < owned[best]) {
				best = id
			}
		}
		if best == "" {
			unwanted = append(unwanted, source)
			continue
		}
		owned[best]++
		owners[source.Source] = best
	}
	return unwanted
}
