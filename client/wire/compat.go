package wire

import (
	"encoding/json"
	"fmt"
)

// This file defines the types that the first FrameDB uses in both REST responses and
// pub/sub messages. Existing clients depend on the exact field names.

// NodeEntry holds the addresses of a source's cluster on one node tag. It appears in
// getMapping's "framedbNodes" and in the payloads of CommandAdd and CommandUpdate.
type NodeEntry struct {
	// ServiceIP and SentinelPort are the address of one of the cluster's Sentinels.
	ServiceIP    string `json:"serviceIp"`
	SentinelPort int    `json:"sentinelPort"`
	// ServiceName, MasterIP and RedisPort are the cluster's stable address. Until it has one,
	// they point to the last known master, except that on Kubernetes ServiceName is
	// "C-redis.<namespace>.svc.cluster.local".
	ServiceName string          `json:"serviceName"`
	RedisPort   int             `json:"redisPort"`
	MasterIP    string          `json:"masterIP"`
	NodeTag     NodeTag         `json:"nodeTag"`
	Cluster     ClusterName     `json:"cluster_name"`
	Metadata    json.RawMessage `json:"metadata"`
}

// NodeEntryOf builds the entry for a mapping from the members of its cluster. Without
// members, the addresses are empty and the ports are 0. Outside Kubernetes, pass an empty
// namespace.
func NodeEntryOf(m Mapping, members []Instance, namespace string) NodeEntry {
	e := NodeEntry{ServiceName: m.Cluster.ServiceName(namespace), NodeTag: m.NodeTag, Cluster: m.Cluster, Metadata: m.Metadata}
	if len(e.Metadata) == 0 {
		e.Metadata = NeverSet
	}
	if s := bestMember(members, func(i *Instance) bool { return i.SentinelPort != 0 }); s != nil {
		e.ServiceIP, e.SentinelPort = s.Host, s.SentinelPort
	}
	if r := bestMember(members, func(i *Instance) bool { return i.Port != 0 }); r != nil {
		e.MasterIP, e.RedisPort = r.Host, r.Port
	}
	if namespace == "" {
		e.ServiceName = e.MasterIP
	}
	return e
}

// Via returns the entry with the cluster's stable address in place of the master's
// own, if the cluster has one. The cluster may be nil.
func (e NodeEntry) Via(c *Cluster) NodeEntry {
	if c != nil && c.Status.StableAddress.Port != 0 {
		at := c.Status.StableAddress
		e.ServiceName, e.MasterIP, e.RedisPort = at.Host, at.Host, at.Port
	}
	return e
}

// NeverSet is the metadata that clients of the first FrameDB expect for a mapping
// without metadata.
var NeverSet = json.RawMessage(`{"empty":true}`)

// bestMember prefers a healthy master, then a master, then a healthy member.
func bestMember(members []Instance, usable func(*Instance) bool) *Instance {
	var best *Instance
	bestRank := -1
	for i := range members {
		m := &members[i]
		rank := 0
		if m.Role == RoleMaster {
			rank += 2
		}
		if m.Health == HealthHealthy {
			rank++
		}
		if usable(m) && rank > bestRank {
			best, bestRank = m, rank
		}
	}
	return best
}

// ServiceName is the DNS name of the cluster's service.
func (n ClusterName) ServiceName(namespace string) string {
	return fmt.Sprintf("%s-redis.%s.svc.cluster.local", n, namespace)
}

// RoutingCommand is the type of a message on a routing channel.
type RoutingCommand string

// Commands that announce a mapping change, with their payload types.
const (
	CommandAdd        RoutingCommand = "add"         // []NodeEntry
	CommandUpdate     RoutingCommand = "update"      // []NodeEntry
	CommandRemove     RoutingCommand = "remove"      // []NodeTag
	CommandMetaUpdate RoutingCommand = "meta_update" // MetaUpdate
)

// Back-pressure commands, which pause and resume writers. In their default mode, writers
// of the first FrameDB stop listening when they receive one.
const (
	CommandWaitOnTag RoutingCommand = "bp_on"        // on the node tag of the payload
	CommandGoOnOnTag RoutingCommand = "bp_off"       //
	CommandWait      RoutingCommand = "bp_source_on" // on all node tags
	CommandGoOn      RoutingCommand = "bp_source_off"
)

// RoutingMessage is a message published on [RoutingChannel].
type RoutingMessage struct {
	Command RoutingCommand `json:"command"`
	Payload any            `json:"payload"`
}

// MetaUpdate is the payload of CommandMetaUpdate.
type MetaUpdate struct {
	NodeTag  NodeTag         `json:"nodeTag"`
	Metadata json.RawMessage `json:"metadata"`
}

// RoutingChannel is the pub/sub channel on which a source's writers follow
// changes of its mappings.
func RoutingChannel(s SourceID) string { return string(s) + "__routing_updates" }
