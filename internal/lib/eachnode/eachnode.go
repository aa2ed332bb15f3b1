// Package eachnode names the clusters and buckets that --each-node creates.
package eachnode

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// maxTiDBName is TiDB Operator's limit for the name of a cluster.
const maxTiDBName = 37

// BucketName is Name for a new member of a set, whose engine may need a shorter one. A repeated
// command finds the members by their nodes.
func BucketName(set wire.FrameDBID, node wire.NodeName, engine wire.Engine) wire.FrameDBID {
	limit := wire.MaxClusterName
	if engine == wire.EngineTiDB {
		limit = maxTiDBName
	}
	return wire.FrameDBID(nameWithin(limit, wire.ClusterName(set), node))
}

// Name returns PREFIX-NODE, or a shortened form with a hash if a cluster cannot have
// that name. A repeated command finds its clusters by name, so the result must never change.
func Name(prefix wire.ClusterName, node wire.NodeName) wire.ClusterName {
	return nameWithin(wire.MaxClusterName, prefix, node)
}

func nameWithin(limit int, prefix wire.ClusterName, node wire.NodeName) wire.ClusterName {
	name := string(prefix) + "-" + string(node)
	_, _, isMember := wire.FrameDBID(name).SplitMember()
	if wire.ClusterName(name).Validate() == nil && !isMember && len(name) <= limit {
		return wire.ClusterName(name)
	}

	// The letter keeps a hash of digits from looking like a member's ordinal.
	sum := sha256.Sum256([]byte(name))
	suffix := fmt.Sprintf("-h%x", sum[:4])

	name, _, _ = strings.Cut(name, ".")
	name = name[:min(len(name), limit-len(suffix))]
	return wire.ClusterName(strings.TrimRight(name, "-") + suffix)
}
