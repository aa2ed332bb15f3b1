package manifest

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/metadata"
	"github.com/framedb/framedb/internal/persistent/recorded"
)

// Data gives access to what a deployment stores.
type Data struct {
	Objects func(context.Context, wire.FrameDBID) (*objects.Store, error)
	Backups func(context.Context, wire.FrameDBID, wire.BackupTargetName) ([]wire.Backup, error)
}

// Measure finds out which changes delete data that exists now, and how much. Data that cannot
// be examined counts as deleted. It fails only if ctx ends.
func (p *Plan) Measure(ctx context.Context, data Data) error {
	inv := &inventory{Data: data, live: p.live, contents: map[wire.FrameDBID]listed{}, mappings: map[wire.SourceID][]mapping{}}
	for _, m := range slices.Concat(p.live.mappings, p.live.stages) {
		inv.mappings[m.Source] = append(inv.mappings[m.Source], m)
	}
	for i := range p.Changes {
		c := &p.Changes[i]
		for _, r := range c.risks {
			amount, err := r.measure(ctx, inv)
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if err != nil {
				amount = fmt.Sprintf("an unknown amount (%v)", err)
			}
			if amount != "" {
				c.DeletesData, c.Losses = true, append(c.Losses, Loss{r.field, amount})
			}
		}
	}
	return nil
}

// Loss is data that a change deletes, at once or later.
type Loss struct {
	// Field is the setting that causes it. It is empty if the entry's removal does.
	Field  string `json:"field,omitempty"`
	Amount string `json:"amount"`
}

func (l Loss) String() string { return strings.TrimSpace(l.Field + " deletes " + l.Amount) }

// inventory counts a deployment's data. It lists each instance at most once.
type inventory struct {
	Data
	live     *Deployment
	mappings map[wire.SourceID][]mapping
	contents map[wire.FrameDBID]listed
}

type listed struct {
	content
	err error
}

// content is what an instance holds. bytes covers all of it.
type content struct {
	sources                map[wire.SourceID]sourceContent
	objects, bytes         int64
	segments, segmentBytes int64
}

type sourceContent struct{ frames, bytes int64 }

// describe returns "" for an empty instance, and otherwise its content after the prefix.
func (c content) describe(prefix string) string {
	var frames int64
	for _, s := range c.sources {
		frames += s.frames
	}
	parts := slices.DeleteFunc([]string{quantity(frames, "frame", ""), quantity(c.objects, "object", "")}, func(s string) bool { return s == "" })
	if len(parts) == 0 {
		return ""
	}
	return prefix + strings.Join(parts, " and ")
}

// memory estimates from above what Redis needs for the content. Its allocator rounds a value up
// by a quarter at most, and the rest covers keys, queues and an empty server.
func (c content) memory() int64 {
	keys := c.objects
	for _, s := range c.sources {
		keys += s.frames
	}
	return c.bytes + c.bytes/4 + keys<<10 + 4<<20
}

func (inv *inventory) contentOf(ctx context.Context, id wire.FrameDBID) (content, error) {
	l, known := inv.contents[id]
	if !known && !inv.live.isNew(id) {
		if l.content, l.err = inv.list(ctx, id); l.err != nil {
			l.err = fmt.Errorf("cannot list %s: %w", id, l.err)
		}
		inv.contents[id] = l
	}
	return l.content, l.err
}

// isNew reports whether an instance is still being created, and so holds nothing.
func (d *Deployment) isNew(id wire.FrameDBID) bool {
	return slices.ContainsFunc(d.clusters, func(c wire.Cluster) bool {
		return c.Name == wire.ClusterName(id) && c.Status.Phase == wire.PhaseCreating
	}) ||
		slices.ContainsFunc(d.storage, func(s wire.PersistentInstance) bool { return s.ID == id && s.Status.Phase == wire.PhaseCreating })
}

func (inv *inventory) list(ctx context.Context, id wire.FrameDBID) (content, error) {
	c := content{sources: map[wire.SourceID]sourceContent{}}
	store, err := inv.Objects(ctx, id)
	if err != nil {
		return c, err
	}
	seen := map[wire.FrameKey]bool{}
	for opts := (objects.ListOptions{}); ; {
		page, err := store.List(ctx, opts)
		for _, o := range page.Objects {
			c.add(o, seen)
		}
		if opts.Cursor = page.Next; err != nil || page.Next == "" {
			return c, err
		}
	}
}

// add counts one key. seen holds the frames of which a size is counted already.
func (c *content) add(o objects.Info, seen map[wire.FrameKey]bool) {
	if _, isCount := wire.ParseCountKey(string(o.Key)); isCount || o.Linked { // no change deletes a linked file
		return
	}
	c.bytes += o.Size
	if frame, _, isData := wire.ParseDataKey(string(o.Key)); isData {
		s := c.sources[frame.Source()]
		if s.bytes += o.Size; !seen[frame] {
			seen[frame] = true
			s.frames++
		}
		c.sources[frame.Source()] = s
		return
	}
	c.objects++
	if _, isSegment := recorded.SourceOf(o.Key); isSegment {
		c.segments, c.segmentBytes = c.segments+1, c.segmentBytes+o.Size
	}
}

func (inv *inventory) clustersOf(source wire.SourceID) (clusters []wire.ClusterName) {
	for _, m := range inv.mappings[source] {
		clusters = append(clusters, m.Cluster)
	}
	return clusters
}

// framesOfGroups counts the frames of a cluster's sources that have consumer groups.
func (inv *inventory) framesOfGroups(held content) (n int64) {
	for source, s := range held.sources {
		if slices.ContainsFunc(inv.mappings[source], func(m mapping) bool { return metadata.Parse(m.Metadata).Groups }) {
			n += s.frames
		}
	}
	return n
}

// waiting adds up lost over the queues of a group. It fails if a cluster with one of the
// sources did not report its queues.
func (inv *inventory) waiting(name wire.GroupName, sources []string, lost func(wire.Group, wire.GroupSource) int64) (n int64, err error) {
	if unreachable := inv.live.queues.Unreachable; len(unreachable) > 0 {
		for _, m := range slices.Concat(inv.live.mappings, inv.live.stages) {
			if reason, down := unreachable[m.Cluster]; down && !inv.live.isNew(wire.FrameDBID(m.Cluster)) && slices.ContainsFunc(sources, m.Source.Matches) {
				return 0, fmt.Errorf("cluster %s is unreachable: %s", m.Cluster, reason)
			}
		}
	}
	for _, g := range inv.live.queues.Groups {
		if g.Name == name {
			for _, s := range g.Sources {
				n += lost(g, s)
			}
		}
	}
	return n, nil
}

func (inv *inventory) scheduledBackups(ctx context.Context, id wire.FrameDBID, target wire.BackupTargetName) (int64, error) {
	backups, err := inv.Backups(ctx, id, target)
	return int64(len(slices.DeleteFunc(backups, func(b wire.Backup) bool { return b.Instant.IsZero() }))), err
}
