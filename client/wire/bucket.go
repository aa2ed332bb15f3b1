package wire

import "regexp"

// Bodies makes a persistent instance a bucket. A bucket keeps names, metadata and small objects in
// its database. Each larger object is an immutable file, its body. Only Size and Expire can change later.
type Bodies struct {
	// Node keeps the bodies on its disk. It defaults to a live node that carries the bucket's node
	// tag, and is empty with Store or with three copies.
	Node NodeName `json:"node,omitempty"`
	// Store names the entry of the agents' setting stores that keeps the bodies.
	Store string `json:"store,omitempty"`
	// Size limits the bytes of all objects, as a Kubernetes quantity. Empty means no limit.
	Size string `json:"size,omitempty"`
	// Set is the name that the buckets of several nodes share, one on each. It is empty for a
	// single bucket.
	Set FrameDBID `json:"set,omitempty"`
	// Identity tells the bucket from others that have had its name. The agent chooses it, unless
	// a bucket is created again on its external database and its bodies.
	Identity string `json:"identity,omitempty"`
	// Engine exists only on Kubernetes, and without an external database. EngineMariaDB runs the
	// database in the pod of an agent, on that node's disk. EngineTiDB asks for a TiDB cluster, and is
	// stored as the empty string. A request without it gets MariaDB, unless it has a field of TiDB.
	Engine Engine `json:"engine,omitempty"`
	// Expire has the rules that delete objects by their age. The members of a set have the same.
	Expire ExpiryRules `json:"expire,omitempty"`
}

// InAgentPod reports whether the instance is a bucket on Kubernetes whose single database an agent runs.
func (s *StorageSpec) InAgentPod() bool {
	return s.Bodies != nil && s.Bodies.Engine == EngineMariaDB && !s.Layout().HasCopies
}

// HasTiDBFields reports whether a spec without its defaults has a field that configures a TiDB cluster.
func (s *StorageSpec) HasTiDBFields() bool {
	parameters := len(s.Parameters.PD) + len(s.Parameters.TiKV) + len(s.Parameters.TiDB)
	return s.StorageSize != "" || s.Replicas != (StorageReplicas{}) || parameters > 0 || !s.Kubernetes.IsZero()
}

// MayRunOn reports whether a node has the instance's tag. A bucket without a tag may run on any node.
func (s *StorageSpec) MayRunOn(n *Node) bool { return s.NodeTag == "" || n.Carries(s.NodeTag) }

// UpdateBodies changes a bucket.
type UpdateBodies struct {
	// Size replaces Bodies.Size. The empty string removes the limit.
	Size *string `json:"size,omitempty"`
	// Expire changes the rules of the folders that it names, in all members of the bucket's set.
	Expire ExpiryRules `json:"expire,omitempty"`
}

// changed returns a copy of b with the fields that u sets. An instance that is no bucket stays so.
func (b *Bodies) changed(u *UpdateBodies) *Bodies {
	if b == nil || u == nil {
		return b
	}

	changed := *b
	set(&changed.Size, u.Size)
	changed.Expire = b.Expire.With(u.Expire)
	return &changed
}

var identity = regexp.MustCompile(`^[0-9a-f]{16}$`)

// validate accepts an empty node and identity, which the agent fills in before it stores a bucket.
func (b *Bodies) validate() error {
	if b == nil {
		return nil
	}

	if b.Node != "" {
		if err := b.Node.Validate(); err != nil {
			return InField("bodies.node", err)
		}
	}
	if b.Set != "" {
		if err := b.Set.Validate(); err != nil {
			return InField("bodies.set", err)
		}
	}

	if err := b.Expire.validateStored(); err != nil {
		return InField("bodies.expire", err)
	}

	switch {
	case b.Store != "" && (!isLabelValue(b.Store) || len(b.Store) > MaxNodeTag):
		return InField("bodies.store", Errorf(CodeInvalidArgument, "%.100q is not a name: give one from the agents' setting stores", b.Store))
	case b.Store != "" && (b.Node != "" || b.Set != ""):
		return InField("bodies.store", Errorf(CodeInvalidArgument, "bodies lie either in a store or on nodes: give only one of them"))
	case b.Size != "" && !quantity.MatchString(b.Size):
		return InField("bodies.size", Errorf(CodeInvalidArgument, "%.100q is not a size: give a whole number of bytes, with Ki, Mi, Gi or Ti behind it", b.Size))
	case b.Identity != "" && !identity.MatchString(b.Identity):
		return InField("bodies.identity", Errorf(CodeInvalidArgument, "%.100q is not 16 hexadecimal digits: leave it out, and the agent chooses one", b.Identity))
	case b.Engine != "" && b.Engine != EngineMariaDB && b.Engine != EngineTiDB:
		return InField("bodies.engine", Errorf(CodeInvalidArgument, "%.100q is unknown: give mariadb or tidb", b.Engine))
	}
	return nil
}
