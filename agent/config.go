package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/goccy/go-yaml"
	koanfyaml "github.com/knadh/koanf/parsers/yaml"
	"github.com/knadh/koanf/providers/env/v2"
	"github.com/knadh/koanf/providers/posflag"
	"github.com/knadh/koanf/v2"
	"github.com/spf13/pflag"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/actors/ingest/spool"
	"github.com/framedb/framedb/actors/instance"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/process"
	"github.com/framedb/framedb/internal/backup"
	"github.com/framedb/framedb/internal/textfile"
	"github.com/framedb/framedb/raftstore"
)

// Config is the agent's configuration. Every key can be set in the file. All except
// BackupTargets can be set in the environment, in upper case with the prefix FRAMEDB_ and
// with commas between list elements. [Flags] defines flags for some. Flags override the
// environment, which overrides the file. No key holds a secret: secrets are in the files
// that the *_file keys name.
type Config struct {
	// Dev runs a single development node with the process driver. It listens on loopback
	// unless Listen or Advertise is set, and uses a temporary directory unless DataDir is set.
	Dev bool `koanf:"dev"`
	// DataDir holds the agent's persistent state. Only one agent may use it at a time.
	DataDir string `koanf:"data_dir"`
	// Listen is the host:port of the REST API. An empty host means all addresses. Without an
	// APITokensFile, anyone who reaches the port can change FrameDB.
	Listen string `koanf:"listen"`
	// S3Listen is the host:port of the S3 endpoint, or empty for none. It uses the REST API's
	// TLS files, tokens, audit log and metrics.
	S3Listen string `koanf:"s3_listen"`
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
	// PasswordFile holds the deployment's Redis password. By default a password is generated
	// at the first start and kept in <data_dir>/password.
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
	// RaftBind and GossipBind are host:port; port 0 picks a free one. Default: ports 5001 and
	// 5002 of Advertise, or free loopback ports for a standalone agent.
	RaftBind   string `koanf:"raft_bind"`
	GossipBind string `koanf:"gossip_bind"`
	// GossipLabel separates deployments that share a network.
	GossipLabel string `koanf:"gossip_label"`
	// GossipKeyFile holds a base64 key of 16, 24 or 32 bytes that encrypts gossip.
	GossipKeyFile string `koanf:"gossip_key_file"`
	// GossipEncryption is "required", the default with a GossipKeyFile, or a step of a rolling
	// migration: "accepted" sends plaintext and "sent" sends encrypted gossip. Both steps
	// accept either kind.
	GossipEncryption string `koanf:"gossip_encryption"`
	// TLSCertFile, TLSKeyFile and TLSCAFile enable TLS for the REST API and Raft. They hold
	// the agent's certificate for the DNS name framedb-agent, its key, and the authority that
	// signed all agents' certificates. The Raft port then accepts only agents. Replaced files
	// take effect within seconds.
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
	// APITokensFile makes the REST API require tokens. Each line is NAME ROLE TOKEN. All
	// agents need the same tokens. The file is reloaded every few seconds.
	APITokensFile string `koanf:"api_tokens_file"`
	// NarrowTokensFile holds further tokens that are limited to some sources and instances.
	// It needs APITokensFile.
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
	// up when a persistent instance is created. Default: tidb-server in PATH, or else
	// mariadbd.
	TiDBServer string `koanf:"tidb_server"`
	MariaDB    string `koanf:"mariadbd"`
	// StoragePort is where the search for a persistent instance's free port starts.
	StoragePort int `koanf:"storage_port"`
	// StorageMinFree is the disk space in bytes that persistent instances leave free.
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

	// SharedMemoryBytes limits the shared memory in which local programs read frames without
	// copying; 0 disables it. The agent uses at most half of the difference between its memory
	// limit and GOMEMLIMIT.
	SharedMemoryBytes int64 `koanf:"shared_memory_bytes"`

	// BackupTargets are S3-compatible locations for backups, and can only be set in the file.
	// All agents need the same targets, because an instance's owner makes its scheduled
	// backups.
	BackupTargets []backup.Target `koanf:"backup_targets"`

	// LogLevel is debug, info, warn or error; LogFormat is text or json.
	LogLevel  string `koanf:"log_level"`
	LogFormat string `koanf:"log_format"`

	// temporary is true if this process creates DataDir and removes it on exit.
	temporary bool
	forwarder string // process.Config.Forwarder
	// timing is zero, which selects the defaults, except in tests.
	timing instance.Timing
	former former
	notes  []string // for the log: values that are not used as they were typed
}

const envPrefix = "FRAMEDB_"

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
		if key := f.Tag.Get("koanf"); key != "" {
			list := f.Type.Kind() == reflect.Slice
			all = append(all, field{key, list, list && f.Type.Elem().Kind() == reflect.Struct, i})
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

// foreignEnv matches FRAMEDB_* variables that are not configuration keys. They belong to
// the command line, or Kubernetes sets them for every Service whose name begins with
// framedb.
var foreignEnv = regexp.MustCompile(`^FRAMEDB_(ADDR|CACERT|TOKEN_FILE|CONFIG|(TEST|RUN)_.*|(.+_)?SERVICE_(HOST|PORT.*)|(.+_)?PORT(_\d+_.*)?)$`)

// Flags defines the agent's flags. The matching environment variables are FRAMEDB_CONFIG,
// FRAMEDB_DATA_DIR and so on.
func Flags(f *pflag.FlagSet) {
	f.String("config", "", "configuration file, YAML (FRAMEDB_CONFIG)")
	f.Bool("dev", false, "run a single development node, on loopback unless --listen or --advertise is set (FRAMEDB_DEV)")
	f.String("data-dir", "", "directory for the agent's persistent state (FRAMEDB_DATA_DIR)")
	f.String("listen", "", "host:port of the REST API (FRAMEDB_LISTEN)")
	f.String("s3-listen", "", "host:port of the S3 endpoint; default: none (FRAMEDB_S3_LISTEN)")
	f.String("socket", "", "path of the agent's unix socket (FRAMEDB_SOCKET)")
	f.String("node-name", "", "identity of this node; default: the host name (FRAMEDB_NODE_NAME)")
	f.StringSlice("node-tag", nil, "tag that this node carries; repeatable (FRAMEDB_NODE_TAG)")
	f.String("advertise", "", "IP address at which other machines reach this node (FRAMEDB_ADVERTISE)")
	f.StringSlice("join", nil, "gossip address of another agent, host:port; repeatable (FRAMEDB_JOIN)")
	f.Int("expect", 0, "number of agents that bootstrap a new deployment (FRAMEDB_EXPECT)")
}

// Load merges the file, the environment and the flags that were set. It then fills in
// defaults and validates the result. environ has the format of os.Environ.
//
// Errors: ErrInvalidArgument with the key in Field; the message says where the
// value came from.
func Load(flags *pflag.FlagSet, environ []string) (Config, error) {
	file, k := koanf.New("."), koanf.New(".")
	old := former{values: map[string]string{}, tags: map[wire.NodeTag]wire.NodeTag{}}
	if err := loadFile(file, configPath(flags, environ), &old); err != nil {
		return Config{}, err
	}
	configured := file.String("password_file")
	if err := loadEnv(k, environ); err != nil {
		return Config{}, err
	}
	set := posflag.ProviderWithFlag(flags, ".", k, func(f *pflag.Flag) (string, any) {
		key := strings.ReplaceAll(f.Name, "-", "_")
		if _, known := findField(key); !known || !f.Changed {
			return "", nil
		}
		return key, posflag.FlagVal(flags, f)
	})
	if err := k.Load(set, nil); err != nil {
		return Config{}, fmt.Errorf("flags: %w", err)
	}
	for _, key := range k.Keys() { // all versions read the environment and flags literally; see former
		delete(old.values, key)
	}
	if err := file.Merge(k); err != nil {
		return Config{}, err
	}
	k = file
	c := Config{former: old, RedisPort: process.DefaultBasePort, SentinelPort: process.DefaultBaseSentinelPort, StoragePort: process.DefaultBaseStoragePort, SharedMemoryBytes: defaultSharedMemory}
	var err error
	if c.BackupTargets, err = takeBackupTargets(k); err != nil {
		return Config{}, err
	}
	if err := k.Unmarshal("", &c); err != nil {
		return Config{}, wrongType(err)
	}
	if configured != "" && configured != c.PasswordFile {
		c.notes = append(c.notes, fmt.Sprintf("FRAMEDB_PASSWORD_FILE overrides password_file: the agent uses %s and ignores %s", c.PasswordFile, configured))
	}
	if err := c.expandHome(); err != nil {
		return Config{}, err
	}
	c.keepFormer()
	c.applyDefaults(k.Exists("stop_processes_on_exit"))
	return c, c.Validate()
}

// wrongType turns a decoding error into one that names the key and its expected type.
func wrongType(err error) error {
	var at interface { // mapstructure.DecodeError
		error
		Name() string
	}
	if !errors.As(err, &at) {
		return wire.Errorf(wire.CodeInvalidArgument, "configuration: %v", err)
	}
	takes := "one value"
	if f, known := findField(at.Name()); known {
		switch t := reflect.TypeFor[Config]().Field(f.index).Type; {
		case t == reflect.TypeFor[time.Duration]():
			takes = "a duration such as 30s"
		case t.Kind() == reflect.Int || t.Kind() == reflect.Int64:
			takes = "a whole number"
		case t.Kind() == reflect.Bool:
			takes = "true or false"
		}
	}
	return wire.InField(at.Name(), wire.Errorf(wire.CodeInvalidArgument, "invalid value: give %s", takes))
}

func configPath(flags *pflag.FlagSet, environ []string) string {
	if path, _ := flags.GetString("config"); path != "" {
		return path
	}
	for _, kv := range environ {
		if path, ok := strings.CutPrefix(kv, envPrefix+"CONFIG="); ok {
			return path
		}
	}
	return ""
}

func loadFile(k *koanf.Koanf, path string, old *former) error {
	if path == "" {
		return nil
	}
	own := koanf.New(".")
	text, err := textfile.Read(path)
	if err == nil {
		err = own.Load(fileText(text), koanfyaml.Parser())
	}
	if err != nil {
		return wire.InField("config", wire.Errorf(wire.CodeInvalidArgument, "%s: %v", path, err))
	}
	for _, key := range own.Keys() {
		if _, known := findField(key); !known {
			return unknownKey(key, path)
		}
	}
	if err := asTyped(own, text, old); err != nil {
		return err
	}
	return k.Merge(own)
}

func loadEnv(k *koanf.Koanf, environ []string) error {
	var unknown, misplaced string
	err := k.Load(env.Provider(".", env.Opt{
		Prefix:      envPrefix,
		EnvironFunc: func() []string { return environ },
		TransformFunc: func(name, value string) (string, any) {
			key := strings.ToLower(strings.TrimPrefix(name, envPrefix))
			f, known := findField(key)
			switch {
			case known && f.inFile:
				misplaced = name
			case known && f.list:
				return key, strings.Split(value, ",")
			case known:
				return key, value
			case !foreignEnv.MatchString(name):
				unknown = name
			}
			return "", nil
		},
	}), nil)
	if unknown != "" {
		return unknownKey(unknown, "the environment")
	}
	if misplaced != "" {
		return wire.InField(misplaced, wire.Errorf(wire.CodeInvalidArgument, "can only be set in the configuration file"))
	}
	return err
}

func unknownKey(key, where string) error {
	var known []string
	for _, f := range fields() {
		known = append(known, f.key)
	}
	e := wire.Errorf(wire.CodeUnknownField, "%s in %s is unknown: known keys are %s", key, where, strings.Join(known, ", "))
	e.Field = key
	return e
}

const defaultDataDir = "/var/lib/framedb"

func (c *Config) applyDefaults(stopGiven bool) {
	if c.Dev {
		c.temporary = c.DataDir == ""
		if !stopGiven {
			c.StopProcessesOnExit = c.temporary
		}
		fill(&c.Advertise, "127.0.0.1")
		fill(&c.Listen, net.JoinHostPort(c.Advertise, "5000"))
		if len(c.NodeTags) == 0 {
			c.NodeTags = []wire.NodeTag{"node-1", "node-a"}
		}
	} else {
		fill(&c.DataDir, defaultDataDir)
		fill(&c.Advertise, ownAddress())
		fill(&c.Listen, ":5000")
	}
	fill(&c.Namespace, "framedb")
	fill(&c.Driver, processDriver)
	c.fillMembership()
	fill(&c.GossipLabel, "framedb")
	c.fillIngest()
	fill(&c.LogLevel, "info")
	fill(&c.LogFormat, "text")
	if c.DataDir != "" {
		c.fillPaths()
	}
}

// fillMembership sets the defaults that depend on whether the agent is standalone.
func (c *Config) fillMembership() {
	fill(&c.MaxVoters, raftstore.DefaultMaxVoters)
	if len(c.Join) == 0 && c.Expect <= 1 {
		fill(&c.Expect, 1)
		fill(&c.RaftBind, "127.0.0.1:0")
		fill(&c.GossipBind, "127.0.0.1:0")
		return
	}
	fill(&c.RaftBind, net.JoinHostPort(c.Advertise, "5001"))
	fill(&c.GossipBind, net.JoinHostPort(c.Advertise, "5002"))
}

func (c *Config) fillIngest() {
	fill(&c.IngestMemoryBytes, ingest.DefaultMemoryBytes)
	fill(&c.IngestSpoolBytes, ingest.DefaultSpoolBytes)
	fill(&c.IngestSpoolAge, ingest.DefaultSpoolAge)
	fill(&c.IngestSpoolMinFree, spool.DefaultMinFree)
	fill(&c.StorageMinFree, defaultStorageMinFree)
	fill(&c.IngestSpillAfter, ingest.DefaultSpillAfter)
}

// fillPaths sets the paths that follow from DataDir.
func (c *Config) fillPaths() {
	if abs, err := filepath.Abs(c.DataDir); err == nil {
		c.DataDir = abs
	}
	fill(&c.Socket, filepath.Join(c.DataDir, "agent.sock"))
	fill(&c.SocketDir, filepath.Join(c.DataDir, socketsDir))
	fill(&c.PasswordFile, filepath.Join(c.DataDir, passwordFile))
}

func fill[T comparable](to *T, value T) {
	var zero T
	if *to == zero {
		*to = value
	}
}

// YAML returns the effective configuration as a loadable file. It contains no secrets,
// because no key does.
func (c Config) YAML() string {
	values := yaml.MapSlice{}
	for _, f := range fields() {
		values = append(values, yaml.MapItem{Key: f.key, Value: reflect.ValueOf(c).Field(f.index).Interface()})
	}
	b, err := yaml.Marshal(values)
	if err != nil {
		return err.Error() // strings, numbers and lists always marshal
	}
	return string(b)
}

// makeTemporary creates the data directory of a dev agent that has none configured.
func (c *Config) makeTemporary() error {
	if !c.temporary || c.DataDir != "" {
		return nil
	}
	dir, err := os.MkdirTemp("", "framedb-")
	if errors.Is(err, fs.ErrPermission) {
		return wire.InField("data_dir", wire.Errorf(wire.CodeInvalidArgument, "%v: give a directory that you may write to", err))
	}
	if err != nil {
		return err
	}
	c.DataDir = dir
	c.fillPaths()
	return c.Validate()
}
