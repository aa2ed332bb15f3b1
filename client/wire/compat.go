package wire

import (
	"encoding/json"
	"fmt"
)

// This file holds the words of the first FrameDB that both its REST answers
// and its pub/sub messages are made of. The spelling, odd as it is, is fixed:
// existing clients read it.

// NodeEntry says how to reach what a source writes to on one node tag. It
// stands in getMapping's "framedbNodes" and in the payload of CommandAdd and
// CommandUpdate.
type NodeEntry struct {
	// ServiceIP and SentinelPort are where a Sentinel of the cluster answers.
	ServiceIP    string `json:"serviceIp"`
	SentinelPort int    `json:"sentinelPort"`
	// ServiceName, MasterIP and RedisPort are the cluster's stable address. While it
	// has none they are the last known master, except that on Kubernetes ServiceName
	// is then "C-redis.<namespace>.svc.cluster.local".
	ServiceName string          `json:"serviceName"`
	RedisPort   int             `json:"redisPort"`
	MasterIP    string          `json:"masterIP"`
	NodeTag     NodeTag         `json:"nodeTag"`
	Cluster     ClusterName     `json:"cluster_name"`
	Metadata    json.RawMessage `json:"metadata"`
}

// NodeEntryOf builds the entry of a mapping from the members of its cluster.
// With no members the addresses stay empty and the ports 0. The namespace is empty where
// there is no Kubernetes.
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

// NeverSet are the metadata of a mapping that was never given any, as the first FrameDB's
// programs know them.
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

// RoutingCommand says what a message on a routing channel is about.
type RoutingCommand string

// The commands that follow from a change of a mapping, with their payloads.
const (
	CommandAdd        RoutingCommand = "add"         // []NodeEntry
	CommandUpdate     RoutingCommand = "update"      // []NodeEntry
	CommandRemove     RoutingCommand = "remove"      // []NodeTag
	CommandMetaUpdate RoutingCommand = "meta_update" // MetaUpdate
)

// The commands of back-pressure: writers wait, or go on. Writers of the first FrameDB in
// their default mode stop listening at these.
const (
	CommandWaitOnTag RoutingCommand = "bp_on"        // on the node tag of the payload
	CommandGoOnOnTag RoutingCommand = "bp_off"       //
	CommandWait      RoutingCommand = "bp_source_on" // everywhere
	CommandGoOn      RoutingCommand = "bp_source_off"
)

// RoutingMessage is what writers hear on RoutingChannel.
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
