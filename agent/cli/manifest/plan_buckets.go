package manifest

import (
	"cmp"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/eachnode"
)

func (p *planner) planBuckets() {
	live := indexBy(p.live.storage, func(s wire.PersistentInstance) wire.FrameDBID { return s.ID })
	for i := range p.file.Buckets {
		b := &p.file.Buckets[i]
		e := entry{entryID{KindBucket, string(b.Name)}, "buckets", i}

		b = p.withEngine(p.withTag(b))
		instances := p.instancesOf(b)
		for _, s := range instances {
			p.storage[s.ID] = true
			p.noteSet(s.Bodies)
		}
		if !p.check(e, inField("name", b.Name.Validate()), p.declare(e), b.validate(), p.checkSetName(e, b)) {
			continue
		}
		if len(instances) == 0 {
			p.check(e, invalid("node_tag", "no live node that is not draining carries %q: label one, or start an agent with that tag. "+
				"A set leaves out ephemeral nodes and the control plane", b.NodeTag))
		}

		for _, s := range instances {
			e.name = string(s.ID)
			if b.EachNode && !p.check(e, p.declare(e)) {
				continue
			}

			s.Replicas.PD = cmp.Or(b.Replicas.PD, p.defaultPD(&s))
			if old, exists := live[s.ID]; exists && old.Layout().IsBucket() {
				p.updateBucket(e, b, normalizeStorage(old.StorageSpec), s)
			} else if p.check(e, p.checkNewBucket(b)) {
				p.createStorage(e, withDatabase(p.withoutTiDB(s), b, ""))
			}
		}
	}
}

// withTag returns a copy of the entry with the tag of the bucket or the set that exists, unless the entry asks for another.
func (p *planner) withTag(b *bucket) *bucket {
	tagged := *b
	existing := p.live.bucketsNamed(b.Name)

	if len(existing) > 0 && (!b.EachNode || b.NodeTag == "") {
		tagged.NodeTag = p.tagOf(*existing[0], b.NodeTag)
	}
	return &tagged
}

// withEngine returns a copy of the entry that names its engine, if it has a choice. A bucket or a set
// that exists keeps its engine.
func (p *planner) withEngine(b *bucket) *bucket {
	if p.live.driver != "kubernetes" || b.External != nil || b.Engine != "" {
		return b
	}

	named := *b
	named.Engine = b.impliedEngine()
	for _, s := range p.live.storage {
		if s.Bodies != nil && s.External == nil && (s.ID == b.Name || s.Bodies.Set == b.Name) {
			named.Engine = engineOf(s.Bodies)
		}
	}
	return &named
}

// instancesOf returns the bucket of an entry. For a set, it returns the existing members, and one for
// each usable node of the tag that has none.
func (p *planner) instancesOf(b *bucket) (instances []storage) {
	if !b.EachNode {
		return []storage{b.instance(b.Name, b.Node)}
	}

	served := map[wire.NodeName]bool{}
	for _, s := range p.live.storage {
		if s.Bodies != nil && s.Bodies.Set == b.Name && s.Status.Phase != wire.PhaseRemoving {
			served[s.Bodies.Node] = true
			member := b.instance(s.ID, s.Bodies.Node)
			member.NodeTag = s.NodeTag // the entry's tag only chooses the nodes of further members
			instances = append(instances, member)
		}
	}
	for _, m := range p.live.members {
		if isUsable(m, b.NodeTag) && !m.Ephemeral && !m.ControlPlane && !served[m.Name] {
			instances = append(instances, b.instance(eachnode.BucketName(b.Name, m.Name, b.Engine), m.Name))
		}
	}
	return instances
}

func isUsable(m wire.Member, tag wire.NodeTag) bool {
	return m.Alive && !m.Draining && (tag == "" || slices.Contains(m.Tags, tag))
}

func (b *bucket) validate() error {
	switch {
	case b.Copies > 1 && b.Node != "":
		return invalid("node", "three copies lie on three nodes of a tag: omit node or copies")
	case !b.EachNode:
	case b.Node != "" || b.Store != "":
		return invalid("each_node", "it cannot be combined with node or store: give only one of them")
	case b.External != nil && b.External.Database != "":
		return invalid("external.database", "each bucket of a set needs a database of its own: leave the name out")
	}

	if _, err := b.rules(); err != nil {
		return inField("expire", err)
	}

	s := b.instance(b.Name, b.Node)
	err := s.Validate()
	if err == nil {
		return nil
	}

	e := *wire.AsError(err)
	e.Field, e.Message = inBucket(e.Field), inBucket(e.Message)
	return &e
}

// checkSetName refuses a set with the name of a single bucket, and the reverse.
func (p *planner) checkSetName(e entry, b *bucket) error {
	for _, s := range p.live.storage {
		switch {
		case s.Bodies == nil:
		case b.EachNode && s.ID == b.Name:
			return invalid("each_node", "it is a single bucket: omit this field, or give the entry a new name")
		case !b.EachNode && s.Bodies.Set == b.Name:
			return invalid("name", "it is a set of buckets: add each_node: true, or give the entry a new name")
		}
	}

	if b.EachNode {
		return p.checkName(e)
	}
	return nil
}

func (p *planner) checkNewBucket(b *bucket) error {
	if b.Store != "" && !slices.Contains(p.live.stores, b.Store) {
		return invalid("store", "the agent has no store %q: add it to the setting stores of all agents, and restart them", b.Store)
	}
	if b.Node != "" && !slices.ContainsFunc(p.live.members, func(m wire.Member) bool { return m.Name == b.Node && isUsable(m, b.NodeTag) }) {
		return invalid("node", "%q is unknown, down or draining, or does not carry %q: give another, or omit this field", b.Node, b.NodeTag)
	}
	return nil
}

func (p *planner) updateBucket(e entry, b *bucket, old wire.StorageSpec, s storage) {
	wanted := p.withoutTiDB(s).Bodies
	wanted.Node, wanted.Identity = cmp.Or(wanted.Node, old.Bodies.Node), old.Bodies.Identity

	const remedy = "write that, or give the entry a new name and copy the objects"
	switch {
	case wanted.Set != old.Bodies.Set && old.Bodies.Set != "":
		p.check(e, invalid("name", "it belongs to the set %q: list that instead, with each_node: true", old.Bodies.Set))
	case wanted.Set != old.Bodies.Set:
		p.check(e, invalid("name", "a bucket outside the set has this name: give the set another"))
	case wanted.Store != old.Bodies.Store && old.Bodies.Store != "":
		p.check(e, invalid("store", "its files stay in the store %q: %s", old.Bodies.Store, remedy))
	case old.Layout().Kind == wire.FilesOnMembers && wanted.Node != "":
		p.check(e, invalid("node", "its three copies lie on three nodes: omit this field"))
	case wanted.Store != old.Bodies.Store || wanted.Node != old.Bodies.Node:
		p.check(e, invalid("node", "its files stay on the node %q: %s", old.Bodies.Node, remedy))
	case wanted.Engine != old.Bodies.Engine && p.live.driver == "kubernetes" && old.External == nil && s.External == nil:
		p.check(e, invalid("engine", "its database stays on %s: %s", engineOf(old.Bodies), remedy))
	case old.External != nil:
		p.updateStorage(e, old, withDatabase(s, b, old.External.Database))
	default:
		p.updateStorage(e, old, s)
	}
}

// withoutTiDB spells the engine as the agent stores it. On Kubernetes, the other fields of the
// spec ask for TiDB too.
func (p *planner) withoutTiDB(s storage) storage {
	if p.live.driver == "kubernetes" && s.External == nil && s.Bodies.Engine == wire.EngineTiDB {
		s.Bodies.Engine = ""
	}
	return s
}

// withDatabase replaces the default external database, which no bucket has.
func withDatabase(s storage, b *bucket, database string) storage {
	if s.External != nil {
		s.External.Database = cmp.Or(b.External.Database, database)
	}
	return s
}
