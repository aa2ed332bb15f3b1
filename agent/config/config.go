// Package config loads and validates the agent's configuration.
//
// Package agent exports Config as an alias, so each exported field and method of it is a
// promise. What only the agent needs is therefore a function.
package config

import (
	"errors"
	"log/slog"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/framedb/framedb/actors/memory"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/transfer/backup"
)

// The drivers, as Config.Driver names them.
const (
	ProcessDriver    = "process"
	KubernetesDriver = "kubernetes"
)

// Config is the agent's configuration. Every key can be set in the file. All except
// BackupTargets and Stores can be set in the environment, in upper case with the prefix FRAMEDB_ and
// with commas between list elements. [Flags] defines flags for some. Flags override the
// environment, which overrides the file. No key holds a secret: secrets are in the files
// that the *_file keys name.
type Config struct {
	// Dev runs a single development node with the process driver. It listens on loopback
	// unless Listen or Advertise is set, and uses a temporary directory unless DataDir is set.
	Dev bool `koanf:"dev"`
	// Personal is true for a user's own agent, which programs start when they need it. No key sets it.
	Personal bool `koanf:"-"`
	// DataDir holds the agent's persistent state. Only one agent may use it at a time.
	DataDir string `koanf:"data_dir"`
	// Listen is the host:port of the REST API. An empty host means all addresses.
	Listen string `koanf:"listen"`
	// S3Listen is the host:port of the S3 endpoint, or empty for none. It uses the REST API's
	// TLS files, tokens, audit log and metrics.
	S3Listen string `koanf:"s3_listen"`
	// S3Domains are host names of the S3 endpoint. In BUCKET.DOMAIN, the first label is the bucket.
	S3Domains []string `koanf:"s3_domains"`
	// S3CORSOrigins are the web origins whose pages may use the S3 endpoint. "*" allows all.
	S3CORSOrigins []string `koanf:"s3_cors_origins"`
	// Socket is the path of the agent's unix socket, at most 107 bytes.
	Socket string `koanf:"socket"`
	// SocketDir is where the Redis sockets and <node tag>.sock are.
	SocketDir string `koanf:"socket_dir"`
	// NodeName is the agent's identity in gossip and Raft; it never changes for
	// a data directory. Default: the host name.
	NodeName wire.NodeName `koanf:"node_name"`
	// NodeTags are the tags that this node carries.
	NodeTags []wire.NodeTag `koanf:"node_tag"`
	// Namespace is part of service names (C-redis.<namespace>.svc.cluster.local).
	Namespace string `koanf:"namespace"`
	// Driver deploys clusters: "process" on this machine, "kubernetes" as pods.
	Driver string `koanf:"driver"`
	// SecretFile holds the secret that all agents of a deployment share. Default: <data_dir>/secret,
	// which a standalone agent generates.
	SecretFile string `koanf:"secret_file"`
	// PasswordFile holds the deployment's Redis password. By default the agent gets it from the
	// others or derives it from the secret, and keeps it in <data_dir>/password.
	PasswordFile string `koanf:"password_file"`
	// FormerPasswordFile holds a second password that Redis accepts during a rotation.
	// The file need not exist.
	FormerPasswordFile string `koanf:"former_password_file"`
	// AppPasswordFile holds the login of the restricted Redis user for applications.
	AppPasswordFile string `koanf:"app_password_file"`

	// Advertise is the IP address at which other machines reach this node. The node's Redis
	// servers listen there too. Default: this machine's first non-loopback address, or
	// loopback with Dev.
	Advertise string `koanf:"advertise"`
	// Join lists gossip addresses of other agents. An entry is host:port, where every address
	// of a DNS name is tried, or file:/path with one address per line.
	Join []string `koanf:"join"`
	// Expect is the number of agents that bootstrap a new deployment. It only matters while
	// none of them has state. The default is 1 without Join. With Join it is 0: the agent
	// waits to be admitted to an existing deployment.
	Expect int `koanf:"expect"`
	// MaxVoters limits the Raft voters and must be odd. Further agents are non-voters.
	MaxVoters int `koanf:"max_voters"`
	// Ephemeral says that this node may vanish without a warning, as a spot instance does. It then
	// votes only while no permanent agent is registered, and gets a bucket only when it is named.
	Ephemeral bool `koanf:"ephemeral"`
	// RaftBind and GossipBind are host:port; port 0 picks a free one. Default: ports 5001 and
	// 5002 of Advertise, or free loopback ports for a standalone agent.
	RaftBind   string `koanf:"raft_bind"`
	GossipBind string `koanf:"gossip_bind"`
	// GossipLabel separates deployments that share a network.
	GossipLabel string `koanf:"gossip_label"`
	// TLSCertFile, TLSKeyFile and TLSCAFile enable TLS for the REST API and S3. They hold
	// the agent's certificate for the DNS name framedb-agent, its key, and the authority that
	// signed all agents' certificates. Replaced files take effect within seconds.
	TLSCertFile string `koanf:"tls_cert_file"`
	TLSKeyFile  string `koanf:"tls_key_file"`
	TLSCAFile   string `koanf:"tls_ca_file"`
	// RedisTLSCertFile and RedisTLSKeyFile hold the certificate for the Redis and Sentinel
	// servers of clusters with TLS. TLSCAFile must sign it, for the DNS name framedb-redis and
	// not for framedb-agent. Replaced files reach the running servers.
	RedisTLSCertFile string `koanf:"redis_tls_cert_file"`
	RedisTLSKeyFile  string `koanf:"redis_tls_key_file"`
	// TLSOptional also allows plaintext connections in both directions, for a rolling
	// migration to TLS.
	TLSOptional bool `koanf:"tls_optional"`
	// AnonymousRole is the role of a caller without a token: none, reader, writer or admin.
	AnonymousRole string `koanf:"anonymous_role"`
	// APITokensFile holds tokens besides the created ones. Each line is NAME ROLE TOKEN. All
	// agents need the same tokens. The file is reloaded every few seconds.
	APITokensFile string `koanf:"api_tokens_file"`
	// NarrowTokensFile holds further tokens that are limited to some sources and instances.
	NarrowTokensFile string `koanf:"narrow_tokens_file"`
	// PageHosts are further host names under which browsers may open the page,
	// such as that of an ingress.
	PageHosts []string `koanf:"page_host"`
	// AuditFile gets one JSON line for each administrative request and each deletion.
	AuditFile string `koanf:"audit_file"`

	// RedisServer and RedisSentinel are the programs that the process driver
	// runs; default: looked up in PATH.
	RedisServer   string `koanf:"redis_server"`
	RedisSentinel string `koanf:"redis_sentinel"`
	// RedisPort and SentinelPort are where the search for a member's free ports starts.
	// RedisPort 0 picks arbitrary free ports.
	RedisPort    int `koanf:"redis_port"`
	SentinelPort int `koanf:"sentinel_port"`
	// TiDBServer and MariaDB are the database programs of the process driver. They are looked
	// up when a persistent instance is created. It gets TiDB only if TiDBServer is set.
	// The buckets of a standalone agent get SQLite unless one of them is set.
	TiDBServer string `koanf:"tidb_server"`
	MariaDB    string `koanf:"mariadbd"`
	// StoragePort is where the search for a persistent instance's free port starts.
	StoragePort int `koanf:"storage_port"`
	// BodiesDir holds the files of this node's buckets.
	BodiesDir string `koanf:"bodies_dir"`
	// ObjectCache bounds the bytes of the node's cache of objects. 0 disables it, and -1 is a tenth of the disk, up to 50 GiB.
	ObjectCache int64 `koanf:"object_cache"`
	// StorageMinFree is the disk space in bytes that persistent instances leave free. The key also takes
	// a percentage of the disk, as does ingest_spool_min_free; the field is then its lower bound.
	// It limits FrameDB's puts, but not the programs that write with SQL.
	StorageMinFree int64 `koanf:"storage_min_free"`
	// StopProcessesOnExit stops Redis and the databases when the agent exits. Clusters without
	// backup then lose their frames. Default: true only with Dev in a temporary directory.
	StopProcessesOnExit bool `koanf:"stop_processes_on_exit"`

	// SumGroupMetrics exports the metrics of each consumer group without the label source. That
	// keeps /metrics small with many sources and groups, but does not show which source lags.
	SumGroupMetrics bool `koanf:"sum_group_metrics"`

	// Kubeconfig is the file by which the kubernetes driver finds the API server. By default
	// the driver uses the in-cluster configuration of the agent's pod. The driver's other keys
	// must be the same for all agents.
	Kubeconfig string `koanf:"kubeconfig"`
	// ClusterDomain is the DNS domain of the Kubernetes cluster.
	ClusterDomain string `koanf:"cluster_domain"`
	// EphemeralLabels make an agent Ephemeral if its Node has one of them. An entry is KEY=VALUE,
	// or KEY for any value. Default: the spot labels of Karpenter, AWS, Google Cloud and Azure.
	EphemeralLabels []string `koanf:"ephemeral_labels"`
	// ForgetDeletedAfter is how long an agent must be dead, and its Node deleted, before it is
	// forgotten. A lower value ends the warnings and resumes takeovers sooner; a higher one lets a
	// node that returns under its name keep its clusters.
	ForgetDeletedAfter time.Duration `koanf:"forget_deleted_after"`
	// RedisImage and ExporterImage are the members' images. Changing one causes a rolling
	// restart of all members.
	RedisImage    string `koanf:"redis_image"`
	ExporterImage string `koanf:"exporter_image"`
	// ImagePullPolicy is Always, IfNotPresent or Never; default: Kubernetes
	// chooses by the image's tag. ImagePullSecrets name Secrets of Namespace, and
	// of StorageNamespace for persistent instances.
	ImagePullPolicy  string   `koanf:"image_pull_policy"`
	ImagePullSecrets []string `koanf:"image_pull_secret"`
	// BackupStorageClass and BackupStorageSize configure the volumes of clusters with backup.
	// Other clusters have no volumes.
	BackupStorageClass string `koanf:"backup_storage_class"`
	BackupStorageSize  string `koanf:"backup_storage_size"`
	// StorageNamespace holds the Kubernetes objects of persistent instances.
	StorageNamespace string `koanf:"storage_namespace"`
	// TiDBVersion is the version of persistent instances. Instances that already run a newer
	// one are not downgraded.
	TiDBVersion string `koanf:"tidb_version"`
	// TiDBRegistry replaces Docker Hub for the images of persistent instances.
	TiDBRegistry string `koanf:"tidb_registry"`
	// StorageClass is used for the volumes of persistent instances. Default: the Kubernetes
	// cluster's default class.
	StorageClass string `koanf:"storage_class"`

	// IngestMemoryBytes limits the memory for incoming frames. A larger value bridges longer
	// outages without using the disk.
	IngestMemoryBytes int64 `koanf:"ingest_memory_bytes"`
	// IngestSpoolBytes, IngestSpoolAge and IngestSpoolMinFree limit the spool, where frames
	// wait on disk while their target is down or slow. They are its total size, the age of a
	// source's oldest frame, and the disk space to leave free.
	IngestSpoolBytes   int64         `koanf:"ingest_spool_bytes"`
	IngestSpoolAge     time.Duration `koanf:"ingest_spool_age"`
	IngestSpoolMinFree int64         `koanf:"ingest_spool_min_free"`
	// IngestSyncEvery syncs the spool at this interval instead of before each acknowledgement.
	// That is faster, but a power cut loses the frames acknowledged since the last sync.
	IngestSyncEvery time.Duration `koanf:"ingest_sync_every"`
	// IngestSpillAfter is how long a frame waits for a slow target before it is spooled.
	IngestSpillAfter time.Duration `koanf:"ingest_spill_after"`
	// FFmpeg is the program that decodes cameras; default: looked up in PATH.
	FFmpeg string `koanf:"ffmpeg"`
	// MaxCameras is the number of cameras at which placement gives this node no more. 0 means no limit.
	MaxCameras int `koanf:"max_cameras"`
	// FFmpegHWAccel is ffmpeg's accelerator for decoding cameras, or "auto"; default: none.
	FFmpegHWAccel string `koanf:"ffmpeg_hwaccel"`
	// FFmpegDirectRead copies the raw pixels of cameras straight out of ffmpeg's memory, where a
	// self-test passes. Without it they take a socket, which costs three more copies.
	FFmpegDirectRead bool `koanf:"ffmpeg_direct_read"`

	// SharedMemoryBytes limits the shared memory in which local programs read frames without
	// copying; 0 disables it. The agent uses at most half of the difference between its memory
	// limit and GOMEMLIMIT.
	SharedMemoryBytes int64 `koanf:"shared_memory_bytes"`

	// BackupTargets are directories or S3-compatible locations, and can only be set in the file.
	// All agents need the same targets, because an instance's owner makes its scheduled
	// backups.
	BackupTargets []backup.Target `koanf:"backup_targets"`
	// Stores are S3-compatible locations for the bodies of buckets, and can only be set in the file.
	// All agents need the same stores, because each reads and writes them itself.
	Stores []backup.Target `koanf:"stores"`
	// Origins are the directories and the S3 locations that links may show. The environment can set
	// only directories.
	Origins []Origin `koanf:"origins"`

	// LogLevel is debug, info, warn or error; LogFormat is text or json.
	LogLevel  string `koanf:"log_level"`
	LogFormat string `koanf:"log_format"`

	extra  Extra
	former formerValues
	// minFreePercents has the keys whose value is a share of the disk.
	minFreePercents map[string]int64
}

// Extra is the part of a configuration that no key sets.
type Extra struct {
	// Temporary is true if this process creates DataDir and removes it on exit.
	Temporary bool
	// Attached is true for a personal agent that ends with the program that has started it, and not when it is idle.
	Attached bool
	// LocalOnly is true if Listen is on loopback and Advertise was not given, so nobody has asked for other machines.
	LocalOnly bool
	// Forwarder is the program for process.Config.Forwarder.
	Forwarder string
	// NotifySocket is where systemd waits for the agent's start, or "" if it does not.
	NotifySocket string
	// Timing is zero, which selects the defaults, except in tests.
	Timing memory.Timing
	// ThumbnailTimeout is zero, which selects the default, except in tests.
	ThumbnailTimeout time.Duration
	// Notes are for the log. They name values that are not used as they were typed, or probably meant.
	Notes []string
}

// ExtraOf returns the Extra of c, which the caller may change.
func ExtraOf(c *Config) *Extra { return &c.extra }

// field is one key of Config.
type field struct {
	key  string
	list bool // split at commas in the environment
	// inFile is true for a structured value, which only the file can set.
	inFile bool
	index  int
}

// fields returns the keys of Config in declaration order.
func fields() []field {
	var all []field
	for i, f := range reflect.VisibleFields(reflect.TypeFor[Config]()) {
		if key := f.Tag.Get("koanf"); key != "" && key != "-" {
			list := f.Type.Kind() == reflect.Slice
			inFile := list && f.Type.Elem().Kind() == reflect.Struct && key != originsKey
			all = append(all, field{key, list, inFile, i})
		}
	}
	return all
}

func findField(key string) (field, bool) {
	all := fields()
	i := slices.IndexFunc(all, func(f field) bool { return f.key == key })
	if i < 0 {
		return field{}, false
	}
	return all[i], true
}

// YAML returns the effective configuration as a loadable file. It contains no secrets,
// because no key does.
func (c Config) YAML() string {
	var text strings.Builder
	for _, f := range fields() {
		value := reflect.ValueOf(c).Field(f.index).Interface()
		if percent, isShare := c.minFreePercents[f.key]; isShare {
			value = strconv.FormatInt(percent, 10) + "%"
		}

		// A map would lose the order of the keys, so each has its own encoder.
		e := yaml.NewEncoder(&text)
		e.SetIndent(2)
		e.CompactSeqIndent()
		if err := errors.Join(e.Encode(map[string]any{f.key: value}), e.Close()); err != nil {
			return err.Error() // strings, numbers and lists always marshal
		}
	}
	return text.String()
}

// NewLogger makes the agent's logger from the configuration.
func NewLogger(c Config, w *os.File) *slog.Logger {
	var level slog.Level
	_ = level.UnmarshalText([]byte(c.LogLevel)) // already validated; an invalid level would mean info
	opts := &slog.HandlerOptions{Level: level}
	if c.LogFormat == "json" {
		return slog.New(slog.NewJSONHandler(w, opts))
	}
	return slog.New(slog.NewTextHandler(w, opts))
}
