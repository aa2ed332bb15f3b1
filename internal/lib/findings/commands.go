package findings

import (
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/naming"
	"github.com/framedb/framedb/internal/lib/shell"
	"github.com/framedb/framedb/internal/lib/units"
)

// The commands of this file replace settings, or give a new member the defaults. So they spell out all
// that must stay.

// LinkCommand returns the command that gives a bucket or a set this link.
func LinkCommand(bucket wire.FrameDBID, spec wire.LinkSpec) string {
	words := []string{"framedb", "bucket", "link", string(bucket) + "/" + spec.Folder, spec.Origin}
	if spec.Node != "" {
		words = append(words, "--node", string(spec.Node))
	}
	if spec.Shared {
		words = append(words, "--shared")
	}
	for _, pattern := range spec.Exclude {
		words = append(words, "--exclude", pattern)
	}
	if spec.NoDefaultExcludes {
		words = append(words, "--no-default-excludes")
	}
	for _, dir := range spec.FollowSymlinks {
		words = append(words, "--follow-symlinks", dir)
	}
	return shell.Join(words...)
}

// ExcludeCommand returns the command that adds a pattern to a link. set is that of its bucket, or empty.
// The link of a whole set stays one, so that later members get the pattern too.
func ExcludeCommand(link *wire.LinkStatus, set wire.FrameDBID) string {
	bucket, spec := link.Bucket, link.LinkSpec
	if link.OfSet && set != "" {
		bucket, spec.Node = set, ""
	}
	return LinkCommand(bucket, spec) + " --exclude PATTERN"
}

// MoveLinkCommand returns the command that moves a link to another node.
func MoveLinkCommand(link *wire.LinkStatus) string {
	spec := link.LinkSpec
	spec.Origin, spec.Node = "DIRECTORY", "NEW"
	return LinkCommand(link.Bucket, spec)
}

// addressesCommand returns the command that gives an external database other addresses.
func addressesCommand(p *wire.PersistentInstance) string {
	words := []string{"framedb", naming.Group(p), "update", string(p.ID), "--external", "ADDRESSES"}
	return shell.Join(append(words, externalFlags(*p.External)...)...)
}

// externalFlags lacks the addresses.
func externalFlags(external wire.ExternalStorage) (flags []string) {
	if external.User != "" {
		flags = append(flags, "--external-user", external.User)
	}
	if external.Database != "" {
		flags = append(flags, "--external-database", external.Database)
	}

	if external.CA != "" {
		return append(flags, "--external-ca", "CA_FILE")
	}
	if external.TLS {
		return append(flags, "--external-tls")
	}
	return flags
}

// GrowSetCommand returns the command that gives each further node a bucket like this member of a set.
func GrowSetCommand(member *wire.PersistentInstance) string {
	words := []string{"framedb", "bucket", "create", string(member.Bodies.Set)}
	if member.NodeTag != "" {
		words = append(words, "--node-tag", string(member.NodeTag))
	}
	words = append(words, "--each-node")

	if member.Bodies.Size != "" {
		words = append(words, "--size", member.Bodies.Size)
	}
	if plan := member.Backup; plan != nil && plan.Schedule != "" {
		words = append(words, "--backup", plan.Schedule, "--backup-target", plan.Target, "--backup-keep", strconv.Itoa(plan.Keep))
	}
	if member.External != nil {
		external := *member.External
		external.Database = "" // each member has its own
		words = append(words, "--external", strings.Join(external.Addresses(), ","), "--password-file", "PASSWORD_FILE")
		words = append(words, externalFlags(external)...)
	}
	return shell.Join(words...)
}

// EachNodeCommand returns the command that gives each further node a cluster like this one.
func EachNodeCommand(prefix string, spec wire.ClusterSpec) string {
	words := []string{"framedb", "cluster", "create", prefix, "--node-tag", string(spec.NodeTag), "--each-node"}
	if spec.Replicas > 1 {
		words = append(words, "--replicas", strconv.Itoa(spec.Replicas), "--quorum", strconv.Itoa(spec.Quorum))
	}
	return shell.Join(append(words, clusterFlags(spec)...)...)
}

// acrossNodesCommand leaves out the number of members, for which there may be too few nodes.
func acrossNodesCommand(spec wire.ClusterSpec) string {
	words := []string{"framedb", "cluster", "create", "NAME", "--node-tag", string(spec.NodeTag), "--across-nodes"}
	return shell.Join(append(words, clusterFlags(spec)...)...)
}

// clusterFlags returns the settings that differ from the defaults, apart from the members and their nodes.
func clusterFlags(spec wire.ClusterSpec) (flags []string) {
	var defaults wire.ClusterSpec
	defaults.ApplyDefaults()
	spec.ApplyDefaults()

	add := func(differs bool, words ...string) {
		if differs {
			flags = append(flags, words...)
		}
	}
	duration := func(ms int64) string { return (time.Duration(ms) * time.Millisecond).String() }

	add(spec.TLS, "--tls")
	add(spec.Backup, "--backup")
	add(spec.RecreateEmpty, "--recreate-empty")
	add(spec.EnableMetrics, "--metrics")
	add(spec.MaxMemory > 0 && !spec.MaxMemoryDefault, "--max-memory", units.FormatSize(spec.MaxMemory))
	add(spec.MaxMemoryPolicy != defaults.MaxMemoryPolicy, "--max-memory-policy", spec.MaxMemoryPolicy)
	add(spec.DownAfter != defaults.DownAfter, "--down-after", duration(spec.DownAfter))
	add(spec.FailoverTimeout != defaults.FailoverTimeout, "--failover-timeout", duration(spec.FailoverTimeout))
	add(spec.ParallelSyncs != defaults.ParallelSyncs, "--parallel-syncs", strconv.Itoa(spec.ParallelSyncs))

	for _, name := range slices.Sorted(maps.Keys(spec.Settings)) {
		flags = append(flags, "--set", name+"="+spec.Settings[name])
	}

	// Only a file can have the settings of the pods.
	add(!reflect.ValueOf(spec.Kubernetes).IsZero(), "--file", "KUBERNETES_SETTINGS")
	return flags
}
