package placement

import (
	"context"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/metadata"
	"github.com/framedb/framedb/raftstore/state"
)

// placedCamera is a camera that the Mover watches, as one round sees it.
type placedCamera struct {
	*watch
	mapping *wire.Mapping
	node    wire.NodeName
}

// watchCameras gives each placed camera's watch its reading. It returns the cameras that had one.
func (m *Mover) watchCameras(f *fleet, p *probes, now time.Time) (cameras []placedCamera) {
	watches := map[wire.SourceID]*watch{}
	for _, row := range f.view.Ingestions() {
		mapping, placed := placedMapping(f.view, row)
		if !placed {
			continue
		}
		c, exists := f.view.Cluster(mapping.Cluster)
		if !exists {
			continue
		}

		w, r := m.watches[row.Source], p.reports[nodeOf(c)]
		if w == nil && r == nil {
			continue
		}
		if w == nil {
			w = newWatch(c.Name, r.Cameras[row.Source], now)
		}
		watches[row.Source] = w

		if w.cluster != c.Name {
			w.arrive(c.Name, now)
		} else if r == nil {
			w.lose(now.Sub(m.lastRound))
		}
		if r == nil {
			continue
		}

		w.observe(r.Cameras[row.Source], handicap(f, p, row, mapping, c), now)
		if w.home == "" {
			w.home = closedHome(f, p, mapping)
		}
		w.returned = w.returned && !f.isOpen(c)

		// A probe will tell when such a cluster is well again, so it deserves another chance. But a
		// slow disk looks well after each write.
		w.rescues = slices.DeleteFunc(w.rescues, func(name wire.ClusterName) bool {
			failed := f.verdict.Unwell[name]
			return failed != "" && failed != hungDisk
		})

		// Back-pressure holds frames back on purpose.
		isPaused := w.gloom == notStored && metadata.Parse(mapping.Metadata).BackPressure
		if !c.AcrossNodes && !isPaused {
			cameras = append(cameras, placedCamera{w, mapping, nodeOf(c)})
		}
	}
	m.watches = watches
	return cameras
}

// suspects returns the clusters that sources have lately fled from, and those that store no frames now.
func (m *Mover) suspects(cameras []placedCamera, now time.Time) map[wire.ClusterName]bool {
	suspects := map[wire.ClusterName]bool{}
	for name := range m.left {
		suspects[name] = true
	}
	for _, c := range cameras {
		if c.gloom == notStored && now.Sub(c.since) >= faultAfter {
			suspects[c.cluster] = true
		}
	}
	return suspects
}

// handicap returns how a node that has given a report fails a camera, apart from what its reading shows.
func handicap(f *fleet, p *probes, row *wire.Ingestion, m *wire.Mapping, c *wire.Cluster) gloom {
	node := nodeOf(c)
	r, isRecorded := p.reports[node], row.Record != nil
	switch {
	case f.verdict.Unwell[c.Name] == hungDisk && (isRecorded || !r.Cameras[row.Source].Streaming):
		return stalled
	case isRecorded && r.DiskFull:
		return notRecorded
	case p.blocked[port{Node: node, Part: apiPort}] && metadata.IsLocal(m.Metadata):
		return notShared
	}
	return delivering
}

// closedHome returns the cluster that a camera has left under another leader, if that takes no work.
func closedHome(f *fleet, p *probes, m *wire.Mapping) wire.ClusterName {
	for _, c := range f.view.ClustersOnTag(m.NodeTag) {
		if r := p.reports[nodeOf(c)]; r != nil && !f.isOpen(c) && slices.Contains(r.Gave, m.Source) {
			return c.Name
		}
	}
	return ""
}

// planRescues returns the moves of the cameras that should leave their node by themselves, and
// notes the trials for the next round.
func (m *Mover) planRescues(f *fleet, p *probes, cameras []placedCamera, now time.Time) (departures []departure) {
	usable := func(c *cluster) bool { return p.reports[c.node.name] != nil && p.running.answered(c.name) }
	layouts := map[wire.NodeTag]layout{}
	m.trials = map[wire.NodeName][]wire.SourceID{}

	for _, cam := range cameras {
		if !cam.wantsOut(now) {
			continue
		}
		source, tag := cam.mapping.Source, cam.mapping.NodeTag
		if layouts[tag] == nil {
			layouts[tag] = f.clusters(tag)
		}

		k := kindOf(cam.mapping.Metadata) | camera
		options := cam.options(source, k, layouts[tag], usable, now)
		if cam.needsTrial() {
			for _, c := range options {
				m.trials[c.node.name] = append(m.trials[c.node.name], source)
			}
		}

		sees := func(n wire.NodeName) bool { return p.reports[n] != nil && slices.Contains(p.reports[n].Sees, source) }
		to := cam.choose(k, options, sees, now)
		if to == nil {
			continue
		}

		layouts[tag].named(cam.cluster).count(k, -1)
		to.count(k, 1)

		d := departure{move: move{cam.mapping, k, to}, node: cam.node, cause: cam.cause(), rescued: cam.watch}
		if cam.gloom == notStored && !p.running.answered(cam.cluster) {
			d.lost, d.cause = true, p.silenceCause(cam.node, cam.cluster)
		}
		departures = append(departures, d)
	}
	return departures
}

// stopStrays stops the cameras that a user has moved away from a node that does not learn of it.
func (m *Mover) stopStrays(ctx context.Context, v *state.View, p *probes) {
	type stray struct {
		node  wire.NodeName
		order stopOrder
	}

	var strays []stray
	for node, r := range p.reports {
		if r == nil || r.Index >= v.Index() {
			continue
		}

		for source, camera := range r.Cameras {
			row, found := v.Ingestion(source)
			if !found || camera.Held || v.CameraNode(row) == node {
				continue
			}
			if mapping, placed := placedMapping(v, row); placed && mapping.ModifyIndex > r.Index {
				strays = append(strays, stray{node, stopOrder{source, r.Index}})
			}
		}
	}

	ctx, cancel := context.WithTimeout(ctx, roundInterval)
	defer cancel()
	inParallel(strays, func(s stray) error { return m.stop(ctx, s.node, s.order) }) // the next round repeats a failed one
}

// stop returns nil when a node has confirmed that a camera no longer runs there.
func (m *Mover) stop(ctx context.Context, node wire.NodeName, order stopOrder) error {
	_, err := ask[struct{}](ctx, m.Network, node, request{Stop: &order})
	return err
}

// homes returns the fields of a verdict that tell a drain about its cameras.
func (m *Mover) homes(v *state.View, now time.Time) (homes map[wire.SourceID]wire.ClusterName, returned map[wire.SourceID]bool) {
	homes, returned = map[wire.SourceID]wire.ClusterName{}, map[wire.SourceID]bool{}
	for source, w := range m.watches {
		c, exists := v.Cluster(w.home)
		if !exists {
			continue
		}
		if n, registered := v.Node(nodeOf(c)); !registered || !n.Draining {
			continue
		}

		// After that time, the camera is dark everywhere.
		if w.cluster == w.home || now.Sub(w.arrived) < pictureWithin || !w.seenAt.IsZero() {
			homes[source] = w.home
		}
		if w.returned {
			returned[source] = true
		}
	}
	return homes, returned
}
