package intake

import (
	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/metadata"
	"github.com/framedb/framedb/raftstore/state"
)

// Route implements ingest.Router. A source is known if it has a mapping or its ingestion
// names a persistent instance.
//
// Errors: ErrNotFound with Field "source".
func (i *Intake) Route(source wire.SourceID) (ingest.Route, error) {
	v := i.cfg.View()
	var r ingest.Route
	if row, found := v.Ingestion(source); found {
		r.Settings = ingest.Settings(row.IngestionSpec)
	}
	if id := r.Settings.Target; id != "" {
		r.Targets = []ingest.Target{{Name: ingest.OfFrameDB(id), Storage: true, Destination: i.destinations.persistent(v, id)}}
		return r, nil
	}
	var err error
	if r.Targets, err = i.destinations.targetsOf(v, source); err != nil {
		return ingest.Route{}, err
	}
	if len(r.Targets) == 0 {
		return ingest.Route{}, wire.InField("source", wire.Errorf(wire.CodeNotFound,
			"source %q has no mapping: map it to a node tag, or name a persistent instance in its ingestion", source))
	}
	return r, nil
}

// targetsOf returns the targets of a source's mappings. It resolves them and decodes
// their metadata once for each state of the store.
func (ds *destinations) targetsOf(v *state.View, source wire.SourceID) ([]ingest.Target, error) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if ds.index != v.Index() || ds.targets == nil {
		ds.index, ds.targets = v.Index(), map[wire.SourceID][]ingest.Target{}
	}
	targets := ds.targets[source]
	if targets != nil {
		return targets, nil
	}
	for _, m := range v.MappingsOf(source) {
		t, err := ds.targetLocked(v, m)
		if err != nil {
			return nil, err
		}
		targets = append(targets, t)
	}
	if targets != nil {
		ds.targets[source] = targets
	}
	return targets, nil
}

func (ds *destinations) targetLocked(v *state.View, m *wire.Mapping) (ingest.Target, error) {
	to, err := ds.clusterLocked(v, m.Cluster)
	t := ingest.Target{Name: ingest.OfTag(m.NodeTag), NodeTag: m.NodeTag, Destination: to}
	// Unusable values have their defaults here, and the agent reports them as a finding.
	fields := metadata.Parse(m.Metadata)
	if fields.SizesErr == nil {
		t.Sizes = fields.Sizes
	}
	if fields.HasRefCount {
		t.RefCount = &fields.RefCount
	}
	t.Groups, t.Local, t.BackPressure = fields.Groups, fields.Local, fields.BackPressure
	if row, found := v.Ingestion(m.Source); found {
		t.MayHaveMoved = m.ModifyIndex > row.ModifyIndex
	}
	if c, found := v.Cluster(m.Cluster); found {
		t.Replicas = int(c.Replicas) - 1
		t.MaxMemory = c.MaxMemory
	}
	return t, err
}
