// Package assign shares the sources of a group among its consumers. [Plan] decides for all
// clusters together, and [Balance] assigns on one.
package assign

import (
	"context"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/plan"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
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

// Balance shares the sources of one cluster evenly. That is all that a group with one consumer needs.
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

// assign is Plan for one cluster, without regard to nodes.
func assign(s groupstore.GroupState) map[wire.SourceID]string {
	return Plan(Group{Clusters: []Cluster{{State: s}}})[""]
}
