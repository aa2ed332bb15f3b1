package wire

import (
	"encoding/json"
	"slices"
	"time"
)

// Phase is the lifecycle state of a cluster or persistent instance.
type Phase string

// A cluster is creating until every member has been ready once. It is degraded while it
// has a problem, which Reason describes. It is removing until all its servers have
// stopped.
const (
	PhaseCreating Phase = "creating"
	PhaseReady    Phase = "ready"
	PhaseDegraded Phase = "degraded"
	PhaseRemoving Phase = "removing"
)

// Role is the replication role that a member last reported.
type Role string

const (
	RoleMaster  Role = "master"
	RoleReplica Role = "replica"
	RoleUnknown Role = "unknown" // the member could not be queried
)

// Health is the state of a member as its owner last observed it.
type Health string

const (
	HealthHealthy     Health = "healthy"     // answers and, if a replica, is in sync with the master
	HealthSyncing     Health = "syncing"     // a replica that is still copying
	HealthUnreachable Health = "unreachable" // did not respond
	HealthStopped     Health = "stopped"     // known not to be running
)

// Kind is the type of an instance.
type Kind string

const (
	KindMemory  Kind = "memory"  // Redis
	KindStorage Kind = "storage" // TiDB or another server with the MySQL protocol
)

// Cluster is a Redis master with its replicas and Sentinels.
type Cluster struct {
	Name ClusterName `json:"name"`
	ClusterSpec
	// Metadata is a JSON object that users keep beside the cluster; FrameDB does
	// not read it. At most MaxClusterMetadata bytes.
	Metadata json.RawMessage `json:"metadata,omitempty"`
	// Placement names the node of each member, by ordinal, in a cluster across nodes that runs
	// as processes. Members that have no node yet are missing at its end.
	Placement []NodeName `json:"placement,omitempty"`
	// Generation counts the changes of the spec, from 1.
	Generation  uint64        `json:"generation"`
	Status      ClusterStatus `json:"status"`
	CreateIndex uint64        `json:"create_index"`
	ModifyIndex uint64        `json:"modify_index"`
}

// ClusterStatus is the state of a cluster as its owner last reported it.
type ClusterStatus struct {
	Phase Phase `json:"phase"`
	// Reason says in one sentence why the cluster is not ready; empty when it is.
	Reason string `json:"reason,omitempty"`
	// ObservedGeneration is the latest generation that was fully applied.
	ObservedGeneration uint64 `json:"observed_generation"`
	ReadyMembers       int    `json:"ready_members"`
	// Master is the last known master. Sentinel is authoritative.
	Master FrameDBID `json:"master,omitempty"`
	// StableAddress always leads to the current master, for clients that do not use
	// Sentinel. It is zero until the cluster has had a master.
	StableAddress Endpoint `json:"stable_address,omitzero"`
	// TLS says how the servers are reached now. It follows ClusterSpec.TLS.
	TLS TLSState `json:"tls,omitempty"`
	// Owner is the node whose agent manages the cluster.
	Owner NodeName `json:"owner,omitempty"`
	// OwnerEpoch increases with each change of owner. It fences off the previous owner.
	OwnerEpoch uint64 `json:"owner_epoch"`
	// DataLoss is the latest loss of all frames.
	DataLoss DataLoss `json:"data_loss,omitzero"`
	// DownAtDrain says that the owner was already down when its node was drained, so that its return
	// is no planned restart. The owner's next report clears it.
	DownAtDrain bool `json:"down_at_drain,omitempty"`

	// PartialLoss is the latest event that may have lost some of the data.
	PartialLoss PartialLoss `json:"partial_loss,omitzero"`
	// Stamp dates data that most members of a cluster with backup have had. The owner notes it about
	// once a minute while the data changes.
	Stamp uint64 `json:"stamp,omitempty"`
	// ForcedMaster is the member that a forced failover has chosen, until the cluster has a master.
	ForcedMaster FrameDBID `json:"forced_master,omitempty"`
}

// PartialLoss records that a cluster went on with a copy of its data that may lack acknowledged writes.
type PartialLoss struct {
	At    time.Time `json:"at"`
	Cause LossCause `json:"cause"`
	// Master is the member whose copy was kept.
	Master FrameDBID `json:"master"`
}

// LossCause is the cause of a PartialLoss. Later versions may add causes.
type LossCause string

const (
	// LossForced means that an operator has forced the choice of the master.
	LossForced LossCause = "forced"
	// LossOlderData means that no member had the newest data any more.
	LossOlderData LossCause = "older_data"
	// LossOutdatedMaster means that a master with older data could accept writes, until a newer backup replaced it.
	LossOutdatedMaster LossCause = "outdated_master"
)

// DataLoss records that a cluster became empty: it restarted without any backup, or was recreated.
type DataLoss struct {
	At time.Time `json:"at"`
	// Keys is the master's last observed key count, or -1 if unknown.
	Keys int64 `json:"keys"`
	// Recreated is true if the cluster had neither processes nor files left. From is the node
	// that had them before a takeover, or else empty.
	Recreated bool     `json:"recreated,omitempty"`
	From      NodeName `json:"from,omitempty"`
	// Planned is true if the cluster restarted after its node was drained.
	Planned bool `json:"planned,omitempty"`
}

// Instance is a Redis member or a persistent database, with its last known address.
type Instance struct {
	ID      FrameDBID   `json:"framedb_id"`
	Kind    Kind        `json:"kind"`
	Cluster ClusterName `json:"cluster,omitempty"`
	NodeTag NodeTag     `json:"node_tag"`
	Node    NodeName    `json:"node,omitempty"`
	Role    Role        `json:"role"`
	Health  Health      `json:"health"`
	Reason  string      `json:"reason,omitempty"`
	// Host and Port are the TCP address for data.
	Host string `json:"host"`
	Port int    `json:"port"`
	// SentinelPort is the port of the Sentinel beside a Redis member, on Host.
	SentinelPort int `json:"sentinel_port,omitempty"`
	// TLS is the ClusterStatus.TLS of a Redis member's cluster.
	TLS TLSState `json:"tls,omitempty"`
	// JoinedMembers is the number of members of a Redis member's cluster that count for the wait for
	// replicas. A new member counts once it has been in sync, and a member that is down still counts.
	// With 0, all members count.
	JoinedMembers int `json:"joined_members,omitempty"`
	// Socket is the unix socket path on Node, empty where there is none.
	Socket      string `json:"socket,omitempty"`
	ModifyIndex uint64 `json:"modify_index"`
}

// Mapping says that a source writes to a cluster on a node tag. A source has
// at most one mapping on each tag.
type Mapping struct {
	Source  SourceID    `json:"source_id"`
	NodeTag NodeTag     `json:"node_tag"`
	Cluster ClusterName `json:"cluster"`
	// Metadata is a JSON object; writers read "sizes" ([]string) and
	// "ref_count" (int) from it. At most MaxMetadata bytes.
	Metadata    json.RawMessage `json:"metadata,omitempty"`
	CreateIndex uint64          `json:"create_index"`
	ModifyIndex uint64          `json:"modify_index"`
	// Stage is set if a stage forwards to the source.
	Stage *Stage `json:"stage,omitempty"`
	// Placed lets FrameDB move the mapping to another cluster of its tag: when its node
	// drains or dies, and for framedb source balance.
	Placed bool `json:"placed,omitempty"`
	// RestartIndex is the log index at which the mapping last left a dead node, or 0.
	RestartIndex uint64 `json:"restart_index,omitempty"`
}

// Node is an agent's registration.
type Node struct {
	Name NodeName `json:"name"`
	// Address is the host:port of the agent's REST API.
	Address string `json:"address"`
	// Socket is the agent's unix socket on its node.
	Socket string `json:"socket,omitempty"`
	// SocketDir is where Redis sockets are on that node.
	SocketDir string `json:"socket_dir,omitempty"`
	// Tags come from the agent's configuration.
	Tags []NodeTag `json:"tags"`
	// Label is an additional node tag, set through the labelFramedbNode route.
	Label NodeTag `json:"label,omitempty"`
	// DataID identifies the agent's data directory. A new ID under the same node name means
	// that the node lost its data.
	DataID string `json:"data_id,omitempty"`
	// Draining is true if a user has drained the node, or if it is Cordoned. It then gets no new work.
	Draining bool `json:"draining,omitempty"`
	// Cordoned is true while Kubernetes has cordoned the node, or is about to remove it.
	Cordoned bool `json:"cordoned,omitempty"`
	// DrainRequested is true if a user has also drained a Cordoned node. That drain outlasts the cordon.
	DrainRequested bool `json:"drain_requested,omitempty"`
	// Ephemeral is true if the node may vanish without a warning, as a spot instance does. It votes
	// only while each permanent agent is cordoned or gone, and gets a bucket only when it is named.
	Ephemeral bool `json:"ephemeral,omitempty"`
	// ControlPlane is true if the node has the taint of Kubernetes' control plane. It gets a bucket
	// only when it is named.
	ControlPlane bool `json:"control_plane,omitempty"`
	// Deleted is true if the agent is dead and Kubernetes has had no such node for forget_deleted_after.
	// It no longer counts towards the agents that a leader must reach.
	Deleted bool `json:"deleted,omitempty"`
	// MaxCameras is the agent's setting max_cameras. It is 0 if there is no limit.
	MaxCameras int `json:"max_cameras,omitempty"`
	// Memory is the memory available to the node's instances, in bytes.
	Memory      int64  `json:"memory,omitempty"`
	Version     string `json:"version"`
	Driver      string `json:"driver"`
	CreateIndex uint64 `json:"create_index"`
	ModifyIndex uint64 `json:"modify_index"`
}

// Carries reports whether the node carries the tag, configured or labelled.
func (n *Node) Carries(tag NodeTag) bool {
	if tag != "" && n.Label == tag {
		return true
	}
	for _, t := range n.Tags {
		if t == tag {
			return true
		}
	}
	return false
}

// AllTags returns the node's tags without duplicates, configured tags first.
func (n *Node) AllTags() []NodeTag {
	all := []NodeTag{}
	for _, tag := range append(slices.Clip(n.Tags), n.Label) {
		if tag != "" && !slices.Contains(all, tag) {
			all = append(all, tag)
		}
	}
	return all
}

// Table names a table of the store, for blocking queries and events.
type Table string

const (
	TableNodes      Table = "nodes"
	TableClusters   Table = "clusters"
	TableInstances  Table = "instances"
	TablePersistent Table = "persistent"
	TableMappings   Table = "mappings"
	TableIngestions Table = "ingestions"
)

// Tables lists every table that can be watched.
var Tables = []Table{TableNodes, TableClusters, TableInstances, TablePersistent, TableMappings, TableIngestions}

// Op is the kind of change to a row.
type Op string

const (
	OpPut    Op = "put"
	OpDelete Op = "delete"
	// OpReset starts a stream that cannot resume from the requested index. The reader must
	// discard its state; the current rows follow as puts. Key is empty.
	OpReset Op = "reset"
)

// Event is a change to one row. Events with the same index belong to one command and are
// sorted by table, then by key.
type Event struct {
	Index uint64 `json:"index"`
	Table Table  `json:"table"`
	Op    Op     `json:"op"`
	// Key is the row's key; a mapping's is "<source>/<node tag>".
	Key string `json:"key"`
	// Before and After hold the row before and after the change. A new row has no Before, and
	// a deleted row has no After.
	Before json.RawMessage `json:"before,omitempty"`
	After  json.RawMessage `json:"after,omitempty"`
}

// Endpoint is the TCP address of a server.
type Endpoint struct {
	Host string `json:"host"`
	Port int    `json:"port"`
}

// Topology lists a cluster's master and replicas as Sentinel currently reports them.
type Topology struct {
	ID       FrameDBID  `json:"framedb_id,omitempty"` // the master's ID, where it is known
	Master   Endpoint   `json:"master"`
	Replicas []Endpoint `json:"replicas"`
}

// Member describes an agent's gossip and Raft membership.
type Member struct {
	Name    NodeName `json:"name"`
	Address string   `json:"address"`
	// Gossip is the agent's gossip address (host:port). It is empty if the agent is registered
	// but unknown to gossip.
	Gossip  string    `json:"gossip,omitempty"`
	Tags    []NodeTag `json:"tags"`
	Alive   bool      `json:"alive"`
	Voter   bool      `json:"voter"`
	Leader  bool      `json:"leader"`
	Version string    `json:"version"`
	// DataFormat is the newest data format that the agent knows. It is 0 if the responding
	// agent cannot tell.
	DataFormat int `json:"data_format,omitempty"`
	// Draining says that the node takes no further work.
	Draining bool `json:"draining"`
	// Cordoned, Ephemeral, ControlPlane and Deleted are as in Node.
	Cordoned     bool `json:"cordoned,omitempty"`
	Ephemeral    bool `json:"ephemeral,omitempty"`
	ControlPlane bool `json:"control_plane,omitempty"`
	Deleted      bool `json:"deleted,omitempty"`
	// Owned counts the clusters and persistent instances that the agent manages.
	Owned int `json:"owned"`
	// DiskFree is about how many bytes are free on the disk of the node's buckets. It is nil if that is unknown.
	DiskFree *int64 `json:"disk_free,omitempty"`
}

// Gone returns the line of Status.Degraded for an agent that is not alive.
func (m *Member) Gone() string { return "agent " + string(m.Name) + " does not answer" }

// RaftStatus is one agent's view of Raft.
type RaftStatus struct {
	Node   NodeName `json:"node"` // the responding agent
	Leader NodeName `json:"leader"`
	Term   uint64   `json:"term"`
	// Index is the last index that the agent has applied.
	Index uint64 `json:"index"`
	// LastContact is the time since the agent last heard from the leader, in milliseconds. It
	// is 0 on the leader.
	LastContact int64        `json:"last_contact_ms"`
	Servers     []RaftServer `json:"servers"`
}

// RaftServer is one agent in Raft's configuration.
type RaftServer struct {
	Name    NodeName `json:"name"`
	Address string   `json:"address"` // host:port of Raft, as last known
	Voter   bool     `json:"voter"`
	Leader  bool     `json:"leader"`
	Alive   bool     `json:"alive"`
}

// Status summarizes a deployment. With ?brief=true, it omits Clusters, Storage and
// Degraded.
type Status struct {
	Node      NodeName  `json:"node"`
	Version   string    `json:"version"`
	Driver    string    `json:"driver"`
	Socket    string    `json:"socket"`
	SocketDir string    `json:"socket_dir"`
	Leader    NodeName  `json:"leader"`
	Index     uint64    `json:"index"`
	StartedAt time.Time `json:"started_at"`
	// SharedTags are the node tags on which several clusters are in use. They have
	// no <tag>.sock; each cluster has its _<cluster>.sock.
	SharedTags []NodeTag `json:"shared_tags,omitempty"`
	// Stores has the names in the agent's setting stores.
	Stores []string `json:"stores,omitempty"`
	// CA holds the certificates of the agent's tls_ca_file, in PEM format. Clients verify
	// Redis and Sentinel against them.
	CA string `json:"ca,omitempty"`
	// Deployment identifies the deployment. It is empty until the agents have bootstrapped
	// Raft. `framedb raft recover` assigns a new ID.
	Deployment string               `json:"deployment"`
	Members    []Member             `json:"members"`
	Clusters   []Cluster            `json:"clusters"`
	Storage    []PersistentInstance `json:"storage"`
	Sources    int                  `json:"sources"`
	Mappings   int                  `json:"mappings"`
	// Degraded lists the current problems, one sentence each.
	Degraded []string `json:"degraded"`
}
