package state

import (
	"encoding/json"
	"fmt"

	"github.com/framedb/framedb/client/wire"
)

// Command is a typed change of the state. Each command type documents its result
// (Result.Value) and its errors. A refused command changes nothing.
type Command interface {
	// Type returns the command's stable name in the Raft log.
	Type() CommandType
}

// CommandType names a command in the log. Names may be added, but never changed or
// removed.
type CommandType string

// CreateClusters creates every named cluster with one spec, all or none, each
// in PhaseCreating with Generation 1 and without an owner.
//
// Result: []wire.Cluster in the order of Names. Errors: ErrInvalidArgument (a name, the
// spec or Metadata is invalid, or Names is empty), ErrAlreadyExists (a name is listed
// twice, or a cluster or persistent instance has it; the error says which name),
// ErrTooLarge (Metadata).
type CreateClusters struct {
	Names []wire.ClusterName `json:"names"`
	Spec  wire.ClusterSpec   `json:"spec"`
	// Metadata applies to each cluster.
	Metadata json.RawMessage `json:"metadata,omitempty"`
}

// UpdateCluster applies the non-nil fields and increments Generation if the spec changes.
// Metadata is not part of the spec.
//
// Result: wire.Cluster; unchanged if nothing differs.
// Errors: ErrNotFound, ErrInvalidArgument, ErrTooLarge (the metadata),
// ErrConflict (it is being removed).
type UpdateCluster struct {
	Name wire.ClusterName `json:"name"`
	wire.UpdateCluster
}

// RemoveCluster puts the cluster into PhaseRemoving and moves each of its sources to the
// least loaded remaining cluster on the node tag (see View.LeastLoaded). If no cluster
// remains, the mappings are deleted. Recorded groups get a report for each source whose
// frames may have waited there (see Handover). The command is idempotent.
//
// Result: wire.RemovedCluster.
// Errors: ErrNotFound.
type RemoveCluster struct {
	Name wire.ClusterName `json:"name"`
}

// PurgeCluster deletes a cluster in PhaseRemoving and its instances, after they have
// stopped. Epoch is the owner's epoch; 0 skips that check.
//
// Result: none. Errors: ErrConflict (it is not being removed, or Epoch is not
// the stored one). A cluster that is gone already is no error.
type PurgeCluster struct {
	Name  wire.ClusterName `json:"name"`
	Epoch uint64           `json:"epoch,omitempty"`
}

// Item identifies something that has an owner: a cluster or a persistent instance. Exactly
// one field is set.
type Item struct {
	Cluster wire.ClusterName `json:"cluster,omitempty"`
	Storage wire.FrameDBID   `json:"storage,omitempty"`
}

// String formats the item for messages: cluster "a", persistent instance "disk-1".
func (i Item) String() string {
	if i.Storage != "" {
		return fmt.Sprintf("persistent instance %q", string(i.Storage))
	}
	return fmt.Sprintf("cluster %q", string(i.Cluster))
}

// AssignOwner makes a node the owner of an item and increments OwnerEpoch, which fences
// the former owner. It records a Leftover for that owner, except in a cluster across nodes,
// whose members stay where they are. A ready item is degraded until its new owner reports.
//
// Epoch is the OwnerEpoch that the proposer saw, so only one of two concurrent assignments
// succeeds. If the node already owns the item in Epoch or Epoch+1, nothing changes, which
// makes retries safe.
//
// Result: wire.Cluster or wire.PersistentInstance.
// Errors: ErrNotFound (the item, or the node: Field is owner), ErrConflict
// (another epoch; or, with Field owner, the node is draining, or does not
// carry the tag of an item that is not being removed).
type AssignOwner struct {
	Item
	Owner wire.NodeName `json:"owner"`
	Epoch uint64        `json:"epoch"`
	// KeepsStatus leaves the phase and the reason as they are, for an item whose servers do not depend on its owner.
	KeepsStatus bool `json:"keeps_status,omitempty"`
}

// ReportUnattended records why no agent manages an item, and degrades a ready one. Owner
// and epoch do not change. The next report or assignment replaces the reason.
//
// Result: none. Errors: ErrNotFound, ErrConflict (another epoch).
type ReportUnattended struct {
	Item
	Epoch  uint64 `json:"epoch"`
	Reason string `json:"reason"`
}

// ForgetLeftover records that a former owner has cleaned up an item.
//
// Result: none. A leftover that is unknown or has another epoch is ignored.
type ForgetLeftover struct{ Leftover }

// ReportCluster stores what the owner observed: the status and the complete list of
// instances. Owner and epoch must match the stored values, so a report never changes them
// and a former owner's report is refused. A cluster in PhaseRemoving stays in that phase.
// A report that changes nothing updates no row or table index.
//
// Result: none. Errors: ErrNotFound, ErrConflict (fenced).
type ReportCluster struct {
	Name      wire.ClusterName   `json:"name"`
	Status    wire.ClusterStatus `json:"status"`
	Instances []wire.Instance    `json:"instances"`
}

// PlaceMembers replaces the placement of a cluster across nodes. Epoch is the owner's epoch.
//
// Result: none. Errors: ErrNotFound, ErrConflict (another epoch, the cluster is being removed
// or is not across nodes), ErrInvalidArgument (a node is named twice).
type PlaceMembers struct {
	Name  wire.ClusterName `json:"name"`
	Epoch uint64           `json:"epoch"`
	Nodes []wire.NodeName  `json:"nodes"`
}

// ImportCluster stores an unknown cluster that was found running. It starts in
// PhaseCreating, so that its owner adopts it. If its data is tied to a node, Owner names
// that node, which owns it in epoch 1.
//
// Result: wire.Cluster. Errors: ErrInvalidArgument, ErrAlreadyExists, those of
// AssignOwner.
type ImportCluster struct {
	Name  wire.ClusterName `json:"name"`
	Spec  wire.ClusterSpec `json:"spec"`
	Owner wire.NodeName    `json:"owner,omitempty"`
}

// CreateMapping maps a source on a node tag to Cluster or, when Cluster is
// empty, to the least loaded cluster on the tag.
//
// Result: wire.Mapping.
// Errors: ErrInvalidArgument, ErrAlreadyExists (the pair is mapped),
// ErrNotFound (Cluster is unknown), ErrConflict (Cluster is on another tag or
// being removed), ErrNoCluster (no cluster on the tag).
type CreateMapping struct {
	Source   wire.SourceID    `json:"source_id"`
	NodeTag  wire.NodeTag     `json:"node_tag"`
	Cluster  wire.ClusterName `json:"cluster,omitempty"`
	Metadata json.RawMessage  `json:"metadata,omitempty"`
	// Placed is of data format 5.
	Placed bool `json:"placed,omitempty"`
}

// RemoveMapping removes one mapping. Result: wire.Mapping as it was.
// Errors: ErrNotFound.
type RemoveMapping struct {
	Source  wire.SourceID `json:"source_id"`
	NodeTag wire.NodeTag  `json:"node_tag"`
}

// ReassignSource points one mapping at another cluster on the same tag.
// Result: wire.Mapping. Errors: ErrNotFound (mapping or cluster), ErrConflict
// (other tag, being removed, or another ModifyIndex).
type ReassignSource struct {
	Source  wire.SourceID    `json:"source_id"`
	NodeTag wire.NodeTag     `json:"node_tag"`
	Cluster wire.ClusterName `json:"cluster"`

	// The other fields are of data format 5.

	// ModifyIndex, if not 0, refuses the move if the mapping has changed since it was planned.
	ModifyIndex uint64 `json:"modify_index,omitempty"`
	// Restarted says that the former cluster's node is dead. Each recorded group gets a report
	// that frames are missing.
	Restarted bool `json:"restarted,omitempty"`
}

// ReassignInstance moves all sources of a cluster to the least loaded other
// clusters on the tag, one by one.
// Result: wire.RemovedCluster (Unmapped stays empty).
// Errors: ErrNotFound, ErrNoCluster (no other cluster on the tag).
type ReassignInstance struct {
	NodeTag wire.NodeTag     `json:"node_tag"`
	Cluster wire.ClusterName `json:"cluster"`
}

// UpdateMetadata replaces a mapping's metadata. Result: wire.Mapping. Errors: ErrNotFound,
// ErrInvalidArgument (Metadata is not a JSON object), ErrTooLarge.
type UpdateMetadata struct {
	Source   wire.SourceID   `json:"source_id"`
	NodeTag  wire.NodeTag    `json:"node_tag"`
	Metadata json.RawMessage `json:"metadata"`
}

// RegisterNode stores an agent's registration. It preserves the label and the drain that
// users set, and clears Deleted. A Cordoned node is Draining too. Result: wire.Node. Errors: ErrInvalidArgument.
type RegisterNode struct {
	Node wire.Node `json:"node"`
	// DefaultMaxMemory has the new max_memory of the clusters that follow a change of the node's
	// memory. It leaves alone a cluster whose max_memory a user has set. It needs data format 6.
	DefaultMaxMemory map[wire.ClusterName]int64 `json:"default_max_memory,omitempty"`
}

// DrainNode starts or stops draining a node. A draining node gets no new clusters, and no
// new sources if another cluster on the tag can take them. A Cordoned node stays Draining.
// Result: wire.Node. Errors: ErrNotFound.
type DrainNode struct {
	Name     wire.NodeName `json:"name"`
	Draining bool          `json:"draining"`
	// Down says that the node's agent does not answer; see wire.ClusterStatus.DownAtDrain. It is of
	// data format 6.
	Down bool `json:"down,omitempty"`
}

// RemoveNode deletes a node and its leftovers. Its agent registers again at its next
// start. Result: the deleted wire.Node. Errors: ErrNotFound, ErrConflict (it owns items;
// the error names one).
type RemoveNode struct {
	Name wire.NodeName `json:"name"`
}

// LabelNode sets the node's label, or removes it when Label is empty.
// Result: wire.Node. Errors: ErrNotFound, ErrInvalidArgument.
type LabelNode struct {
	Name  wire.NodeName `json:"name"`
	Label wire.NodeTag  `json:"label"`
}

// CreateStorage creates a persistent instance in PhaseCreating with Generation 1 and no
// owner. An empty Password selects the deployment's password.
//
// Result: wire.PersistentInstance. Errors: ErrInvalidArgument (the ID, spec or password is
// invalid, or the ID has the form of a cluster member's ID), ErrAlreadyExists (a
// persistent instance or a cluster has that name).
type CreateStorage struct {
	ID       wire.FrameDBID   `json:"framedb_id"`
	Spec     wire.StorageSpec `json:"spec"`
	Password string           `json:"password,omitempty"`
}

// UpdateStorage applies the non-nil fields and increments Generation if the spec or the
// password changes. Replicas and Parameters are updated per kind of server; zero or absent
// values change nothing.
//
// Result: wire.PersistentInstance; unchanged if nothing differs.
// Errors: ErrNotFound, ErrInvalidArgument, ErrConflict (it is being removed;
// or, with Field external, FrameDB's own server would become an external one or
// the reverse).
type UpdateStorage struct {
	ID wire.FrameDBID `json:"framedb_id"`
	wire.UpdateStorage
}

// RemoveStorage puts a persistent instance into PhaseRemoving. It is idempotent.
//
// Result: wire.PersistentInstance. Errors: ErrNotFound, ErrConflict (it is the target of
// an ingestion), ErrPrecondition (IfUnchanged).
type RemoveStorage struct {
	ID wire.FrameDBID `json:"framedb_id"`
	// KeepData leaves a bucket's data where it is, also if its removal has begun. It needs data format 6.
	KeepData bool `json:"keep_data,omitempty"`
	// Adoptable allows KeepData for a bucket with a database of FrameDB's own. It needs data format 7.
	Adoptable bool `json:"adoptable,omitempty"`
	// IfUnchanged, unless it is 0, is the ModifyIndex that the instance must have.
	IfUnchanged uint64 `json:"if_unchanged,omitempty"`
}

// KeepStorage raises the ModifyIndex of a persistent instance, and so voids each RemoveStorage with
// IfUnchanged that has not been applied yet.
//
// Result: none. Errors: ErrNotFound, ErrConflict (it is being removed).
type KeepStorage struct {
	ID wire.FrameDBID `json:"framedb_id"`
}

// PurgeStorage deletes a persistent instance in PhaseRemoving, after it has stopped. Epoch
// is the owner's epoch; 0 skips that check.
//
// Result: none. Errors: ErrConflict (the instance is not being removed, or Epoch is not
// the stored epoch). An unknown instance is not an error.
type PurgeStorage struct {
	ID    wire.FrameDBID `json:"framedb_id"`
	Epoch uint64         `json:"epoch,omitempty"`
}

// ReportStorage stores what the owner observed. Owner and epoch must match the stored
// values. An instance in PhaseRemoving stays in that phase. The former password is deleted
// once the owner reports the newest generation.
//
// Result: none. Errors: ErrNotFound, ErrConflict (fenced).
type ReportStorage struct {
	ID     wire.FrameDBID     `json:"framedb_id"`
	Status wire.StorageStatus `json:"status"`
}

// PutIngestion creates or replaces the ingestion settings of a source.
//
// A camera's address is stored apart; the row and the result have its masked form.
//
// Result: wire.Ingestion. Errors: ErrInvalidArgument, ErrNotFound (target, queue.cluster or
// record.instance is unknown; Field says which), ErrConflict (one of them is being removed).
type PutIngestion struct {
	Source wire.SourceID      `json:"source_id"`
	Spec   wire.IngestionSpec `json:"spec"`
	// ModifyIndex is of data format 5. If it is set, the command fails with ErrPrecondition unless
	// the stored settings have that index. 0 expects none.
	ModifyIndex *uint64 `json:"modify_index,omitempty"`
}

// DeleteIngestion deletes a source's ingestion settings, so that the defaults apply.
// Result: the deleted wire.Ingestion. Errors: ErrNotFound.
type DeleteIngestion struct {
	Source wire.SourceID `json:"source_id"`
	// ModifyIndex is as in PutIngestion.
	ModifyIndex *uint64 `json:"modify_index,omitempty"`
}

func (CreateClusters) Type() CommandType   { return "cluster.create" }
func (UpdateCluster) Type() CommandType    { return "cluster.update" }
func (RemoveCluster) Type() CommandType    { return "cluster.remove" }
func (PurgeCluster) Type() CommandType     { return "cluster.purge" }
func (ReportCluster) Type() CommandType    { return "cluster.report" }
func (PlaceMembers) Type() CommandType     { return "cluster.place" }
func (ImportCluster) Type() CommandType    { return "cluster.import" }
func (AssignOwner) Type() CommandType      { return "owner.assign" }
func (ReportUnattended) Type() CommandType { return "owner.unattended" }
func (ForgetLeftover) Type() CommandType   { return "leftover.forget" }
func (CreateMapping) Type() CommandType    { return "mapping.create" }
func (RemoveMapping) Type() CommandType    { return "mapping.remove" }
func (ReassignSource) Type() CommandType   { return "mapping.reassign" }
func (ReassignInstance) Type() CommandType { return "mapping.reassign_instance" }
func (UpdateMetadata) Type() CommandType   { return "mapping.metadata" }
func (RegisterNode) Type() CommandType     { return "node.register" }
func (LabelNode) Type() CommandType        { return "node.label" }
func (DrainNode) Type() CommandType        { return "node.drain" }
func (RemoveNode) Type() CommandType       { return "node.remove" }
func (CreateStorage) Type() CommandType    { return "storage.create" }
func (UpdateStorage) Type() CommandType    { return "storage.update" }
func (RemoveStorage) Type() CommandType    { return "storage.remove" }
func (KeepStorage) Type() CommandType      { return "storage.keep" }
func (PurgeStorage) Type() CommandType     { return "storage.purge" }
func (ReportStorage) Type() CommandType    { return "storage.report" }
func (PutIngestion) Type() CommandType     { return "ingestion.put" }
func (DeleteIngestion) Type() CommandType  { return "ingestion.delete" }
