package manifest

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/pattern"
	"github.com/framedb/framedb/internal/memory/metadata"
)

// checkMetadata refuses what the agent refuses. Other unusable values become notes, because
// applications own the format.
func (p *planner) checkMetadata(e entry, m mapping, to *wire.Cluster) {
	switch f := metadata.Parse(m.Metadata); {
	case !p.check(e, f.HistoryErr):
	case len(f.Sizes) == wire.MaxIngestSizes && !p.check(e, f.SizesErr):
	case f.Groups && !p.check(e, inField("metadata", to.CheckGroups())):
	case f.Local && !p.check(e, inField("metadata", checkLocal(m, to))):
	case f.Err() != nil && p.check(e, misspelledSwitch(m, f)):
		p.note(e, f.Err())
	}
}

// checkLocal leaves a placed mapping to the agent, which chooses among the tag's clusters.
func checkLocal(m mapping, to *wire.Cluster) error {
	if m.Cluster == "" {
		return nil
	}
	return metadata.CheckLocal(m.Source, to.Name, &to.ClusterSpec)
}

// misspelledSwitch returns the error of a field such as groups that has a word like yes. That is
// meant for FrameDB and not for the application, and writers would fail on it.
func misspelledSwitch(m mapping, f metadata.Fields) error {
	var values map[string]any
	json.Unmarshal(m.Metadata, &values) // checkObject has accepted it

	for _, err := range []error{f.GroupsErr, f.LocalErr, f.BackPressureErr} {
		if err == nil {
			continue
		}

		value := values[strings.TrimPrefix(wire.AsError(err).Field, "metadata.")]
		switch strings.ToLower(fmt.Sprint(value)) {
		case "true", "yes", "y", "on", "1", "false", "no", "n", "off", "0":
			return err
		}
	}
	return nil
}

func (p *planner) checkCluster(field string, name wire.ClusterName) error {
	if p.clusters[name] == nil {
		return invalid(field, "%.80q would not exist: add it to clusters", name)
	}
	return nil
}

func (p *planner) planIngestions() {
	live := indexBy(p.live.ingestions, func(in ingestion) wire.SourceID { return in.Source })
	for i, in := range p.file.Ingestions {
		e := entry{entryID{KindIngestion, string(in.Source)}, "ingestions", i}
		if in.Queue != nil && in.Queue.Kind == "" {
			queue := *in.Queue
			queue.Kind, in.Queue = wire.QueueList, &queue
		}
		if !p.check(e, inField("source_id", in.Source.Validate()), p.declare(e)) {
			continue
		}
		old, exists := live[in.Source]
		if !p.checkCamera(e, in, old) || !p.checkRecordURL(e, in, old) || !p.check(e, in.Validate(), in.CheckDeletion(&old.IngestionSpec)) {
			continue
		}
		in.CameraFile, in.cameraErr = "", nil
		values, risks := changedValues(old, in), ingestionRisks(in.Source, old.IngestionSpec, in.IngestionSpec)
		hideCamera(values, in.Camera)
		hideRecordURL(values, in.Record)
		p.check(e, p.checkReferences(in, len(values) > 0))
		put := func(ctx context.Context, c *client.Client) error {
			return errorOf(c.PutIngestion(ctx, in.Source, in.IngestionSpec))
		}
		if exists {
			p.update(e, values, risks, put)
		} else {
			p.create(e, risks, put)
		}
	}
}

// noteSet notes the set of a bucket that exists after the plan. b is nil for other instances.
func (p *planner) noteSet(b *wire.Bodies) {
	if b != nil && b.Set != "" {
		p.sets[b.Set] = true
	}
}

func (p *planner) canRecordInto(name wire.FrameDBID) bool { return p.storage[name] || p.sets[name] }

// checkReferences lets an unchanged ingestion keep a node or a cluster that is gone already.
func (p *planner) checkReferences(in ingestion, changed bool) error {
	if in.Target != "" && !p.storage[in.Target] {
		return invalid("target", "%q would not exist: add it to storage", in.Target)
	}
	if r := in.Record; r != nil && !p.canRecordInto(r.Instance) {
		return invalid("record.instance", "%q would not exist: add it to storage", r.Instance)
	}
	if c := in.Camera; c != nil && c.Node != "" && changed && !slices.ContainsFunc(p.live.members, func(m wire.Member) bool { return m.Name == c.Node }) {
		return invalid("camera.node", "node %q is unknown: see framedb node list", c.Node)
	}
	if d := in.Directory; d != nil && changed && !slices.ContainsFunc(p.live.members, func(m wire.Member) bool { return m.Name == d.Node }) {
		return invalid("directory.node", "node %q is unknown: see framedb node list", d.Node)
	}
	if q := in.Queue; q != nil {
		if _, exists := p.existing[entryID{KindCluster, string(q.Cluster)}]; changed || exists {
			return p.checkCluster("queue.cluster", q.Cluster)
		}
	}
	return nil
}

func (p *planner) planGroups() {
	live := indexBy(p.live.groups, func(g wire.CreateGroup) wire.GroupName { return g.Name })
	records := indexBy(p.live.queues.Records, func(g wire.GroupRecord) wire.GroupName { return g.Name })
	for i, g := range p.file.Groups {
		e := entry{entryID{KindGroup, string(g.Name)}, "groups", i}
		if g = normalizeGroup(g); !p.check(e, g.Validate(), pattern.Check(g.Sources), p.declare(e)) {
			continue
		}
		var risks []risk
		if record, recorded := records[g.Name]; recorded {
			risks = groupRisks(record, g)
		}
		old, exists := live[g.Name]
		if !exists {
			p.create(e, risks, func(ctx context.Context, c *client.Client) error { return createGroup(ctx, c, g) })
			continue
		}
		p.update(e, changedValues(old, g), risks, func(ctx context.Context, c *client.Client) error {
			return updateGroup(ctx, c, g)
		})
	}
}

// createGroup gives a group the file's settings, although one that consumers have created keeps some of its own.
func createGroup(ctx context.Context, c *client.Client, g wire.CreateGroup) error {
	made, err := c.CreateGroup(ctx, g)
	if err != nil || (made.Spread == g.Spread && made.Forward == g.Forward) {
		return err
	}
	return updateGroup(ctx, c, g)
}

func updateGroup(ctx context.Context, c *client.Client, g wire.CreateGroup) error {
	u := wire.UpdateGroup{Sources: g.Sources, KeepLast: &g.KeepLast, Spread: &g.Spread, NodeTag: &g.NodeTag, Forward: &g.Forward}
	return errorOf(c.UpdateGroup(ctx, g.Name, u))
}
