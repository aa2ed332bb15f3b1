package cameraapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// firstCluster is created for the first camera of a deployment without clusters.
	firstCluster = "cameras"

	// The metadata of a camera's mapping. The groups together hold the one reference.
	groupsMetadata = `{"groups":true,"ref_count":1}`
	localMetadata  = `{"groups":true,"local_source":true,"ref_count":1}`
)

// mapSource gives the source of a new camera a placed mapping, unless it has a mapping.
func (r *cameraChange) mapSource(v *state.View, in *wire.AddCamera, spec *wire.IngestionSpec) error {
	if mappings := v.MappingsOf(r.source); len(mappings) > 0 {
		return r.checkMapped(mappings[0], in)
	}

	if len(v.Clusters()) == 0 && in.Cluster == "" {
		if err := r.createFirstCluster(v, in.NodeTag, spec.Camera.Node); err != nil {
			return err
		}
		v = r.cfg.Control.CurrentView(r.c)
	}

	cmd := state.CreateMapping{Source: r.source, NodeTag: in.NodeTag, Cluster: in.Cluster, Metadata: json.RawMessage(groupsMetadata), Placed: true}
	if err := r.place(v, &cmd, spec.Camera.Node); err != nil {
		return err
	}

	mapping, _, err := control.Propose[wire.Mapping](r.cfg.Control, r.c, cmd)
	if errors.Is(err, wire.ErrAlreadyExists) {
		return nil // a concurrent request has made it
	}
	if err == nil {
		r.mapped = &mapping
	}
	return err
}

// checkMapped checks that the new camera can use the mapping that its source has already.
func (r *cameraChange) checkMapped(m *wire.Mapping, in *wire.AddCamera) error {
	elsewhere := wire.Errorf(wire.CodeConflict, "%s is mapped to cluster %s on %s already: leave it out", m.Source, m.Cluster, m.NodeTag)
	switch {
	case m.Stage != nil:
		return wire.InField("source", wire.Errorf(wire.CodeConflict, "%s gets the frames of the stage %s: choose another name", m.Source, m.Stage.Group))
	case in.NodeTag != "" && in.NodeTag != m.NodeTag:
		return wire.InField("node_tag", elsewhere)
	case in.Cluster != "" && in.Cluster != m.Cluster:
		return wire.InField("cluster", elsewhere)
	case !wire.HasGroups(m.Metadata):
		r.note("warning: consumers get no frames of %s until its mapping has groups: framedb source metadata %[1]s --node-tag %s --groups", m.Source, m.NodeTag)
	}
	return nil
}

// undoMapping removes this request's mapping after its camera was refused. The mapping stays if
// the source has, or may yet get, a camera.
func (r *cameraChange) undoMapping(refusal error) {
	if r.mapped == nil || errors.Is(refusal, wire.ErrOutcomeUnknown) || errors.Is(refusal, wire.ErrAlreadyExists) {
		return
	}
	if err := r.unmap(r.c, r.mapped); err != nil {
		r.cfg.Logger.Warn("the mapping of a refused camera remains", "source", r.source, "err", err)
	}
}

func (r *cameraChange) createFirstCluster(v *state.View, tag wire.NodeTag, pinned wire.NodeName) error {
	name := cmp.Or(pinned, r.cfg.Node)
	if node, found := v.Node(name); found && tag == "" {
		tag = cmp.Or(cmp.Or(node.Tags...), node.Label)
	}
	if tag == "" {
		return wire.InField("node_tag", wire.Errorf(wire.CodeMissingField, "node %s has no tag: name one for the first cluster", name))
	}

	spec := wire.ClusterSpec{NodeTag: tag, Replicas: 1, Quorum: 1, RecreateEmpty: true}
	_, err := r.cfg.Control.CreateClusters(r.c, []wire.ClusterName{firstCluster}, control.NewCluster{Spec: spec})
	if errors.Is(err, wire.ErrTimeout) {
		err = nil // the camera's frames wait for it
	}
	if errors.Is(err, wire.ErrAlreadyExists) {
		return nil // a concurrent request has made it
	}
	if err == nil {
		r.note("created the cluster %s with one Redis server on a node with the tag %s, because there was none", firstCluster, tag)
	}
	return err
}

// place fills in the node tag and the cluster of a mapping. pinned is the camera's node, or "".
func (r *cameraChange) place(v *state.View, m *state.CreateMapping, pinned wire.NodeName) (err error) {
	if m.Cluster != "" {
		cluster, err := control.ClusterIn(v, m.Cluster)
		if err == nil {
			err = cluster.CheckGroups()
		}
		if err != nil {
			return wire.InField("cluster", err)
		}
		m.NodeTag = cmp.Or(m.NodeTag, cluster.NodeTag)
		return nil
	}

	m.NodeTag = cmp.Or(m.NodeTag, defaultTag(v, cmp.Or(pinned, r.cfg.Node)))
	if m.NodeTag == "" {
		return wire.InField("node_tag", wire.Errorf(wire.CodeMissingField, "name the tag of the camera's cluster: see framedb cluster list"))
	}

	// The planner knows nothing of a pinned camera, and takes no cluster that is still starting.
	clusters := v.ClustersOnTag(m.NodeTag)
	for _, c := range clusters {
		isBeside := pinned != "" && c.Status.Owner == pinned && c.Status.Phase == wire.PhaseReady
		isStarting := len(clusters) == 1 && c.Status.Phase == wire.PhaseCreating
		if (isBeside || isStarting) && c.CheckGroups() == nil {
			m.Cluster = c.Name
			return nil
		}
	}

	m.Cluster, err = r.cfg.Planner.Choose(v, *m, pinned == "")
	return err
}

// defaultTag returns the node's tag with the most clusters, in which a camera has the most room
// to move. Otherwise it returns the only tag with clusters, or "".
func defaultTag(v *state.View, name wire.NodeName) (best wire.NodeTag) {
	if node, found := v.Node(name); found {
		most := 0
		for _, tag := range append(slices.Clone(node.Tags), node.Label) {
			if n := len(v.ClustersOnTag(tag)); n > most {
				best, most = tag, n
			}
		}
	}

	all := v.Clusters()
	if best == "" && len(all) > 0 && len(v.ClustersOnTag(all[0].NodeTag)) == len(all) {
		return all[0].NodeTag
	}
	return best
}
