package manifest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/kubernetes"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/samedb"
	"github.com/framedb/framedb/internal/lib/yamlfile"
	"github.com/framedb/framedb/internal/transfer/backup"
)

func (p *planner) planClusters() {
	live := indexBy(p.live.clusters, func(c wire.Cluster) wire.ClusterName { return c.Name })
	for i, c := range p.file.Clusters {
		e := entry{entryID{KindCluster, string(c.Name)}, "clusters", i}
		c.NodeTag = cmp.Or(c.NodeTag, live[c.Name].NodeTag)
		if c.AcrossNodes == nil {
			c.AcrossNodes = new(p.isAcrossNodes(c, live))
		}
		spec := c.spec()
		wanted := clusterOf(c.Name, spec, c.Metadata)
		p.clusters[c.Name] = &wire.Cluster{Name: c.Name, ClusterSpec: spec}
		if !p.check(e, inField("name", c.Name.Validate()), p.declare(e), spec.Validate(), checkObject(wanted.Metadata, wire.MaxClusterMetadata)) {
			continue
		}
		old, exists := live[c.Name]
		switch {
		case exists && p.check(e, p.checkExisting(e, old.NodeTag, c.NodeTag), checkSameNode(old.Node, c.Node), wanted.CheckFor(&old.ClusterSpec),
			(&wire.UpdateCluster{AcrossNodes: &spec.AcrossNodes}).CheckFixed(&old.ClusterSpec), p.checkKubernetes(&spec)):
			p.updateCluster(e, old, wanted)
		case !exists && p.check(e, p.checkNew(e, c.NodeTag), spec.CheckNew(), spec.CheckNode(p.live.members),
			spec.CheckNodes(wire.UsableNodes(p.live.members, c.NodeTag)), p.checkKubernetes(&spec)):
			p.create(e, nil, wanted.create)
		}
	}
}

// isAcrossNodes decides for an entry without across_nodes. An existing cluster stays as it is.
func (p *planner) isAcrossNodes(c cluster, live map[wire.ClusterName]wire.Cluster) bool {
	if old, exists := live[c.Name]; exists {
		return old.AcrossNodes
	}
	spec := c.spec()
	return spec.GoesAcrossNodes(p.live.driver, p.live.members)
}

func checkSameNode(old, node wire.NodeName) error {
	switch old {
	case node:
		return nil
	case "":
		return invalid("node", "it is chosen at creation: omit it, or give the entry a new name")
	}
	return invalid("node", "the cluster stays on %q: write that, or give the entry a new name", old)
}

func (c cluster) create(ctx context.Context, api *client.Client) error {
	request := wire.CreateCluster{Name: c.Name, ClusterSpec: c.spec(), Metadata: c.Metadata}
	request.NotAcrossNodes = !request.AcrossNodes // the plan has chosen

	created, err := api.CreateCluster(ctx, request, 0)
	if err == nil && c.MaxMemory != nil && created.MaxMemory != *c.MaxMemory { // at creation, 0 selects the default
		_, err = api.UpdateCluster(ctx, c.Name, wire.UpdateCluster{MaxMemory: c.MaxMemory}, 0)
	}
	return err
}

func (p *planner) updateCluster(e entry, old wire.Cluster, wanted cluster) {
	current := clusterOf(old.Name, old.ClusterSpec, old.Metadata)
	if wanted.MaxMemory == nil || *wanted.MaxMemory == old.MaxMemory { // the API cannot restore the default
		current.MaxMemory, wanted.MaxMemory = nil, nil
	}
	values, risks := changedValues(current, wanted), clusterRisks(old, wanted)
	for i, v := range values {
		if v.Field == "max_memory" { // also a default limit is a value
			values[i].Old = old.MaxMemory
		}
	}
	fields, u := fieldsOf(values), wanted.UpdateCluster
	if u.Kubernetes = nil; slices.Contains(fields, "kubernetes") {
		u.Kubernetes = cmp.Or(wanted.Kubernetes, &wire.KubernetesSpec{})
	}
	if u.TLS = nil; slices.Contains(fields, "tls") {
		u.TLS = new(wanted.TLS != nil)
	}
	u.RecreateEmpty = nil
	if slices.Contains(fields, "recreate_empty") {
		u.RecreateEmpty = new(wanted.RecreateEmpty != nil)
	}
	if u.Metadata = nil; slices.Contains(fields, "metadata") {
		u.Metadata = orEmpty(wanted.Metadata)
	}
	if u.Settings == nil {
		u.Settings = map[string]*string{}
	}
	for name := range old.Settings {
		if _, kept := u.Settings[name]; !kept {
			u.Settings[name] = nil
		}
	}
	p.update(e, values, risks, func(ctx context.Context, c *client.Client) error {
		return errorOf(c.UpdateCluster(ctx, old.Name, u, 0))
	})
}

func (p *planner) checkKubernetes(spec *wire.ClusterSpec) error {
	if p.live.driver != "kubernetes" && !spec.Kubernetes.IsZero() {
		return invalid("kubernetes", "this deployment uses the %s driver, which runs no pods: omit this field", p.live.driver)
	}
	return kubernetes.CheckSpec(spec)
}

func (p *planner) planStorage() {
	live := indexBy(p.live.storage, func(s wire.PersistentInstance) wire.FrameDBID { return s.ID })
	for i, s := range p.file.Storage {
		e := entry{entryID{KindStorage, string(s.ID)}, "storage", i}
		s.NodeTag = p.tagOf(live[s.ID], s.NodeTag)
		s.Replicas.PD = cmp.Or(s.Replicas.PD, p.defaultPD(&s))
		p.check(e, p.checkDefaultDatabase(i, live))
		s.StorageSpec = normalizeStorage(s.StorageSpec)
		p.storage[s.ID] = true
		if !p.check(e, inField("framedb_id", s.ID.Validate()), p.declare(e), checkNoBucket(s), s.Validate()) {
			continue
		}
		if old, exists := live[s.ID]; exists && !old.Layout().IsBucket() {
			p.updateStorage(e, normalizeStorage(old.StorageSpec), s)
		} else {
			p.createStorage(e, s)
		}
	}
}

// tagOf returns the tag that an entry stands for. old is zero for a new instance. An existing one keeps
// its tag if the entry names none, or names a tag of the node that has its data.
func (p *planner) tagOf(old wire.PersistentInstance, named wire.NodeTag) wire.NodeTag {
	node := findings.NodeOfData(&old, p.live.driver)
	carriesIt := func(m wire.Member) bool { return m.Name == node && slices.Contains(m.Tags, named) }

	if named == "" || slices.ContainsFunc(p.live.members, carriesIt) {
		return old.NodeTag
	}
	return named
}

// defaultPD returns the number of PD servers of an entry that names none. A new instance gets what
// the agent would choose, and an existing one never grows.
func (p *planner) defaultPD(s *storage) int {
	if p.live.driver != "kubernetes" || s.External != nil || s.InAgentPod() || s.Replicas.TiKV < 3 {
		return 1
	}

	hasFewer := func(old wire.PersistentInstance) bool { return old.ID == s.ID && old.Replicas.PD < 3 }
	if slices.ContainsFunc(p.live.storage, hasFewer) {
		return 1
	}
	return 3
}

// checkDefaultDatabase refuses the file's instance i if it would share a database without naming it.
// The agent cannot tell, because the request has the defaults.
func (p *planner) checkDefaultDatabase(i int, live map[wire.FrameDBID]wire.PersistentInstance) error {
	s := p.file.Storage[i]
	old := live[s.ID].External
	for _, other := range p.live.storage {
		if samedb.ByDefault(old, s.External, other.External) {
			return samedb.Refusal(other.ID)
		}
	}

	for j, other := range p.file.Storage {
		// An entry that names the database has chosen to share it, and a pair may move together.
		isAccident := j != i && samedb.ByDefault(old, s.External, other.External) && other.External.Database == ""
		if isAccident && !samedb.Is(old, live[other.ID].External) {
			return samedb.Refusal(other.ID)
		}
	}
	return nil
}

func checkNoBucket(s storage) error {
	if s.Bodies != nil {
		return invalid("bodies", "it makes a bucket: list it under buckets")
	}
	return nil
}

func (p *planner) createStorage(e entry, s storage) {
	hasPassword := p.check(e, inField("password_file", s.passwordErr)) // reported beside any other problem
	if p.check(e, p.checkNew(e, s.NodeTag), p.checkBackup(s.Backup), kubernetes.CheckStorageSpec(p.live.driver, nil, &s.StorageSpec)) && hasPassword {
		p.create(e, storageRisks(s.ID, wire.StorageSpec{StorageSize: s.StorageSize, Bodies: s.Bodies}, s.StorageSpec), func(ctx context.Context, c *client.Client) error {
			return errorOf(c.CreateStorage(ctx, wire.CreateStorage{ID: s.ID, StorageSpec: withUnits(s.StorageSpec), Password: s.password}, 0))
		})
	}
}

// inBucket spells a text that begins with a field of a spec as the entry of a bucket does.
func inBucket(text string) string { return strings.TrimPrefix(text, "bodies.") }

func (p *planner) updateStorage(e entry, old wire.StorageSpec, s storage) {
	p.check(e, p.checkExisting(e, old.NodeTag, s.NodeTag))
	if (old.External == nil) != (s.External == nil) {
		p.check(e, invalid("external", "an instance cannot move to or from an external server: create another one, and copy the objects"))
	}
	p.check(e, kubernetes.CheckStorageSpec(p.live.driver, &old, &s.StorageSpec))
	if old.Layout().HasCopies && s.Copies == 1 {
		p.check(e, invalid("copies", "an instance cannot go back to one copy: write 3, or omit this field"))
	}
	if !s.Layout().HasCopies {
		s.Copies = old.Copies
	}
	values := changedValues(withoutRules(old), withoutRules(s.StorageSpec))
	for i := range values {
		values[i].Field = inBucket(values[i].Field)
	}
	values = append(values, changedRules(old.ExpiryRules(), s.ExpiryRules())...)
	fields := fieldsOf(values)
	u := wire.UpdateStorage{StorageSize: new(yamlfile.WithUnit(s.StorageSize)), Replicas: &s.Replicas, External: s.External, Exclusive: &s.Exclusive,
		Copies: s.Copies, Kubernetes: &s.Kubernetes,
		Parameters: &wire.StorageParameters{PD: orEmpty(s.Parameters.PD), TiKV: orEmpty(s.Parameters.TiKV), TiDB: orEmpty(s.Parameters.TiDB)}}
	if s.Bodies != nil {
		u.Bodies = &wire.UpdateBodies{Size: new(yamlfile.WithUnit(s.Bodies.Size)), Expire: s.Bodies.Expire.Replacing(old.ExpiryRules())}
	}
	if slices.Contains(fields, "backup") && p.check(e, p.checkBackup(s.Backup)) {
		u.Backup = cmp.Or(s.Backup, &wire.BackupPlan{})
	}
	password, known := p.live.passwords[s.ID]
	switch _, missing := errors.AsType[missingFile](s.passwordErr); {
	case missing:
		p.note(e, invalid("password_file", "%v; the password stays as it is", s.passwordErr))
	case s.PasswordFile == "" || !p.check(e, inField("password_file", s.passwordErr)):
	case s.Layout().IsBucket():
		p.note(e, invalid("password_file", "the password stays as it is, because only agents know it; to change it, use framedb bucket update"))
	case !known:
		p.note(e, invalid("password_file", "the password stays as it is, because it can be compared only on the agent's socket; to change it, use framedb storage password"))
	case password != s.password:
		values, u.Password = append(values, Value{"password", hidden, hidden}), &s.password
	}
	p.update(e, values, storageRisks(s.ID, old, s.StorageSpec), func(ctx context.Context, c *client.Client) error { return errorOf(c.UpdateStorage(ctx, s.ID, u, 0)) })
}

func (p *planner) checkBackup(plan *wire.BackupPlan) error {
	if plan == nil {
		return nil
	}
	if _, err := backup.ParseSchedule(plan.Schedule); err != nil {
		return wire.InField("backup", err)
	}
	if !slices.ContainsFunc(p.live.targets, func(t wire.BackupTarget) bool { return string(t.Name) == plan.Target }) {
		return invalid("backup.target", "%q is unknown: add it to the agents' configuration", plan.Target)
	}
	return nil
}

// checkName checks the name of a cluster, a persistent instance or a set of buckets, which all share their names.
func (p *planner) checkName(e entry) error {
	if _, _, member := wire.FrameDBID(e.name).SplitMember(); member {
		return errors.New("the name has the form of a member ID: choose another")
	}

	for _, other := range []Kind{KindCluster, KindStorage, KindBucket} {
		conflicting := entryID{other, e.name}
		if _, exists := p.existing[conflicting]; other != e.kind && (exists || p.declared[conflicting]) {
			return errors.New(string(other) + " " + e.name + " has the same name: choose another")
		}
	}
	return nil
}

// checkNew checks a cluster or persistent instance that does not exist yet.
func (p *planner) checkNew(e entry, tag wire.NodeTag) error {
	if err := p.checkName(e); err != nil {
		return err
	}
	if tag != "" && !slices.ContainsFunc(p.live.members, func(m wire.Member) bool { return m.Alive && slices.Contains(m.Tags, tag) }) {
		return invalid("node_tag", "no live node carries %q: label one, or start an agent with that tag", tag)
	}
	return nil
}

func (p *planner) checkExisting(e entry, oldTag, tag wire.NodeTag) error {
	if p.existing[e.entryID] == wire.PhaseRemoving {
		return errors.New("it is being removed: apply the file when it is gone")
	}
	if oldTag != tag {
		return invalid("node_tag", "it runs on %q and cannot move: omit this field, or give the entry a new name", oldTag)
	}
	return nil
}

func checkObject(metadata json.RawMessage, limit int) error {
	switch {
	case len(metadata) > limit:
		return invalid("metadata", "it has %d bytes as JSON: at most %d are allowed", len(metadata), limit)
	case len(metadata) > 0 && metadata[0] != '{':
		return invalid("metadata", "give keys with values")
	}
	return nil
}

// withUnits spells small sizes so that the agent accepts them.
func withUnits(spec wire.StorageSpec) wire.StorageSpec {
	spec.StorageSize = yamlfile.WithUnit(spec.StorageSize)
	if spec.Bodies != nil {
		bodies := *spec.Bodies
		bodies.Size = yamlfile.WithUnit(bodies.Size)
		spec.Bodies = &bodies
	}
	return spec
}
