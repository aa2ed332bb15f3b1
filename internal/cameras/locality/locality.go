// Package locality says which node has the pixels of a source, and which sources a group reads on another.
package locality

import (
	"cmp"
	"encoding/json"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/memory/metadata"
	"github.com/framedb/framedb/raftstore/state"
)

// MasterNode returns the node of a cluster's last known master, or else that of its owner.
func MasterNode(v *state.View, name wire.ClusterName) wire.NodeName {
	cluster, exists := v.Cluster(name)
	if !exists {
		return ""
	}
	if master, known := v.Instance(cluster.Status.Master); known {
		return cmp.Or(master.Node, cluster.Status.Owner)
	}

	return cluster.Status.Owner
}

// Homes returns the node that has the pixels, for each source of a group that is mapped to the cluster.
func Homes(v *state.View, cluster *wire.Cluster, group groupstore.GroupState) map[wire.SourceID]wire.NodeName {
	master := MasterNode(v, cluster.Name)
	homes := make(map[wire.SourceID]wire.NodeName, len(group.Sources))
	for _, s := range group.Sources {
		if m, mapped := v.Mapping(s.Source, cluster.NodeTag); mapped && m.Cluster == cluster.Name {
			homes[s.Source] = cmp.Or(localCameraNode(v, m), master)
		}
	}

	return homes
}

// localCameraNode returns the node of the source's camera if the pixels stay there, out of Redis.
func localCameraNode(v *state.View, m *wire.Mapping) wire.NodeName {
	row, ingested := v.Ingestion(m.Origin())
	if !ingested {
		return ""
	}
	if origin, mapped := v.Mapping(m.Origin(), m.NodeTag); !mapped || !metadata.Parse(origin.Metadata).Local {
		return ""
	}

	return v.CameraNode(row)
}

// Remote returns the sources of a cluster whose consumer is on another node than their pixels.
func Remote(v *state.View, cluster *wire.Cluster, group groupstore.GroupState) map[wire.SourceID]bool {
	nodes := map[string]wire.NodeName{}
	for id, info := range group.Consumers {
		var consumer wire.GroupConsumer
		json.Unmarshal(info, &consumer) // without a description, the node is unknown
		nodes[id] = consumer.Node
	}

	homes := Homes(v, cluster, group)
	remote := map[wire.SourceID]bool{}
	for _, s := range group.Sources {
		if home, node := homes[s.Source], nodes[s.Owner]; home != "" && node != "" && home != node {
			remote[s.Source] = true
		}
	}

	return remote
}
