// Package kubernetes runs clusters as StatefulSets. The objects are pure functions of a
// spec. The driver, never a pod, decides from the servers' state which member starts as
// master. See DESIGN.md.
package kubernetes

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/newest"
	"github.com/framedb/framedb/deploy/redisacl"
	"github.com/framedb/framedb/deploy/redisconf"
	"github.com/framedb/framedb/deploy/sockets"
)

// Defaults of Config and Layout.
const (
	DefaultNamespace     = "framedb"
	DefaultClusterDomain = "cluster.local"
	DefaultRedisImage    = "redis:7.4"
	DefaultExporterImage = "oliver006/redis_exporter:v1.74.0"
	DefaultStorageSize   = "10Gi"
)

// PullPolicies are Kubernetes' image pull policies; the empty one lets
// Kubernetes choose by the image's tag.
var PullPolicies = []string{"", "Always", "IfNotPresent", "Never"}

// longestMember is the maximum length of a member's socket file name.
const longestMember = wire.MaxClusterName + len("-redis-node-99.sock")

// Layout holds the settings that all clusters share. It must be the same on all agents of
// a deployment.
type Layout struct {
	// Namespace holds the objects and must exist. The default is framedb.
	Namespace string
	// ClusterDomain is the DNS domain of the Kubernetes cluster; default
	// cluster.local.
	ClusterDomain string
	// SocketDir is the directory on each node that holds the Redis sockets. Pods that use the
	// sockets mount it as a hostPath. The path has at most 47 bytes, because unix socket paths
	// are limited to 107.
	SocketDir string
	// RedisImage must have redis-server, redis-sentinel, redis-cli (7 or newer) and a shell in
	// its PATH, and must be able to run as any user. ExporterImage is used by clusters with
	// metrics. Changing an image restarts the members, one at a time.
	RedisImage, ExporterImage string
	// PullPolicy is one of PullPolicies; PullSecrets name Secrets of Namespace.
	PullPolicy  string
	PullSecrets []string
	// StorageClass and StorageSize are the defaults for the volumes of clusters with backup.
	// An empty class selects Kubernetes' default class. The default size is 10Gi.
	StorageClass, StorageSize string
}

// Config configures a Driver.
type Config struct {
	Layout
	// Client talks to the API server; see NewClient.
	Client Client
	// Node is the Kubernetes node of this agent. The agent must mount the node's SocketDir at
	// the same path.
	Node wire.NodeName
	// Password is the password with which applications log in to Redis and Sentinel.
	Password string
	// Shared is true if Password came from the Secret PasswordSecret. Run then watches the
	// Secret, and servers accept its passwords as well as Password.
	Shared bool
	// Passwords returns further passwords that servers accept if Shared is false.
	Passwords redisacl.Source
	// Fleet may be nil. Then each tag counts as having many nodes, and no node as drained.
	Fleet Fleet
	// TLS is nil if the agent has no certificates.
	TLS    *deploy.TLS
	Logger *slog.Logger // nil is silent
	// Records is set only by FrameDB's agent. Without it, the stamps of backups are not compared.
	Records newest.Records
}

// complete sets defaults and validates the configuration.
func (c *Config) complete() error {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if err := redisconf.CheckPassword(c.Password); err != nil {
		return wire.InField("password", err)
	}
	if err := c.Node.Validate(); err != nil {
		return wire.InField("node_name", err)
	}
	return c.Layout.Complete()
}

// Complete sets defaults and validates the layout.
//
// Errors: ErrInvalidArgument with the configuration key in Field.
func (l *Layout) Complete() error {
	orDefault(&l.Namespace, DefaultNamespace)
	orDefault(&l.ClusterDomain, DefaultClusterDomain)
	orDefault(&l.RedisImage, DefaultRedisImage)
	orDefault(&l.ExporterImage, DefaultExporterImage)
	orDefault(&l.StorageSize, DefaultStorageSize)
	longest := sockets.MaxPath - 1 - longestMember
	switch size, err := resource.ParseQuantity(l.StorageSize); {
	case err != nil || size.Sign() <= 0:
		return invalid("backup_storage_size", "%q is not a size: give one such as %s", l.StorageSize, DefaultStorageSize)
	case !filepath.IsAbs(l.SocketDir):
		return invalid("socket_dir", "%q is not an absolute path: name the directory of the nodes that holds the Redis sockets", l.SocketDir)
	case len(l.SocketDir) > longest:
		return invalid("socket_dir", "%s has %d bytes: unix socket paths end at %d bytes, so choose a directory of at most %d", l.SocketDir, len(l.SocketDir), sockets.MaxPath, longest)
	case strings.ContainsAny(l.SocketDir, "\n\r:"):
		return invalid("socket_dir", "%q is not a path that Kubernetes can mount: leave out line breaks and colons", l.SocketDir)
	case !slices.Contains(PullPolicies, l.PullPolicy):
		return invalid("image_pull_policy", "%q is unknown: give one of %v, or leave it out", l.PullPolicy, PullPolicies[1:])
	}
	if err := wire.FrameDBID(l.Namespace).Validate(); err != nil {
		return wire.InField("namespace", err)
	}
	return nil
}

func invalid(field, format string, args ...any) error {
	return wire.InField(field, wire.Errorf(wire.CodeInvalidArgument, "%s", fmt.Sprintf(format, args...)))
}

func orDefault(field *string, value string) {
	if *field == "" {
		*field = value
	}
}
