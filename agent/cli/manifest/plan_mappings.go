package manifest

import (
	"cmp"
	"context"
	"slices"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

func (m mapping) key() string { return string(m.Source) + "/" + string(m.NodeTag) }

func (p *planner) planMappings() {
	live := indexBy(p.live.mappings, mapping.key)
	onTag, stages := p.clusterOfEachTag(), p.plannedStages()

	for i, m := range p.file.Mappings {
		e := entry{entryID{KindMapping, string(m.Source)}, "mappings", i}
		to, err := p.clusterFor(m, onTag)
		if !p.check(e, inField("source_id", m.Source.Validate()), err) {
			continue
		}

		m.NodeTag, m.Metadata = to.NodeTag, nilIfEmpty(m.Metadata)
		e.name = m.key()
		if !p.check(e, p.declare(e), checkObject(m.Metadata, wire.MaxMetadata)) {
			continue
		}

		if old, exists := live[e.name]; exists {
			p.updateMapping(e, old, m, to)
			continue
		}
		p.check(e, stages.checkFree(m.Source))
		p.checkMetadata(e, m, to)
		p.create(e, nil, func(ctx context.Context, c *client.Client) error {
			return errorOf(c.CreateMapping(ctx, m.Source, wire.CreateMapping{NodeTag: m.NodeTag, Cluster: m.Cluster, Metadata: m.Metadata, Placed: m.Cluster == ""}))
		})
		if m.Cluster == "" {
			p.Changes[len(p.Changes)-1].places = m.Source
		}
	}
}

// clusterOfEachTag returns a cluster of each tag that will have one. It prefers those that
// allow consumer groups.
func (p *planner) clusterOfEachTag() map[wire.NodeTag]*wire.Cluster {
	onTag := map[wire.NodeTag]*wire.Cluster{}
	for _, c := range p.clusters {
		if onTag[c.NodeTag] == nil || c.CheckGroups() == nil {
			onTag[c.NodeTag] = c
		}
	}
	return onTag
}

// clusterFor returns the cluster that a mapping names, or one that could take a placed mapping.
func (p *planner) clusterFor(m mapping, onTag map[wire.NodeTag]*wire.Cluster) (*wire.Cluster, error) {
	if m.Cluster == "" {
		if m.NodeTag == "" {
			return nil, invalid("cluster", "give a cluster, or a node_tag on which FrameDB places the source")
		}
		if onTag[m.NodeTag] == nil {
			return nil, invalid("node_tag", "no cluster would be on %.80q: add one to clusters", m.NodeTag)
		}
		return onTag[m.NodeTag], nil
	}

	if err := cmp.Or(inField("cluster", m.Cluster.Validate()), p.checkCluster("cluster", m.Cluster)); err != nil {
		return nil, err
	}
	to := p.clusters[m.Cluster]
	if m.NodeTag != "" && m.NodeTag != to.NodeTag {
		return nil, invalid("node_tag", "cluster %q is on %q, not on %.80q: omit this field", m.Cluster, to.NodeTag, m.NodeTag)
	}
	return to, nil
}

// updateMapping leaves a placed mapping on the cluster where it is.
func (p *planner) updateMapping(e entry, old, m mapping, to *wire.Cluster) {
	values := changedValues(old.inFile(), m)
	placed := m.Cluster == ""
	if placed {
		m.Cluster = old.Cluster
		to = cmp.Or(p.clusters[old.Cluster], to)
	}
	if len(values) > 0 {
		p.checkMetadata(e, m, to)
	}

	var updates []wire.UpdateMapping
	if placed != old.placed {
		updates = append(updates, wire.UpdateMapping{Placed: &placed})
	}
	if !placed && slices.Contains(fieldsOf(values), "cluster") {
		updates = append(updates, wire.UpdateMapping{Cluster: m.Cluster})
	}
	if slices.Contains(fieldsOf(values), "metadata") {
		updates = append(updates, wire.UpdateMapping{Metadata: orEmpty(m.Metadata)})
	}

	p.update(e, values, mappingRisks(old, m), func(ctx context.Context, c *client.Client) error {
		for _, update := range updates {
			if _, err := c.UpdateMapping(ctx, m.Source, m.NodeTag, update); err != nil {
				return err
			}
		}
		return nil
	})
}

// placeWithIngestions moves each new placed mapping directly before its source's ingestion. The
// agent then counts one source's camera when it places the next source.
func (p *planner) placeWithIngestions() {
	hasIngestion := map[wire.SourceID]bool{}
	for _, c := range p.Changes {
		if c.Kind == KindIngestion {
			hasIngestion[wire.SourceID(c.Name)] = true
		}
	}

	var ordered []Change
	postponed := map[wire.SourceID][]Change{}
	for _, c := range p.Changes {
		if hasIngestion[c.places] {
			postponed[c.places] = append(postponed[c.places], c)
			continue
		}
		if c.Kind == KindIngestion {
			ordered = append(ordered, postponed[wire.SourceID(c.Name)]...)
		}
		ordered = append(ordered, c)
	}
	p.Changes = ordered
}
