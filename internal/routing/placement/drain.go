package placement

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/raftstore/state"
)

// drainReport collects the status of one node's drain.
type drainReport struct {
	*fleet
	wire.DrainStatus
	name    wire.NodeName
	running runs
	// isAlive is that of the node, which counts as dead in fleet.
	isAlive bool
}

// subscription names a group's queue of one source.
type subscription struct {
	group  wire.GroupName
	source wire.SourceID
}

// DrainStatus tells what the drain of a node waits for, and what stays there.
func (p *Planner) DrainStatus(ctx context.Context, v *state.View, name wire.NodeName) wire.DrainStatus {
	r := drainReport{fleet: p.fleet(v), name: name}
	r.verdict = p.verdicts.get(v, 0) // it must not be older than the moves in v
	r.Pending, r.Staying = []wire.DrainItem{}, []wire.DrainItem{}

	owned := v.ClustersOwnedBy(name)
	working := map[wire.ClusterName]bool{}
	for _, c := range owned {
		working[c.Name] = r.alive[name] && r.hasMaster(c)
	}
	if !p.nodeBound && r.alive[name] {
		r.addSingleMembers()
	}
	r.isAlive = r.alive[name]
	r.alive[name] = false // no source moves to another cluster of this node
	r.running = p.runsOn(ctx, v, slices.DeleteFunc(slices.Clone(owned), func(c *wire.Cluster) bool { return !v.HasPlaced(c.Name) }), queryTimeout)

	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	for _, c := range owned {
		if !StaysOnNode(c, p.nodeBound) || c.Status.Phase == wire.PhaseRemoving {
			continue
		}
		if working[c.Name] {
			r.addUnconfirmed(c)
		}
		if !working[c.Name] && isDrained(v, c, p.nodeBound) {
			continue // it is off, and a frame that waited there would have a handover
		}
		r.addMappings(c)

		// A cluster that its owner finds working is only slow. Any other may never answer.
		err := r.addFrames(ctx, p.clusters, c, working[c.Name])
		unknown := wire.DrainItem{Cluster: c.Name, Reason: "it does not answer, so frames may wait there", Command: "framedb cluster info " + string(c.Name)}
		if err != nil && working[c.Name] {
			r.Pending = append(r.Pending, unknown)
		} else if err != nil {
			r.Staying = append(r.Staying, unknown)
		}
	}
	r.addInputs(p.nodeBound)
	r.addInstances(p.DataOnlyOn(v, name))
	r.addCopies()
	r.addLinks(linksScannedBy(v, name))

	bySource := func(a, b wire.DrainItem) int { return cmp.Compare(a.Source, b.Source) }
	slices.SortStableFunc(r.Pending, bySource)
	slices.SortStableFunc(r.Staying, bySource)
	return r.DrainStatus
}

// addUnconfirmed waits for the cameras that have left a cluster, and may have to return to it.
func (r *drainReport) addUnconfirmed(c *wire.Cluster) {
	isPlacedCamera := func(row *wire.Ingestion) bool {
		m, placed := placedMapping(r.view, row)
		return placed && m.NodeTag == c.NodeTag
	}
	if !r.verdict.Informed && slices.ContainsFunc(r.view.Ingestions(), isPlacedCamera) {
		r.Pending = append(r.Pending, wire.DrainItem{Cluster: c.Name, Reason: "the leader has yet to confirm that the moved cameras deliver"})
	}

	for source, home := range r.verdict.Homes {
		if m, mapped := r.view.Mapping(source, c.NodeTag); mapped && home == c.Name && m.Cluster != home {
			r.Pending = append(r.Pending, wire.DrainItem{Source: source, Cluster: c.Name, Reason: "its camera has yet to deliver to " + string(m.Cluster)})
		}
	}
}

// addMappings reports the sources that still write to a cluster.
func (r *drainReport) addMappings(c *wire.Cluster) {
	l := r.layout(c.NodeTag, nil)
	from := l[slices.IndexFunc(l, func(other *cluster) bool { return other.name == c.Name })]
	moves, stranded := l.vacate(from)

	for _, m := range moves {
		if r.verdict.Returned[m.Source] {
			r.Staying = append(r.Staying, wire.DrainItem{Source: m.Source, Cluster: c.Name, Reason: "no other node gets a picture from its camera", Command: "framedb status"})
			continue
		}

		item := wire.DrainItem{Source: m.Source, Cluster: c.Name, Reason: "it has yet to move"}
		if r.running[c.Name][m.Source] {
			item.Reason = "its run finishes first"
		}
		r.Pending = append(r.Pending, item)
	}

	stays := func(m *wire.Mapping, reason string) {
		to := wire.ClusterName("CLUSTER")
		if best := l.emptiest(kindOf(m.Metadata)); best != nil {
			to = best.name
			best.sources++ // the next suggestion goes elsewhere
		}
		command := fmt.Sprintf("framedb source reassign %s %s --node-tag %s", m.Source, to, m.NodeTag)
		r.Staying = append(r.Staying, wire.DrainItem{Source: m.Source, Cluster: c.Name, Reason: reason, Command: command})
	}
	for _, m := range stranded {
		stays(m.Mapping, l.whyNoRoom(c.NodeTag, m.kind))
	}
	for _, m := range r.view.MappingsTo(c.Name) {
		if !m.Placed && m.Stage == nil {
			stays(m, "its mapping is not placed")
		}
	}
}

// addFrames reports the unfinished frames of the sources that have left a cluster.
func (r *drainReport) addFrames(ctx context.Context, pool *clusterpool.Pool, c *wire.Cluster, working bool) error {
	client, err := pool.Get(r.view, c.Name)
	if err != nil {
		return err
	}
	store := clusterpool.Groups(client)
	if uses, err := store.UsesGroups(ctx); err != nil || !uses {
		return err
	}
	groups, err := store.Groups(ctx)
	if err != nil {
		return err
	}

	unfinished := map[subscription]bool{}
	for _, end := range groups {
		g, err := store.GroupState(ctx, end.Group)
		if err != nil {
			return err
		}

		for _, s := range g.Sources {
			m, mapped := r.view.Mapping(s.Source, c.NodeTag)
			if (mapped && m.Cluster == c.Name) || s.Waiting+s.Pending == 0 {
				continue
			}

			unfinished[subscription{end.Group, s.Source}] = true
			item := wire.DrainItem{Source: s.Source, Cluster: c.Name}
			frames := findings.Count(int(s.Waiting+s.Pending), "frame")
			if r.isAskedFor(s.Source, g.Consumers) {
				item.Reason = fmt.Sprintf("group %s has %s to finish", end.Group, frames)
				r.Pending = append(r.Pending, item)
			} else if !end.Group.Anonymous() {
				item.Reason = fmt.Sprintf("group %s needs a consumer to finish %s", end.Group, frames)
				item.Command = "framedb group list --cluster " + string(c.Name)
				r.Staying = append(r.Staying, item)
			}
		}
	}

	if working {
		r.addHandovers(c, unfinished)
	}
	return nil
}

// addHandovers waits for the cluster's owner to close the empty queues of the sources that have
// left. If the node went off before that, their groups would have to assume a loss.
func (r *drainReport) addHandovers(c *wire.Cluster, unfinished map[subscription]bool) {
	for _, h := range r.view.HandoversOn(c.Name) {
		if !r.expectsFrames(c, subscription{h.Group, h.Source}, unfinished) {
			reason := fmt.Sprintf("group %s waits for late frames on %s", h.Group, c.Name)
			r.Pending = append(r.Pending, wire.DrainItem{Source: h.Source, Cluster: c.Name, Reason: reason})
		}
	}
}

// expectsFrames reports whether a queue, or that of a stage before it, has frames or a mapping on
// the cluster. The report has an item for that already, which may be one that stays.
func (r *drainReport) expectsFrames(c *wire.Cluster, s subscription, unfinished map[subscription]bool) bool {
	for range wire.MaxStages + 1 {
		mappings := r.view.MappingsOf(s.source)
		if unfinished[s] || slices.ContainsFunc(mappings, func(m *wire.Mapping) bool { return m.Cluster == c.Name }) {
			return true
		}
		if len(mappings) == 0 || mappings[0].Stage == nil {
			break
		}
		s = subscription{mappings[0].Stage.Group, mappings[0].Stage.Parent}
	}
	return false
}

// isAskedFor reports whether one of a group's consumers reads a source.
func (r *drainReport) isAskedFor(source wire.SourceID, consumers map[string]json.RawMessage) bool {
	for _, info := range consumers {
		var description struct {
			Sources []string `json:"sources"`
		}
		if json.Unmarshal(info, &description) != nil {
			continue
		}
		if slices.ContainsFunc(description.Sources, func(pattern string) bool { return r.view.Selects(pattern, source) }) {
			return true
		}
	}
	return false
}

// addInputs reports the inputs that the node runs, wherever their sources are mapped.
func (r *drainReport) addInputs(nodeBound bool) {
	for _, row := range r.view.Ingestions() {
		stays := func(reason, command string) {
			r.Staying = append(r.Staying, wire.DrainItem{Source: row.Source, Reason: reason, Command: fmt.Sprintf(command, row.Source)})
		}

		switch {
		case isPinned(r.view, row.Source, r.name):
			stays("its camera is pinned to the node", "framedb camera update %s --node NODE")
		case row.Target != "" && r.view.CameraNode(row) == r.name:
			stays("its camera writes to "+string(row.Target), "framedb camera update %s --node NODE")
		case row.Directory != nil && row.Directory.Node == r.name:
			stays("its directory is on the node", "framedb ingestion update %s --directory-node NODE")
		}

		if row.Queue == nil {
			continue
		}
		if c, found := r.view.Cluster(row.Queue.Cluster); found && c.Status.Owner == r.name && StaysOnNode(c, nodeBound) {
			stays("its queue is on "+string(c.Name), "framedb ingestion update %s --queue-cluster CLUSTER")
		}
	}
}
