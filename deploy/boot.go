package deploy

import (
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/wire"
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

// Boot describes whether a member may start, and in which role.
type Boot struct {
	// Hold is true if the member must not start yet. Reason explains why.
	Hold   bool
	Reason string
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
	has := func(line string) bool { return strings.Contains(info, "\n"+line+"\r\n") }
	return has("slave_repl_offset:1") && has("master_sync_in_progress:0") && has("loading:0") && !strings.Contains(info, ":keys=")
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

// DecideBoot decides how the stopped member self may start. fresh is true if no member of
// the cluster has ever started, claims come from the running Sentinels, and peers are the
// other members.
//
// A member starts as master only if that cannot wipe another member's data: in a fresh
// cluster, as the only member, or when Sentinel names it and no other member runs. Empty
// members do not count, because promoting one would wipe the master's backup. A master
// that died while others survived comes back empty, so it waits until Sentinel has
// promoted a member with data and then follows that one. A failed observation never leads
// to a new master.
//
// DecideBoot does not compare backups, so FrameDB's own drivers do not use it.
func DecideBoot(self Peer, fresh bool, claims []Claim, peers []Peer) Boot {
	if fresh {
		return bootFresh(self, peers)
	}
	if len(claims) == 0 {
		if len(peers) == 0 {
			return Boot{}
		}
		return hold("no Sentinel of the cluster could be asked which member is the master")
	}
	newest, agreed := NewestMaster(claims)
	if !agreed {
		return hold("the Sentinels name different masters in one epoch: waits until they agree")
	}
	return bootByClaim(self, newest.Master, peers)
}

// bootFresh makes member 0 the first master.
func bootFresh(self Peer, peers []Peer) Boot {
	if self.Ordinal == 0 {
		return Boot{}
	}
	for _, p := range peers {
		if p.Ordinal == 0 {
			return Boot{ReplicaOf: &p.Endpoint}
		}
	}
	return hold("waits for member 0, the first master of a new cluster")
}

func bootByClaim(self Peer, master wire.Endpoint, peers []Peer) Boot {
	othersRunning := false
	for _, p := range peers {
		if p.Running && p.Endpoint == master {
			return Boot{ReplicaOf: &master}
		}
		othersRunning = othersRunning || p.Running && !p.Empty
	}
	switch {
	case othersRunning:
		return hold(fmt.Sprintf("waits for Sentinel to promote a member that has the data: the master %s does not run, others do", address(master)))
	case master == self.Endpoint:
		return Boot{}
	default:
		return hold(fmt.Sprintf("waits for the master %s to start first", address(master)))
	}
}

func hold(reason string) Boot { return Boot{Hold: true, Reason: reason} }

func address(e wire.Endpoint) string { return net.JoinHostPort(e.Host, strconv.Itoa(e.Port)) }
