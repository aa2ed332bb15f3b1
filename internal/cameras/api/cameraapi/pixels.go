package cameraapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/internal/memory/metadata"
	"github.com/framedb/framedb/raftstore/state"
)

// sharedFrames is how many frames of each raw camera must fit into a node's shared memory. They
// are being written, in the history, waiting for groups, or held by programs.
const sharedFrames = 8

// What add says of its choice.
const (
	rawNote      = "its frames are raw pixels (bgr24) in shared memory, because they fit and cost the least processor time"
	jpegNote     = "its frames are JPEGs, because %s"
	unknownSize  = "the size of its pictures is not known yet"
	otherRequest = "another request has asked for them"
)

// choosePixels switches a new camera to raw pixels in shared memory, if its first picture shows
// that this is safe. It starts with JPEG, which is safe whenever the request ends.
func (r *cameraChange) choosePixels(row *wire.Ingestion) (wire.Camera, error) {
	first := r.awaitPicture(row)
	raw, reason, err := r.switchToRaw(&first)
	if err != nil {
		return first, err
	}
	if reason != "" {
		r.note(jpegNote, reason)
		return r.withRate(first), nil
	}

	r.note(rawNote)
	return r.awaitSecondPicture(&raw, &first), nil
}

// awaitSecondPicture waits for a camera that has streamed with other pixels.
func (r *cameraChange) awaitSecondPicture(row *wire.Ingestion, first *wire.Camera) wire.Camera {
	camera := r.withRate(r.awaitPicture(row))
	if camera.Status.State == wire.CameraConnecting { // the wait is over, but the camera has shown that it works
		camera.Status = first.Status
	}
	return camera
}

// switchToRaw returns the new settings, or the reason against raw pixels.
func (r *cameraChange) switchToRaw(camera *wire.Camera) (row wire.Ingestion, reason string, err error) {
	switch {
	case camera.Status.State != wire.CameraStreaming:
		return row, unknownSize, nil
	case camera.Status.SendsJPEG && strings.HasPrefix(camera.Camera.URL, "http"):
		return row, "the camera sends JPEGs", nil
	}

	r.choosing.Lock()
	defer r.choosing.Unlock()

	if reason = cmp.Or(r.whyNotLocal(camera), r.whyNoRoom(camera)); reason != "" {
		return row, reason, nil
	}
	if err := r.makeLocal(); err != nil {
		return row, "", err
	}

	row, err = r.edit(r.c, r.source, "to raw pixels", func(_ *state.View, spec *wire.IngestionSpec) error {
		if spec.Camera == nil {
			return noCamera(r.source)
		}
		spec.Pixels = cmp.Or(spec.Pixels, wire.PixelsBGR24)
		return nil
	})
	if err == nil && row.Pixels != wire.PixelsBGR24 {
		reason = otherRequest
	}
	return row, reason, err
}

// awaitNamedPixels waits for a camera whose pixels are the caller's choice, and warns if raw ones
// are expensive there.
func (r *cameraChange) awaitNamedPixels(row *wire.Ingestion, in *wire.CameraSettings) wire.Camera {
	if in.Pixels == wire.PixelsBGR24 && r.whyNotLocal(new(r.observe(row))) == "" {
		if err := r.makeLocal(); err != nil {
			r.note("warning: the source is not local: %v", err)
		}
	}

	camera := r.withRate(r.awaitPicture(row))
	if camera.Pixels != wire.PixelsBGR24 {
		return camera
	}

	if camera.Local {
		if reason := r.whyNoRoom(&camera); reason != "" {
			r.note("warning: %s. Choose smaller sizes, or run: framedb camera update %s --pixels jpeg", reason, r.source)
		}
	} else if in.Pixels != "" && localObstacle(r.cfg.Store.View(), &camera) == "" {
		r.note("its raw pixels pass through Redis. Shared memory is cheaper: framedb source metadata %s --local", r.source)
	}
	return camera
}

// makeLocal makes this request's mapping local, if there is one.
func (r *cameraChange) makeLocal() error {
	if r.mapped == nil || metadata.IsLocal(r.mapped.Metadata) {
		return nil
	}
	return r.setMetadata(localMetadata)
}

// setMetadata changes this request's mapping.
func (r *cameraChange) setMetadata(text string) error {
	cmd := state.UpdateMetadata{Source: r.source, NodeTag: r.mapped.NodeTag, Metadata: json.RawMessage(text)}
	mapping, _, err := control.Propose[wire.Mapping](r.cfg.Control, r.c, cmd)
	if err == nil {
		r.mapped = &mapping
	}
	return err
}

// whyNotLocal says why this request cannot leave the source local, or returns "". It changes no
// mapping that somebody else has made or edited, whose readers may need the pixels in Redis.
func (r *cameraChange) whyNotLocal(camera *wire.Camera) string {
	v := r.cfg.Control.CurrentView(r.c)
	mappings := v.MappingsOf(r.source)
	switch {
	case len(mappings) != 1:
		return "the source is not mapped on exactly one node tag"
	case r.mapped == nil && !camera.Local:
		return "the source was mapped before, and is not local"
	case r.mapped != nil && mappings[0].ModifyIndex != r.mapped.ModifyIndex:
		return "its mapping has changed meanwhile"
	}
	return localObstacle(v, camera)
}

// localObstacle says why a camera's pixels cannot stay in shared memory, or returns "".
func localObstacle(v *state.View, camera *wire.Camera) string {
	if camera.Target != "" || camera.Ack == wire.AckDurable || camera.Ack.Replicas() > 0 {
		return "the source's ingestion settings ask for a disk or for replicas"
	}

	cluster, found := v.Cluster(camera.Cluster)
	if !found || metadata.CheckLocal(camera.Source, cluster.Name, &cluster.ClusterSpec) != nil {
		return fmt.Sprintf("cluster %s has backup or across_nodes, which a local source cannot use", camera.Cluster)
	}
	if node, found := v.Node(camera.Status.Node); found && !node.Carries(cluster.NodeTag) {
		return fmt.Sprintf("node %s lacks the tag of cluster %s", node.Name, cluster.Name)
	}
	return ""
}

// whyNoRoom says why a camera's raw pixels do not fit beside those of its node's other cameras,
// or returns "".
func (r *cameraChange) whyNoRoom(camera *wire.Camera) string {
	v, node := r.cfg.Store.View(), camera.Status.Node
	report := r.askAgent(r.c, node, "")

	own := camera.Status.RawBytes
	all := own
	for _, row := range v.Ingestions() {
		if row.Source == r.source || row.Pixels != wire.PixelsBGR24 || v.CameraNode(row) != node {
			continue
		}
		// A camera without a picture yet is taken to be as large as this one.
		all += cmp.Or(describeCamera(v, row, report).Status.RawBytes, own)
	}

	switch {
	case report.err != nil:
		return fmt.Sprintf("node %s does not say how much memory it has", node)
	case own > wire.MaxFrame:
		return fmt.Sprintf("a raw frame has more than %d MiB", wire.MaxFrame>>20)
	case all*sharedFrames > report.localLimit:
		return fmt.Sprintf("%d frames of each raw camera on node %s need %d MiB, and its shared_memory_bytes leave them %d MiB",
			sharedFrames, node, mebibytes(all*sharedFrames), report.localLimit>>20)
	case all > report.memoryLimit:
		return fmt.Sprintf("one frame of each raw camera on node %s needs %d MiB, and its ingest_memory_bytes are %d MiB", node, mebibytes(all), report.memoryLimit>>20)
	}
	return ""
}

// mebibytes rounds up.
func mebibytes(n int64) int64 { return (n + 1<<20 - 1) >> 20 }
