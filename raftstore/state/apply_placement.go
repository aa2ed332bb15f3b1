package state

import "github.com/framedb/framedb/client/wire"

// SetPlaced sets whether FrameDB may move a mapping. It is of data format 5.
//
// Result: wire.Mapping. Errors: ErrNotFound, ErrConflict (the source belongs to a stage).
type SetPlaced struct {
	Source  wire.SourceID `json:"source_id"`
	NodeTag wire.NodeTag  `json:"node_tag"`
	Placed  bool          `json:"placed"`
}

func (SetPlaced) Type() CommandType { return "mapping.placed" }

func (c SetPlaced) apply(t *tx) (any, error) {
	old, err := t.mapping(c.Source, c.NodeTag)
	if err != nil {
		return nil, err
	}
	if old.Placed == c.Placed {
		return old, nil
	}

	row := *old
	row.Placed = c.Placed
	t.putMapping(old, &row)
	return &row, nil
}

// reportDeath tells the groups of a source and of its stages that frames are missing, after the
// source has left a dead node. The handovers stay, because the node may return with its frames.
func (t *tx) reportDeath(former *wire.Mapping) {
	t.settleStages()

	for _, m := range append(t.StagesOf(former.Source), former) {
		for _, g := range t.Groups() {
			h, left := findOne[Handover](t.View, tableHandovers, byCluster, string(former.Cluster), string(g.Name), string(m.Source))
			if !left {
				continue
			}

			reported := *h
			reported.Restarted = true
			t.insert(tableHandovers, &reported)
			t.leaveReport(Handover{Group: h.Group, Source: h.Source, NodeTag: h.NodeTag, Restarted: true})
		}
	}
}

// HasPlaced reports whether a placed mapping leads to a cluster.
func (v *View) HasPlaced(c wire.ClusterName) (found bool) {
	v.CountMappingsTo(c) // watches the load, which every mapping change writes
	v.mappings().placed.AscendGreaterOrEqual(&wire.Mapping{Cluster: c}, func(first *wire.Mapping) bool {
		found = first.Cluster == c
		return false
	})
	return found
}
