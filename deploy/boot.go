package deploy

import (
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redisinfo"
)

// Claim is the master that one running Sentinel reports.
type Claim struct {
	Master wire.Endpoint
	Epoch  uint64 // Sentinel's config-epoch: the newest wins
}

// Stamp dates a copy of the data of a cluster with backup. It is zero for data without a stamp.
type Stamp struct {
	// Created is the cluster's create index.
	Created uint64
	// Number rises while the data changes.
	Number uint64
}

// Copy describes a member's data: that in memory if it runs, and otherwise that in its backup.
type Copy struct {
	HasKeys bool
	Stamp   Stamp
}

// Boot describes the role in which a member starts.
type Boot struct {
	// ReplicaOf is the master to follow; nil starts a master.
	ReplicaOf *wire.Endpoint
}

// Peer is the observed state of a member.
type Peer struct {
	Ordinal int
	wire.Endpoint
	Running bool
	// Empty reports that the member runs but has no data; see NeverSynced.
	Empty bool
}

// NeverSynced reports whether INFO, with the sections persistence, replication and
// keyspace, shows a replica that has no keys, has never completed a copy, and is
// not receiving one.
func NeverSynced(info string) bool {
	isIdle := redisinfo.Field(info, "master_sync_in_progress") == "0" && redisinfo.Field(info, "loading") == "0"
	return isIdle && redisinfo.Field(info, "slave_repl_offset") == "1" && !redisinfo.HasKeys(info)
}

// NewestMaster returns the claim with the highest epoch. ok is false if there are no
// claims, or if the claims of that epoch name different masters.
func NewestMaster(claims []Claim) (newest Claim, ok bool) {
	for i, c := range claims {
		switch {
		case i == 0, c.Epoch > newest.Epoch:
			newest, ok = c, true
		case c.Epoch == newest.Epoch && c.Master != newest.Master:
			ok = false
		}
	}
	return newest, ok
}
