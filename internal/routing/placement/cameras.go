package placement

import (
	"slices"
	"sync"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// LeadsCamera reports whether a source has a camera that runs where its mapping on a tag leads,
// or would lead. See state.View.CameraNode.
func LeadsCamera(v *state.View, source wire.SourceID, tag wire.NodeTag) bool {
	row, found := v.Ingestion(source)
	if !found || !followsMapping(&row.IngestionSpec) {
		return false
	}

	mappings := v.MappingsOf(source)
	return len(mappings) == 0 || tag <= mappings[0].NodeTag
}

func followsMapping(spec *wire.IngestionSpec) bool {
	return spec.Camera != nil && spec.Camera.Node == "" && spec.Target == ""
}

// isPinned reports whether a source's camera is pinned to a node. Its mapping then stays beside it.
func isPinned(v *state.View, source wire.SourceID, node wire.NodeName) bool {
	row, found := v.Ingestion(source)
	return found && row.Camera != nil && row.Camera.Node != "" && row.Camera.Node == node
}

// CheckRoom refuses settings that add a camera to a placed source on a full node.
//
// Errors: ErrConflict, with Field "camera".
func CheckRoom(v *state.View, source wire.SourceID, spec *wire.IngestionSpec) error {
	mappings := v.MappingsOf(source)
	if !followsMapping(spec) || len(mappings) == 0 || !mappings[0].Placed {
		return nil
	}

	n, registered := v.Node(v.CameraNode(&wire.Ingestion{Source: source, IngestionSpec: *spec}))
	if !registered || n.MaxCameras == 0 {
		return nil
	}
	if old, found := v.Ingestion(source); found && v.CameraNode(old) == n.Name {
		return nil // it runs there already
	}
	if countCameras(v)[n.Name] < n.MaxCameras {
		return nil
	}

	return wire.InField("camera", wire.Errorf(wire.CodeConflict,
		"%s is placed on node %s, which has reached its max_cameras of %d: raise that, or move it to a node with room (add one if all are full) with framedb source reassign %[1]s CLUSTER",
		source, n.Name, n.MaxCameras))
}

// countCameras returns how many cameras each node decodes. It omits those that wait for their
// first mapping.
func countCameras(v *state.View) map[wire.NodeName]int {
	counts := map[wire.NodeName]int{}
	for _, row := range v.Ingestions() {
		if row.Camera == nil || (followsMapping(&row.IngestionSpec) && len(v.MappingsOf(row.Source)) == 0) {
			continue
		}
		counts[v.CameraNode(row)]++
	}
	return counts
}

// cameraCache keeps the result of countCameras, so that mapping many other sources does not
// count the cameras each time. The zero value is ready for concurrent use.
type cameraCache struct {
	mu     sync.Mutex
	index  uint64                // guarded by mu: of the view for which counts is valid
	counts map[wire.NodeName]int // guarded by mu; replaced, never modified
}

// get returns the counts of v or of a later view.
func (c *cameraCache) get(v *state.View) map[wire.NodeName]int {
	c.mu.Lock()
	defer c.mu.Unlock()

	if v.Index() <= c.index {
		return c.counts
	}
	if camerasChanged(v, c.index) {
		c.counts = countCameras(v)
	}
	c.index = v.Index()
	return c.counts
}

// camerasChanged reports whether a camera may have come, gone or moved after an index.
func camerasChanged(v *state.View, after uint64) bool {
	if max(v.TableIndex(wire.TableIngestions), v.TableIndex(wire.TableClusters), v.TableIndex(wire.TablePersistent)) > after {
		return true
	}

	sources, known := v.SourcesChanged(after)
	return !known || slices.ContainsFunc(sources, func(source wire.SourceID) bool {
		_, found := v.Ingestion(source)
		return found
	})
}
