package state

import "github.com/framedb/framedb/client/wire"

// CameraNode returns the node that runs the camera of an ingestion, or "" if there is none. The
// first node runs a camera whose frames have no destination, so that somebody reports it.
func (v *View) CameraNode(row *wire.Ingestion) wire.NodeName {
	switch {
	case row.Camera == nil:
		return ""
	case row.Camera.Node != "":
		return row.Camera.Node
	}
	if p, found := v.Persistent(row.Target); found {
		return p.Status.Owner
	}
	if mappings := v.MappingsOf(row.Source); len(mappings) > 0 {
		if c, found := v.Cluster(mappings[0].Cluster); found {
			return c.Status.Owner
		}
	}
	if nodes := v.Nodes(); len(nodes) > 0 {
		return nodes[0].Name
	}
	return ""
}
