package wire

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
)

// Limits of a cluster.
const (
	// MaxReplicas bounds the members of a cluster. More than a few bring no benefit, and the
	// master sends every write to each replica.
	MaxReplicas = 100
	// MinAcrossNodes is the least number of members, and so of nodes, of a cluster across
	// nodes. With two, the loss of one would leave no majority of Sentinels.
	MinAcrossNodes = 3
	// MaxClustersPerCall bounds createClusters and removeClusters.
	MaxClustersPerCall = 1000
	// MaxMembersPerCall bounds the total number of members in one createClusters call.
	MaxMembersPerCall = 10_000
	// MaxMetadata bounds a mapping's metadata, in bytes, to keep Raft entries small.
	MaxMetadata = 64 << 10
	// MaxClusterMetadata bounds a cluster's metadata, in bytes. It is small because Status
	// includes the metadata of all clusters.
	MaxClusterMetadata = 4 << 10
	// MaxFrame bounds one frame, in bytes.
	MaxFrame = 64 << 20
)

// MemoryPolicies are Redis' maxmemory-policy values.
var MemoryPolicies = []string{"noeviction", "allkeys-lru", "allkeys-lfu", "allkeys-random",
	"volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl"}

// ClusterSpec is the desired state of a cluster. A stored spec has its defaults applied
// and is valid.
type ClusterSpec struct {
	NodeTag NodeTag `json:"node_tag"`
	// Node, if set, keeps the cluster's owner and members on that node of the tag. The cluster
	// is never recreated elsewhere, and is removed with the node. It is chosen at creation.
	Node NodeName `json:"node,omitempty"`
	// Replicas is the number of Redis members, including the master (1..MaxReplicas).
	Replicas int `json:"replicas"`
	// Quorum is how many Sentinels must agree that the master is down (1..Replicas).
	Quorum        int  `json:"quorum"`
	EnableMetrics bool `json:"enable_metrics"`
	// Backup turns the append-only file on; off by default.
	Backup bool `json:"backup"`
	// AcrossNodes puts each member on a different node of the tag, so that the cluster
	// survives the loss of a node. It is chosen at creation; see [ClusterSpec.GoesAcrossNodes].
	AcrossNodes bool `json:"across_nodes,omitempty"`
	// RecreateEmpty lets another node recreate the cluster empty while its only node is down. That
	// suits caches and cameras. It has no effect with Backup, Node or AcrossNodes, or on Kubernetes.
	RecreateEmpty bool `json:"recreate_empty,omitempty"`
	// TLS makes Redis and Sentinel accept only TLS on their TCP ports.
	TLS bool `json:"tls,omitempty"`
	// MaxMemory limits each member, in bytes; 0 means no limit. A cluster that is created with
	// 0 gets a share of its nodes' memory, if that is known.
	MaxMemory int64 `json:"max_memory,omitempty"`
	// MaxMemoryDefault is true while MaxMemory is the default share of the nodes' memory. On
	// Kubernetes, a default limit reserves no memory.
	MaxMemoryDefault bool `json:"max_memory_default,omitempty"`
	// MaxMemoryPolicy is Redis' maxmemory-policy. The default is "noeviction", so that a full
	// instance refuses writes rather than dropping frames.
	MaxMemoryPolicy string `json:"max_memory_policy"`
	// DownAfter is how long a member must be unreachable before a Sentinel considers it down,
	// in milliseconds; default 60000, or 5000 with AcrossNodes.
	DownAfter int64 `json:"down_after_ms"`
	// FailoverTimeout is Sentinel's failover-timeout in milliseconds; default 18000, or 4000
	// with AcrossNodes.
	FailoverTimeout int64 `json:"failover_timeout_ms"`
	// ParallelSyncs is how many replicas copy from a new master at once; default 1.
	ParallelSyncs int `json:"parallel_syncs"`
	// Settings holds further Redis parameters for all members; see SettableParameters. Changes
	// need no restart.
	Settings RedisSettings `json:"settings,omitempty"`
	// Kubernetes customizes the pods and volumes.
	Kubernetes KubernetesSpec `json:"kubernetes,omitzero"`
}

// KubernetesSpec customizes the pods and volumes of one cluster. Only the
// kubernetes driver accepts it. A change to anything but the storage fields
// restarts the members, one at a time.
type KubernetesSpec struct {
	// Tolerations and NodeAffinity have the syntax of a pod's spec.tolerations and
	// spec.affinity.nodeAffinity. Pods still run only on nodes with the node tag.
	Tolerations  json.RawMessage `json:"tolerations,omitempty"`
	NodeAffinity json.RawMessage `json:"node_affinity,omitempty"`
	// Resources holds requests and limits of the Redis container, in Kubernetes'
	// syntax. Each value overrides the default, which follows from MaxMemory.
	Resources     json.RawMessage `json:"resources,omitempty"`
	PriorityClass string          `json:"priority_class,omitempty"`
	// StorageClass and StorageSize override the agent's defaults for the volumes of
	// a cluster with backup. Volumes that are already bound do not change.
	StorageClass string `json:"storage_class,omitempty"`
	StorageSize  string `json:"storage_size,omitempty"`
	// Annotations are added to the pods.
	Annotations map[string]string `json:"annotations,omitempty"`
	// Labels are added to the pods and to all other objects except volumes.
	Labels map[string]string `json:"labels,omitempty"`
}

// IsZero reports whether no field is set.
func (k KubernetesSpec) IsZero() bool { return reflect.ValueOf(k).IsZero() }

// UpdateCluster is the body of PATCH /v1/clusters/{name}. Absent fields are unchanged.
type UpdateCluster struct {
	Replicas        *int    `json:"replicas,omitempty"`
	Quorum          *int    `json:"quorum,omitempty"`
	EnableMetrics   *bool   `json:"enable_metrics,omitempty"`
	Backup          *bool   `json:"backup,omitempty"`
	MaxMemory       *int64  `json:"max_memory,omitempty"`
	MaxMemoryPolicy *string `json:"max_memory_policy,omitempty"`
	DownAfter       *int64  `json:"down_after_ms,omitempty"`
	FailoverTimeout *int64  `json:"failover_timeout_ms,omitempty"`
	ParallelSyncs   *int    `json:"parallel_syncs,omitempty"`
	TLS             *bool   `json:"tls,omitempty"`
	RecreateEmpty   *bool   `json:"recreate_empty,omitempty"`
	// AcrossNodes must be the cluster's present value, since it cannot change.
	AcrossNodes *bool `json:"across_nodes,omitempty"`
	// Settings sets the named parameters. A null value makes FrameDB stop managing the
	// parameter; members keep its current value until they restart.
	Settings map[string]*string `json:"settings,omitempty"`
	// Metadata replaces Cluster.Metadata; {} empties it.
	Metadata json.RawMessage `json:"metadata,omitempty"`
	// Kubernetes replaces all of ClusterSpec.Kubernetes; {} restores the defaults.
	Kubernetes *KubernetesSpec `json:"kubernetes,omitempty"`
}

// ApplyTo changes the fields of spec that the update sets, without validating them.
// Raft's state machine calls it, so its result must be the same in every version.
func (u *UpdateCluster) ApplyTo(spec *ClusterSpec) {
	set(&spec.Replicas, u.Replicas)
	set(&spec.Quorum, u.Quorum)
	set(&spec.EnableMetrics, u.EnableMetrics)
	set(&spec.Backup, u.Backup)
	set(&spec.AcrossNodes, u.AcrossNodes)
	set(&spec.TLS, u.TLS)
	set(&spec.RecreateEmpty, u.RecreateEmpty)
	if u.MaxMemory != nil && *u.MaxMemory != spec.MaxMemory {
		spec.MaxMemory, spec.MaxMemoryDefault = *u.MaxMemory, false
	}
	set(&spec.MaxMemoryPolicy, u.MaxMemoryPolicy)
	set(&spec.DownAfter, u.DownAfter)
	set(&spec.FailoverTimeout, u.FailoverTimeout)
	set(&spec.ParallelSyncs, u.ParallelSyncs)
	set(&spec.Kubernetes, u.Kubernetes)
	spec.Settings = changeSettings(spec.Settings, u.Settings)
}

// changeSettings returns a changed copy, because stored rows are shared.
func changeSettings(old RedisSettings, by map[string]*string) RedisSettings {
	settings := maps.Clone(old)
	for name, value := range by { // the order does not matter
		switch {
		case value == nil:
			delete(settings, name)
		case settings == nil:
			settings = RedisSettings{name: *value}
		default:
			settings[name] = *value
		}
	}
	if len(settings) == 0 {
		return nil
	}
	return settings
}

func set[T any](to *T, from *T) {
	if from != nil {
		*to = *from
	}
}

// ApplyDefaults sets zero fields to their defaults, which match the first FrameDB.
// Replicas, Quorum and NodeTag have no default.
func (s *ClusterSpec) ApplyDefaults() {
	if s.MaxMemoryPolicy == "" {
		s.MaxMemoryPolicy = "noeviction"
	}
	if s.DownAfter == 0 {
		s.DownAfter = 60_000
		if s.AcrossNodes {
			s.DownAfter = 5000 // only this timer can tell that a node is dead
		}
	}
	if s.FailoverTimeout == 0 {
		s.FailoverTimeout = 18_000
		if s.AcrossNodes {
			s.FailoverTimeout = 4000 // Sentinel repeats a tied election after twice this time
		}
	}
	if s.ParallelSyncs == 0 {
		s.ParallelSyncs = 1
	}
}

// Validate returns an Error whose Field is the JSON name of the first invalid field.
func (s *ClusterSpec) Validate() error {
	if err := s.NodeTag.Validate(); err != nil {
		return InField("node_tag", err)
	}
	if s.Node != "" {
		if err := s.Node.Validate(); err != nil {
			return InField("node", err)
		}
	}
	switch {
	case s.Node != "" && s.AcrossNodes:
		return InField("node", Errorf(CodeInvalidArgument, "a cluster across nodes cannot stay on one node: omit node or across_nodes"))
	case s.Replicas < 1 || s.Replicas > MaxReplicas:
		return InField("replicas", Errorf(CodeInvalidArgument, "%d is out of range: give 1 to %d (members in all, the master among them)", s.Replicas, MaxReplicas))
	case s.Quorum < 1 || s.Quorum > s.Replicas:
		return InField("quorum", Errorf(CodeInvalidArgument, "%d is out of range: give 1 to %d (the number of replicas)", s.Quorum, s.Replicas))
	case s.AcrossNodes && s.Replicas < MinAcrossNodes:
		return InField("replicas", Errorf(CodeInvalidArgument, "%d members across nodes have no majority after the loss of one: give at least %d", s.Replicas, MinAcrossNodes))
	case s.AcrossNodes && s.Quorum == s.Replicas:
		return InField("quorum", Errorf(CodeInvalidArgument, "all %d Sentinels cannot agree after the loss of a node: give at most %d", s.Quorum, s.Replicas-1))
	case s.MaxMemory < 0 || s.MaxMemory > 0 && s.MaxMemory < 1<<20:
		return InField("max_memory", Errorf(CodeInvalidArgument, "%d bytes is out of range: give 0 for no bound, or at least 1048576", s.MaxMemory))
	case !slices.Contains(MemoryPolicies, s.MaxMemoryPolicy):
		return InField("max_memory_policy", Errorf(CodeInvalidArgument, "%q is unknown: give one of %v", s.MaxMemoryPolicy, MemoryPolicies))
	case s.DownAfter < 100 || s.DownAfter > 3_600_000:
		return InField("down_after_ms", Errorf(CodeInvalidArgument, "%d is out of range: give 100 to 3600000 milliseconds", s.DownAfter))
	case s.FailoverTimeout < 1000 || s.FailoverTimeout > 3_600_000:
		return InField("failover_timeout_ms", Errorf(CodeInvalidArgument, "%d is out of range: give 1000 to 3600000 milliseconds", s.FailoverTimeout))
	case s.ParallelSyncs < 1 || s.ParallelSyncs > MaxReplicas:
		return InField("parallel_syncs", Errorf(CodeInvalidArgument, "%d is out of range: give 1 to %d", s.ParallelSyncs, MaxReplicas))
	}
	return s.Settings.Validate()
}
