package health

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/memory/metadata"
	"github.com/framedb/framedb/raftstore/state"
)

// mappingCheck finds mappings with unusable metadata. A cluster may have a million
// mappings, so it parses only those that have changed. The zero value is ready for
// concurrent use.
type mappingCheck struct {
	mu       sync.Mutex
	clusters map[wire.ClusterName]checkedMappings // guarded by mu
}

type checkedMappings struct {
	index    uint64 // of the table of mappings
	unusable map[wire.SourceID]error
}

// findings returns at most one finding for each cluster that the node owns.
func (c *mappingCheck) findings(view *state.View, node wire.NodeName) (list []wire.Finding) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.clusters
	c.clusters = map[wire.ClusterName]checkedMappings{}
	for _, cluster := range view.ClustersOwnedBy(node) {
		checked := before[cluster.Name].update(view, cluster.Name)
		c.clusters[cluster.Name] = checked
		if len(checked.unusable) > 0 {
			list = append(list, checked.finding(cluster))
		}
	}
	return list
}

func (c checkedMappings) update(view *state.View, cluster wire.ClusterName) checkedMappings {
	now := checkedMappings{index: view.TableIndex(wire.TableMappings), unusable: map[wire.SourceID]error{}}
	if now.index <= c.index {
		return c
	}
	var text []byte // most sources have the same metadata as the one before
	var textErr error
	for _, m := range view.MappingsTo(cluster) {
		err := c.unusable[m.Source]
		if m.ModifyIndex > c.index {
			if !slices.Equal(text, m.Metadata) {
				fields := metadata.Parse(m.Metadata)
				text, textErr = m.Metadata, fields.Err()
			}
			err = textErr
		}
		if err != nil {
			now.unusable[m.Source] = err
		}
	}
	return now
}

func (c checkedMappings) finding(cluster *wire.Cluster) wire.Finding {
	source := slices.Min(slices.Collect(maps.Keys(c.unusable)))
	f := wire.Finding{Grade: wire.GradeWarning, Check: findings.Sources, Notice: true, Cluster: cluster.Name, Source: source, Sources: len(c.unusable),
		What:    fmt.Sprintf("the mapping of source %s to cluster %s has an unusable value: %v", source, cluster.Name, c.unusable[source]),
		Remedy:  "Correct the metadata. Until then, ingestion uses that field's default, and programs that write directly may refuse the frames.",
		Command: fmt.Sprintf("framedb source metadata %s --node-tag %s", source, cluster.NodeTag)}
	if more := len(c.unusable) - 1; more > 0 {
		f.What += fmt.Sprintf(" (and %s)", findings.Count(more, "other mapping"))
	}
	return f
}
