// Package health has the findings and gauges of cameras that only one agent can report.
package health

import (
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// Node derives findings from an agent's cameras, and is the prometheus.Collector of their gauges. It sends no requests.
type Node struct {
	Name    wire.NodeName
	View    func() *state.View
	Members func() []wire.Member
	Inputs  func() []wire.IngestInput
	Pixels  *RawPixels
}

// Findings reports what hinders the node's cameras.
func (n *Node) Findings() []wire.Finding {
	inputs := n.Inputs()
	return slices.Concat(cameraFindings(inputs), n.Pixels.rawPixelFindings(n.View(), inputs, time.Now()),
		strandedCameraFindings(n.strandedCameras()))
}

// Describe sends nothing, like the collector of the agent's other gauges.
func (*Node) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (n *Node) Collect(ch chan<- prometheus.Metric) {
	var cameras, down int
	for _, in := range n.Inputs() {
		if in.Camera == nil {
			continue
		}

		cameras++
		if in.Camera.State == wire.CameraDown {
			down++
		}
	}
	for _, stranded := range n.strandedCameras() {
		down += len(stranded)
	}

	set := func(name, help string, value int) {
		ch <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, nil), prometheus.GaugeValue, float64(value))
	}
	set("framedb_ingest_cameras", "Cameras that this agent runs.", cameras)
	set("framedb_ingest_cameras_down", "Cameras of this agent that deliver no pictures. The first live agent adds those of dead nodes.", down)
}
