package wire

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/pem"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Limits of a persistent instance.
const (
	// MaxStorageReplicas bounds the number of servers of each kind.
	MaxStorageReplicas = 100
	// MaxParameters bounds all database parameters together, in bytes.
	MaxParameters = 64 << 10
	// MaxPassword bounds a password, in bytes.
	MaxPassword = 128
)

// DefaultStorageSize is the default of StorageSpec.StorageSize, as in the original
// FrameDB.
const DefaultStorageSize = "10Gi"

// StorageSpec is the desired state of a persistent instance. A stored spec has its
// defaults applied and passes Validate.
type StorageSpec struct {
	// NodeTag selects the nodes. Only a bucket may have none, which stands for all nodes.
	NodeTag NodeTag `json:"node_tag"`
	// StorageSize is the size of each TiKV volume, as a Kubernetes quantity. The default is
	// DefaultStorageSize. Drivers without volumes record it but do not enforce it.
	StorageSize string `json:"storage_size"`
	// Replicas is the number of servers of each kind, at least 1. Other engines and external
	// databases count as one server.
	Replicas StorageReplicas `json:"replicas"`
	// Parameters configures the database.
	Parameters StorageParameters `json:"parameters,omitzero"`
	// External selects an existing server, which FrameDB never starts or stops. If it is nil,
	// FrameDB runs the server.
	External *ExternalStorage `json:"external,omitempty"`
	// Exclusive declares that no other program writes to data_table. A row that differs from
	// what FrameDB stored then counts as corrupt and is never served.
	Exclusive bool `json:"exclusive,omitempty"`
	// Backup schedules backups. Nil disables them.
	Backup *BackupPlan `json:"backup,omitempty"`
	// Kubernetes customizes the pods. Only the kubernetes driver accepts it.
	Kubernetes StoragePods `json:"kubernetes,omitzero"`
	// Bodies makes the instance a bucket, whose database only agents open.
	Bodies *Bodies `json:"bodies,omitempty"`
	// Copies is 3 for an instance whose data lies on three nodes of its tag, and 0 or 1 for a single copy.
	Copies int `json:"copies,omitempty"`
}

// StoragePods customizes the pods of a persistent instance. A change restarts the servers
// that it concerns, one at a time.
type StoragePods struct {
	// Tolerations has the syntax of a pod's spec.tolerations, and applies to all servers.
	Tolerations json.RawMessage `json:"tolerations,omitempty"`
	// Resources has the form {"tikv": {"cpu": 4, "memory": "16Gi"}, "pd": …, "tidb": …}.
	// Each value is both request and limit.
	Resources json.RawMessage `json:"resources,omitempty"`
}

// IsZero reports whether no field is set.
func (p StoragePods) IsZero() bool { return len(p.Tolerations)+len(p.Resources) == 0 }

// StorageReplicas counts the servers of TiDB.
type StorageReplicas struct {
	PD   int `json:"pd"`
	TiKV int `json:"tikv"`
	TiDB int `json:"tidb"`
}

// StorageParameters holds a JSON object for each kind of server, structured like its
// configuration file. Other engines read their system variables from the TiDB field.
type StorageParameters struct {
	PD   json.RawMessage `json:"pd,omitempty"`
	TiKV json.RawMessage `json:"tikv,omitempty"`
	TiDB json.RawMessage `json:"tidb,omitempty"`
}

// ExternalStorage is a TiDB or MySQL server that exists already.
type ExternalStorage struct {
	Address  string `json:"address"`            // host:port
	User     string `json:"user,omitempty"`     // default "root"
	Database string `json:"database,omitempty"` // default DefaultDatabase; it must exist unless User may create it
	TLS      bool   `json:"tls,omitempty"`
	// CA holds the certificates, in PEM format, that verify the server instead of the
	// system's. It requires TLS. The server's certificate must name the host of its address.
	CA string `json:"ca,omitempty"`
	// Fallbacks holds further addresses of the same database, separated by commas, such as the
	// other nodes of a Galera cluster. All clients use one address at a time, which
	// StorageStatus.URL names. It is a string so that the struct stays comparable.
	Fallbacks string `json:"fallbacks,omitempty"`
}

// MaxExternalAddresses bounds the addresses of an external database, including the first.
const MaxExternalAddresses = 16

// Addresses returns Address, followed by the fallbacks.
func (e *ExternalStorage) Addresses() []string {
	if e.Fallbacks == "" {
		return []string{e.Address}
	}

	return append([]string{e.Address}, strings.Split(e.Fallbacks, ",")...)
}

// DefaultDatabase is the database that holds data_table.
const DefaultDatabase = "framedb"

// DefaultStorageUser is the default database user for FrameDB and applications.
const DefaultStorageUser = "root"

// BackupPlan schedules the backups of an instance.
type BackupPlan struct {
	// Schedule is a cron line of five fields in UTC, or "@every 6h", "@daily"
	// and the like.
	Schedule string `json:"schedule"`
	// Target is the name of a backup target in the agents' configuration. A personal agent takes the
	// absolute path of a directory.
	Target string `json:"target"`
	// Keep is the number of complete backups to keep. 0 keeps all.
	Keep int `json:"keep,omitempty"`
}

// PersistentInstance is a database that stores its data on disk.
type PersistentInstance struct {
	ID FrameDBID `json:"framedb_id"`
	StorageSpec
	// Generation counts the changes of the spec and the password, from 1.
	Generation  uint64        `json:"generation"`
	Status      StorageStatus `json:"status"`
	CreateIndex uint64        `json:"create_index"`
	ModifyIndex uint64        `json:"modify_index"`

	// Links are those of a bucket, sorted by their folders.
	Links []Link `json:"links,omitempty"`
	// Members are those of an instance with three copies.
	Members []StorageMember `json:"members,omitempty"`
	// Move is set while a bucket with one copy moves to another node.
	Move *BucketMove `json:"move,omitempty"`
}

// StorageStatus is the state of a persistent instance as its owner last reported it.
type StorageStatus struct {
	Phase Phase `json:"phase"`
	// Reason says why the instance is not ready. It is empty for a ready instance.
	Reason string `json:"reason,omitempty"`
	// ObservedGeneration is the latest generation that was fully applied.
	ObservedGeneration uint64 `json:"observed_generation"`
	// Engine is the detected database engine. It is empty until the server has been queried.
	Engine Engine `json:"engine,omitempty"`
	// Version is the version that the server reports.
	Version string `json:"version,omitempty"`
	// URL is mysql://host:port, without credentials. Of several external addresses, it has the
	// active one. For EngineSQLite it is sqlite:///path, which only the agent on Node opens.
	URL string `json:"url,omitempty"`
	// AddressReason names the external addresses that are down, and why, if there are several.
	// For three copies, it says why no member takes queries.
	AddressReason string `json:"address_reason,omitempty"`
	// CompleteCopies counts the members that run and have all data, if the instance has three copies.
	CompleteCopies int `json:"complete_copies,omitempty"`
	// ForcedAt is the time of the latest forced move, which may have lost writes.
	ForcedAt time.Time `json:"forced_at,omitzero"`
	// KeepData says that a bucket is being removed without its folder, its bodies and its external tables.
	KeepData bool `json:"keep_data,omitempty"`
	// StoreEmptied says that the removal of a bucket with three copies has deleted its bodies in the store,
	// and no longer needs the members.
	StoreEmptied bool `json:"store_emptied,omitempty"`
	// InFolder says that a bucket's database lies in its folder below bodies_dir, and not in the data directory.
	InFolder bool `json:"in_folder,omitempty"`
	// Adoption is set from the adoption of a bucket until it is first ready. A removal deletes nothing meanwhile.
	Adoption Adoption `json:"adoption,omitempty"`
	// Socket is the server's unix socket on Node, empty where there is none.
	Socket string `json:"socket,omitempty"`
	// Node is the server's node, if it runs on a single one.
	Node NodeName `json:"node,omitempty"`
	// Ready counts the servers that are ready.
	Ready StorageReplicas `json:"ready"`
	// LastBackup names the last complete backup; BackupReason says why a later
	// one failed.
	LastBackup   string    `json:"last_backup,omitempty"`
	LastBackupAt time.Time `json:"last_backup_at,omitzero"`
	BackupReason string    `json:"backup_reason,omitempty"`
	// Owner is the node whose agent manages the instance.
	Owner NodeName `json:"owner,omitempty"`
	// OwnerEpoch increases with each change of owner. It fences off the previous owner.
	OwnerEpoch uint64 `json:"owner_epoch"`
}

// Engine is a kind of database.
type Engine string

const (
	EngineTiDB    Engine = "tidb"
	EngineMariaDB Engine = "mariadb"
	EngineMySQL   Engine = "mysql"
	// EngineSQLite runs inside the agent. Only a bucket on one machine has it.
	EngineSQLite Engine = "sqlite"
)

// CreateStorage is the body of POST /v1/storage.
type CreateStorage struct {
	ID FrameDBID `json:"framedb_id"`
	StorageSpec
	// Password is the database user's password. It defaults to the deployment's password.
	Password string `json:"password,omitempty"`
}

// UpdateStorage is the body of PATCH /v1/storage/{framedb_id}. Absent fields and replica
// counts of 0 leave the current values unchanged. The parameters of each kind of server
// are replaced as a whole; {} clears them.
type UpdateStorage struct {
	StorageSize *string            `json:"storage_size,omitempty"`
	Replicas    *StorageReplicas   `json:"replicas,omitempty"`
	Parameters  *StorageParameters `json:"parameters,omitempty"`
	External    *ExternalStorage   `json:"external,omitempty"`
	Exclusive   *bool              `json:"exclusive,omitempty"`
	// Backup replaces the backup plan. An empty plan disables backups.
	Backup   *BackupPlan `json:"backup,omitempty"`
	Password *string     `json:"password,omitempty"`
	// Kubernetes replaces all of StorageSpec.Kubernetes; {} restores the defaults.
	Kubernetes *StoragePods `json:"kubernetes,omitempty"`
	// Bodies changes a bucket.
	Bodies *UpdateBodies `json:"bodies,omitempty"`
	// Copies gives an instance with one copy three. 0 changes nothing, and there is no way back.
	Copies int `json:"copies,omitempty"`
}

// ApplyTo changes the fields of spec that the update sets, without validating them.
// Raft's state machine calls it, so its result must be the same in every version.
func (u *UpdateStorage) ApplyTo(spec *StorageSpec) {
	set(&spec.StorageSize, u.StorageSize)
	set(&spec.Exclusive, u.Exclusive)
	set(&spec.Kubernetes, u.Kubernetes)
	if r := u.Replicas; r != nil {
		to := &spec.Replicas
		to.PD, to.TiKV, to.TiDB = cmp.Or(r.PD, to.PD), cmp.Or(r.TiKV, to.TiKV), cmp.Or(r.TiDB, to.TiDB)
	}
	if p := u.Parameters; p != nil {
		to := &spec.Parameters
		to.PD, to.TiKV, to.TiDB = changeParameters(to.PD, p.PD), changeParameters(to.TiKV, p.TiKV), changeParameters(to.TiDB, p.TiDB)
	}
	spec.External = cmp.Or(u.External, spec.External)
	spec.Backup = cmp.Or(u.Backup, spec.Backup)
	spec.Copies = cmp.Or(u.Copies, spec.Copies)
	spec.Bodies = spec.Bodies.changed(u.Bodies)
}

// changeParameters returns the new parameters for one kind of server. {} clears them.
func changeParameters(old, by json.RawMessage) json.RawMessage {
	switch string(by) {
	case "":
		return old
	case "{}":
		return nil
	}
	return by
}

// ApplyDefaults fills fields that are zero; NodeTag has no default.
func (s *StorageSpec) ApplyDefaults() {
	if s.StorageSize == "" {
		s.StorageSize = DefaultStorageSize
	}
	for _, n := range []*int{&s.Replicas.PD, &s.Replicas.TiKV, &s.Replicas.TiDB} {
		if *n == 0 {
			*n = 1
		}
	}
	if s.Backup != nil && *s.Backup == (BackupPlan{}) {
		s.Backup = nil
	}
	if s.External == nil {
		return
	}
	external := *s.External
	if external.User == "" {
		external.User = DefaultStorageUser
	}
	if external.Database == "" {
		external.Database = DefaultDatabase
	}
	s.External = &external
}

var (
	quantity   = regexp.MustCompile(`^[1-9][0-9]{0,11}([KMGTP]i|[kMGTP])?$`)
	identifier = regexp.MustCompile(`^[A-Za-z0-9_][-A-Za-z0-9_]{0,63}$`)
)

// Validate returns an Error whose Field is the JSON name of the first invalid field. The
// syntax of the backup schedule is left to the scheduler.
func (s *StorageSpec) Validate() error {
	if err := s.NodeTag.Validate(); err != nil && (s.NodeTag != "" || !s.Layout().IsBucket()) {
		return InField("node_tag", err)
	}
	if !quantity.MatchString(s.StorageSize) {
		return InField("storage_size", Errorf(CodeInvalidArgument, "%q is no size: give a whole number of bytes, with Ki, Mi, Gi or Ti behind it", s.StorageSize))
	}
	for _, n := range []struct {
		name  string
		count int
	}{{"pd", s.Replicas.PD}, {"tikv", s.Replicas.TiKV}, {"tidb", s.Replicas.TiDB}} {
		if n.count < 1 || n.count > MaxStorageReplicas {
			return InField("replicas."+n.name, Errorf(CodeInvalidArgument, "%d is out of range: give 1 to %d", n.count, MaxStorageReplicas))
		}
	}
	if err := s.Parameters.validate(); err != nil {
		return err
	}
	if err := s.External.validate(); err != nil {
		return err
	}
	if err := s.Bodies.validate(); err != nil {
		return err
	}
	if err := s.validateCopies(); err != nil {
		return err
	}
	return s.Backup.validate()
}

func (p *StorageParameters) validate() error {
	total := 0
	for _, part := range []struct {
		name string
		text json.RawMessage
	}{{"pd", p.PD}, {"tikv", p.TiKV}, {"tidb", p.TiDB}} {
		total += len(part.text)
		if len(part.text) > 0 && (!json.Valid(part.text) || bytes.TrimSpace(part.text)[0] != '{') {
			return InField("parameters."+part.name, Errorf(CodeInvalidArgument, "it is no JSON object"))
		}
	}
	if total > MaxParameters {
		return InField("parameters", Errorf(CodeInvalidArgument, "they have %d bytes: at most %d are allowed", total, MaxParameters))
	}
	return nil
}

func (e *ExternalStorage) validate() error {
	if e == nil {
		return nil
	}
	if !isServerAddress(e.Address) {
		return InField("external.address", Errorf(CodeInvalidArgument, "%q is not host:port", e.Address))
	}
	if err := e.checkFallbacks(); err != nil {
		return InField("external.fallbacks", err)
	}
	if !identifier.MatchString(e.Database) {
		return InField("external.database", Errorf(CodeInvalidArgument, "%q is not allowed: give up to 64 letters, digits, '_' and '-'", e.Database))
	}
	if e.User == "" || len(e.User) > 80 || !isPrintable(e.User) || strings.ContainsAny(e.User, ":@/") {
		return InField("external.user", Errorf(CodeInvalidArgument, "%q is no user: give up to 80 printable characters without ':', '@' and '/'", e.User))
	}
	if err := e.checkCA(); err != nil {
		return InField("external.ca", err)
	}
	return nil
}

func isServerAddress(address string) bool {
	host, port, err := net.SplitHostPort(address)
	if err != nil || host == "" || strings.ContainsAny(host, " /@?") {
		return false
	}

	n, err := strconv.Atoi(port)
	return err == nil && n >= 1 && n <= 65535
}

// maxServerAddress is the length of the longest DNS name with a port.
const maxServerAddress = 253 + len(":65535")

func (e *ExternalStorage) checkFallbacks() error {
	if e.Fallbacks == "" {
		return nil
	}
	if n := 2 + strings.Count(e.Fallbacks, ","); n > MaxExternalAddresses {
		return Errorf(CodeInvalidArgument, "there are %d addresses: give at most %d, including the first", n, MaxExternalAddresses)
	}

	all := e.Addresses()
	for i, address := range all {
		switch {
		case len(address) > maxServerAddress:
			return Errorf(CodeInvalidArgument, "an address has %d bytes: at most %d are allowed", len(address), maxServerAddress)
		case !isServerAddress(address) || !isPrintable(address):
			return Errorf(CodeInvalidArgument, "%q is not host:port: separate the addresses by commas, without spaces", address)
		case slices.Contains(all[:i], address):
			return Errorf(CodeInvalidArgument, "%q is given twice: give each address once", address)
		}
	}

	return nil
}

// MaxCA bounds ExternalStorage.CA and IngestCamera.CA, in bytes.
const MaxCA = 256 << 10

func (e *ExternalStorage) checkCA() error {
	if e.CA != "" && !e.TLS {
		return Errorf(CodeInvalidArgument, "it requires external.tls")
	}
	return checkCA(e.CA)
}

// checkCA checks only the PEM structure, because Raft's state machine calls it and parsers of
// certificates change between versions of Go.
func checkCA(ca string) error {
	if ca == "" {
		return nil
	} else if len(ca) > MaxCA {
		return Errorf(CodeInvalidArgument, "it has %d bytes: at most %d are allowed", len(ca), MaxCA)
	}
	block, rest := pem.Decode([]byte(ca))
	for block != nil && block.Type == "CERTIFICATE" {
		if block, rest = pem.Decode(rest); block == nil {
			return nil
		}
	}
	return Errorf(CodeInvalidArgument, "give the authority's certificates in PEM format, and no key")
}

func (p *BackupPlan) validate() error {
	switch {
	case p == nil:
		return nil
	case p.Schedule == "" || len(p.Schedule) > 200:
		return InField("backup.schedule", Errorf(CodeInvalidArgument, "give a cron line of five fields, or \"@every 6h\" or the like"))
	case !isBackupTarget(p.Target):
		return InField("backup.target", Errorf(CodeInvalidArgument, "%q is no name of a backup target of the agents' configuration", p.Target))
	case p.Keep < 0 || p.Keep > 100_000:
		return InField("backup.keep", Errorf(CodeInvalidArgument, "%d is out of range: give 0 to keep all, or at most 100000", p.Keep))
	}
	return nil
}

// isBackupTarget accepts a name or an absolute path. Only a personal agent proposes a path.
func isBackupTarget(target string) bool {
	const maxPath = 4096

	if strings.HasPrefix(target, "/") {
		return len(target) <= maxPath
	}
	return isLabelValue(target) && len(target) <= MaxNodeTag
}

// ValidatePassword returns an ErrInvalidArgument with Field "password" if p is too long or
// not printable ASCII. An empty password selects the deployment's password.
func ValidatePassword(p string) error {
	if len(p) > MaxPassword || !isPrintable(p) {
		return InField("password", Errorf(CodeInvalidArgument, "give at most %d printable ASCII characters without spaces", MaxPassword))
	}
	return nil
}
