package manifest

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

// link is a link of one bucket, or of a whole set.
type link struct {
	Bucket wire.FrameDBID `json:"bucket"`
	// An empty Node keeps that of an existing link. A new link gets the agent's.
	wire.LinkSpec

	originErr error // why the agent cannot read the origin
}

func (l *link) name() string { return string(l.Bucket) + "/" + l.Folder }

// bucketsNamed returns the live bucket of a name, or the members of a set.
func (d *Deployment) bucketsNamed(name wire.FrameDBID) (buckets []*wire.PersistentInstance) {
	for i := range d.storage {
		p := &d.storage[i]
		if p.Bodies != nil && p.Status.Phase != wire.PhaseRemoving && (p.ID == name || p.Bodies.Set == name) {
			buckets = append(buckets, p)
		}
	}
	return buckets
}

// changesOf compares an entry with its link in each live bucket of its name. exists is false if none has the folder.
func (d *Deployment) changesOf(l link) (wanted wire.LinkSpec, values []Value, exists bool) {
	wanted = l.LinkSpec

	for _, p := range d.bucketsNamed(l.Bucket) {
		isSet := p.ID != l.Bucket
		i := slices.IndexFunc(p.Links, func(live wire.Link) bool { return live.Folder == l.Folder })
		if i < 0 {
			values = append(values, Value{"members", nil, string(p.ID)})
			continue
		}

		old := p.Links[i]
		exists = true
		if _, _, isS3 := wanted.S3(); isSet {
			old.Node = ""
		} else if wanted.Shared && old.Shared && !d.isWorking(wanted.Node) {
			wanted.Node = old.Node // which has taken over
		} else if !isS3 {
			wanted.Node = cmp.Or(wanted.Node, old.Node)
		}

		changed := changedValues(old.LinkSpec, wanted)
		if isSet && !old.OfSet {
			changed = append(changed, Value{"bucket", string(p.ID), string(l.Bucket)})
		}
		for _, v := range changed {
			if !slices.ContainsFunc(values, func(known Value) bool { return known.Field == v.Field }) {
				values = append(values, v)
			}
		}
	}
	return wanted, values, exists
}

// isWorking reports whether a node is alive and not drained.
func (d *Deployment) isWorking(node wire.NodeName) bool {
	return slices.ContainsFunc(d.members, func(m wire.Member) bool { return m.Name == node && m.Alive && !m.Draining })
}

// exportLinks returns one entry for a link that all members of its set have alike, and otherwise one for each bucket.
func (d *Deployment) exportLinks() (entries []link) {
	exported := map[string]bool{}

	for _, p := range d.storage {
		if p.Status.Phase == wire.PhaseRemoving {
			continue
		}

		for _, live := range p.Links {
			l := link{Bucket: p.ID, LinkSpec: live.LinkSpec}
			if live.OfSet {
				ofSet := link{Bucket: p.Bodies.Set, LinkSpec: live.LinkSpec}
				ofSet.Node = ""
				if _, values, _ := d.changesOf(ofSet); len(values) == 0 {
					l = ofSet
				}
			}

			if !exported[l.name()] {
				exported[l.name()] = true
				entries = append(entries, l)
			}
		}
	}
	return entries
}

// CheckOrigins asks the agent whether it can read the origins that are new. [NewPlan] reports the answers.
// The origins of sets and of other nodes are checked only when they are linked.
func (m *Manifest) CheckOrigins(ctx context.Context, c *client.Client, d *Deployment) error {
	for i := range m.Links {
		l := &m.Links[i]
		wanted, values, exists := d.changesOf(*l)
		isHere := (wanted.Node == "" || wanted.Node == d.node) && !m.isOfASet(l, d)
		if !isHere || (exists && len(values) == 0) || wanted.Validate() != nil {
			continue
		}

		l.originErr = c.CheckOrigin(ctx, wanted)
		if l.originErr != nil && !errors.Is(l.originErr, wire.ErrInvalidArgument) {
			return l.originErr
		}
	}
	return nil
}

// isOfASet reports whether a link may belong to a set or to one of its members, which have their own nodes.
func (m *Manifest) isOfASet(l *link, d *Deployment) bool {
	if live := d.bucketsNamed(l.Bucket); len(live) > 0 {
		return live[0].Bodies.Set != ""
	}
	return !slices.ContainsFunc(m.Buckets, func(b bucket) bool { return b.Name == l.Bucket && !b.EachNode })
}

// overlaps reports whether one folder lies in the other.
func overlaps(a, b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) }
