package control

import (
	"encoding/json"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/metadata"
	"github.com/framedb/framedb/raftstore/state"
)

// checkLocal refuses a command that would combine a local source with a
// promise that its pixels cannot keep. It leaves missing rows for the store to report.
func (s *Service) checkLocal(cmd state.Command) error {
	v := s.cfg.Store.View()
	switch cmd := cmd.(type) {
	case state.CreateMapping:
		return s.checkLocalMapping(v, cmd.Source, cmd.NodeTag, cmd.Cluster, cmd.Metadata)
	case state.UpdateMetadata:
		if m, found := v.Mapping(cmd.Source, cmd.NodeTag); found && !metadata.IsLocal(m.Metadata) {
			return s.checkLocalMapping(v, cmd.Source, cmd.NodeTag, m.Cluster, cmd.Metadata)
		}
	case state.ReassignSource:
		m, mapped := v.Mapping(cmd.Source, cmd.NodeTag)
		if to, found := v.Cluster(cmd.Cluster); found && mapped {
			return checkLocalOn(to.Name, &to.ClusterSpec, m)
		}
	case state.UpdateCluster:
		if c, found := v.Cluster(cmd.Name); found && (cmd.Backup != nil && *cmd.Backup || cmd.AcrossNodes != nil && *cmd.AcrossNodes) {
			return checkLocalOn(c.Name, &wire.ClusterSpec{Backup: true, AcrossNodes: cmd.AcrossNodes != nil && *cmd.AcrossNodes}, v.MappingsTo(c.Name)...)
		}
	case state.PutIngestion:
		if cmd.Spec.Ack.Replicas() == 0 || cmd.Spec.Target != "" {
			return nil
		}
		for _, m := range v.MappingsOf(cmd.Source) {
			if metadata.IsLocal(m.Metadata) {
				return wire.InField("ack", metadata.NotReplicated(cmd.Source))
			}
		}
	}
	return nil
}

func (s *Service) checkLocalMapping(v *state.View, source wire.SourceID, tag wire.NodeTag, name wire.ClusterName, text json.RawMessage) error {
	if !metadata.IsLocal(text) {
		return nil
	}
	var conflict error
	c, found := v.Cluster(name)
	if name == "" {
		c, found = v.LeastLoaded(tag)
	}
	if found {
		conflict = metadata.CheckLocal(source, c.Name, &c.ClusterSpec)
	}
	if row, found := v.Ingestion(source); found && row.Ack.Replicas() > 0 && row.Target == "" {
		conflict = wire.Errorf(wire.CodeConflict, "the ingestion of %s waits for replicas, which never get a local source's pixels: first run framedb ingestion update %[1]s --ack master", source)
	}
	if conflict != nil {
		return wire.InField("metadata."+metadata.LocalField, conflict)
	}
	return nil
}

func checkLocalOn(cluster wire.ClusterName, spec *wire.ClusterSpec, mappings ...*wire.Mapping) error {
	for _, m := range mappings {
		if metadata.IsLocal(m.Metadata) {
			return metadata.CheckLocal(m.Source, cluster, spec)
		}
	}
	return nil
}
