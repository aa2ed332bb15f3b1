package placement

import (
	"fmt"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/internal/persistent/recorded"
	"github.com/framedb/framedb/raftstore/state"
)

// DataOnlyOn returns the persistent instances whose database or files lie on a node's disk.
func (p *Planner) DataOnlyOn(v *state.View, name wire.NodeName) (instances []*wire.PersistentInstance) {
	for _, in := range v.PersistentInstances() {
		isComplete := func(m wire.StorageMember) bool { return m.Node == name && m.Complete }
		hasLastCopy := in.Status.CompleteCopies == 1 && slices.ContainsFunc(in.Members, isComplete)
		if (findings.NodeOfData(in, p.driver) == name || hasLastCopy) && in.Status.Phase != wire.PhaseRemoving {
			instances = append(instances, in)
		}
	}
	return instances
}

func (r *drainReport) addInstances(instances []*wire.PersistentInstance) {
	for _, in := range instances {
		item := wire.DrainItem{Instance: in.ID, Reason: "its data is only on the node"}
		item.Command = fmt.Sprintf("framedb object cp %s/ NEW/", in.ID)

		// A move and an adoption keep the bucket's name, its jobs and its recordings.
		switch isHere := in.Bodies != nil && in.Bodies.Node == r.name; {
		case isHere && in.Status.InFolder && r.isAlive:
			item.Command = fmt.Sprintf("framedb bucket move %s --to NEW", in.ID)
			if in.Bodies.Set != "" {
				item.Reason += ", and a move takes it out of its set"
				item.Command += " --single"
			}
		case isHere && in.Status.Engine != wire.EngineTiDB:
			item.Reason += ", in a folder that you can copy to another; first stop its agent"
			item.Command = fmt.Sprintf("framedb bucket adopt %s --node NEW", in.ID)
		}
		r.Staying = append(r.Staying, item)
	}
}

// addCopies adds the node's members of instances with three copies. People drain a node for each reboot,
// so a drain moves only the active role.
func (r *drainReport) addCopies() {
	for _, in := range r.view.PersistentInstances() {
		for _, m := range in.Members {
			if m.Node != r.name {
				continue
			}

			item := wire.DrainItem{Instance: in.ID, Command: copies.MoveCommand(in.ID, in.Layout().IsBucket(), m.Node)}
			item.Reason = "one of its three copies is on the node, which needs no move for a reboot"
			if in.Status.CompleteCopies < in.Copies {
				item.Reason = fmt.Sprintf("one of its three copies is on the node, and only %d are complete", in.Status.CompleteCopies)
			}
			r.Staying = append(r.Staying, item)
		}
	}
}

// LinksOn returns the links whose directories only this node has. Other nodes take over its shared ones.
func LinksOn(v *state.View, name wire.NodeName) []wire.LinkStatus {
	return slices.DeleteFunc(linksScannedBy(v, name), func(link wire.LinkStatus) bool { return link.Shared })
}

func linksScannedBy(v *state.View, name wire.NodeName) (links []wire.LinkStatus) {
	for _, in := range v.PersistentInstances() {
		for _, link := range in.Links {
			if link.Node == name && in.Status.Phase != wire.PhaseRemoving {
				links = append(links, wire.LinkStatus{Bucket: in.ID, Link: link})
			}
		}
	}
	return links
}

func (r *drainReport) addLinks(links []wire.LinkStatus) {
	hasSuccessor := slices.ContainsFunc(r.view.Nodes(), func(n *wire.Node) bool { return r.alive[n.Name] && !n.Draining })

	for _, link := range links {
		item := wire.DrainItem{Instance: link.Bucket, Command: findings.MoveLinkCommand(&link)}
		if link.Shared && hasSuccessor {
			item.Reason = fmt.Sprintf("a node that mounts %q has yet to take over its link %q", link.Origin, link.Folder)
			r.Pending = append(r.Pending, item)
		} else {
			item.Reason = fmt.Sprintf("its link %q shows the node's directory %q", link.Folder, link.Origin)
			r.Staying = append(r.Staying, item)
		}
	}
}

// AddUnsent adds what waits on the disk of a node's agent to the status of its drain. It leaves out
// the sources that the node still works for, which would never let the drain end.
func AddUnsent(status *wire.DrainStatus, v *state.View, name wire.NodeName, segments []wire.WaitingSegments, spooled []wire.IngestLane) {
	for _, w := range segments {
		item := wire.DrainItem{Source: w.Source}
		what := findings.Count(w.Segments, "segment") + " of its recording"

		switch {
		case w.Stranded:
			item.Reason = fmt.Sprintf("the node keeps %s, because %s was removed", what, w.Instance)
			item.Command = fmt.Sprintf("framedb recording start %s --to NEW", recorded.Argument(recorded.Of(w.Source, w.Results)))
			status.Staying = append(status.Staying, item)
		case !worksFor(v, name, w.Source):
			item.Reason = fmt.Sprintf("the node has yet to store %s in %s", what, w.Instance)
			status.Pending = append(status.Pending, item)
		}
	}

	for _, lane := range spooled {
		if lane.SpoolFrames > 0 && !worksFor(v, name, lane.Source) {
			reason := fmt.Sprintf("the node has yet to send %s from its spool", findings.Count(int(lane.SpoolFrames), "frame"))
			status.Pending = append(status.Pending, wire.DrainItem{Source: lane.Source, Reason: reason})
		}
	}
}

// worksFor reports whether a node runs the camera of a source, or owns one of its clusters.
func worksFor(v *state.View, name wire.NodeName, source wire.SourceID) bool {
	if row, found := v.Ingestion(source); found && v.CameraNode(row) == name {
		return true
	}

	return slices.ContainsFunc(v.MappingsOf(source), func(m *wire.Mapping) bool {
		c, found := v.Cluster(m.Cluster)
		return found && c.Status.Owner == name
	})
}
