package wire

import (
	"slices"
	"strings"
)

// The checks in this file run before a change is proposed. They are not part of Validate,
// because existing clusters may violate them and agents of all versions must apply the
// Raft log identically.

// LeastQueryBuffer is the lowest allowed client-query-buffer-limit, in bytes. Redis closes
// a connection that exceeds the limit, and Redis 7.4 counts everything queued by MULTI.
// One transaction holds up to 512 MiB of frame data plus keys and tokens.
const LeastQueryBuffer = 8*MaxFrame + 16<<20

const queryBuffer = "client-query-buffer-limit"

// CheckNew rejects a spec that could lose frames or corrupt reference counts.
//
// It returns an ErrInvalidArgument that names the field, as Validate does.
func (s *ClusterSpec) CheckNew() error {
	if err := checkPolicy(s.MaxMemoryPolicy); err != nil {
		return err
	}
	return checkQueryBuffer(s.Settings[queryBuffer])
}

// CheckFor applies the rules of CheckNew to an update of a cluster with spec s. Unchanged
// values are always accepted.
func (u *UpdateCluster) CheckFor(s *ClusterSpec) error {
	if err := u.CheckFixed(s); err != nil {
		return err
	}
	if u.MaxMemoryPolicy != nil && *u.MaxMemoryPolicy != s.MaxMemoryPolicy {
		if err := checkPolicy(*u.MaxMemoryPolicy); err != nil {
			return err
		}
	}
	if value := u.Settings[queryBuffer]; value != nil && !SameSetting(queryBuffer, *value, s.Settings[queryBuffer]) {
		return checkQueryBuffer(*value)
	}
	return nil
}

// CheckFixed rejects an update that changes a setting which is chosen at creation.
func (u *UpdateCluster) CheckFixed(s *ClusterSpec) error {
	if u.AcrossNodes != nil && *u.AcrossNodes != s.AcrossNodes {
		return InField("across_nodes", Errorf(CodeInvalidArgument, "it is chosen at creation: create another cluster, and reassign the sources to it"))
	}
	return nil
}

// GoesAcrossNodes reports whether a new cluster gets AcrossNodes if its creator does not choose. That
// needs the process driver, a usable permanent node for each of at least three members, and a quorum
// that survives the loss of one. driver and members are those of Status.
func (s *ClusterSpec) GoesAcrossNodes(driver string, members []Member) bool {
	if driver != "process" || s.Node != "" || s.Replicas < MinAcrossNodes || s.Quorum >= s.Replicas {
		return false
	}

	permanent := slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return m.Ephemeral })
	return UsableNodes(permanent, s.NodeTag) >= s.Replicas
}

// CheckNodes rejects a cluster across nodes that has more members than usable nodes, which are
// the live nodes of its tag that are not draining.
func (s *ClusterSpec) CheckNodes(usable int) error {
	if s.AcrossNodes && usable < s.Replicas {
		return InField("across_nodes", Errorf(CodeNoLiveNode,
			"%d members need as many live nodes that carry %q and are not draining, and there are %d: give the tag to more nodes", s.Replicas, s.NodeTag, usable))
	}
	return nil
}

// CheckNode rejects a new cluster whose Node cannot run it now. members is Status.Members.
func (s *ClusterSpec) CheckNode(members []Member) error {
	if s.Node == "" {
		return nil
	}

	i := slices.IndexFunc(members, func(m Member) bool { return m.Name == s.Node })
	switch {
	case i < 0 || !members[i].Alive:
		return InField("node", Errorf(CodeNoLiveNode, "no agent runs on %q: start it, or choose a live node of framedb node list", s.Node))
	case !slices.Contains(members[i].Tags, s.NodeTag):
		return InField("node", Errorf(CodeNoLiveNode,
			"%s does not carry %q: choose another node, or replace its label with framedb node label %[1]s %[2]s", s.Node, s.NodeTag))
	case members[i].Draining:
		return InField("node", Errorf(CodeNoLiveNode, "%s is draining: run framedb node drain %[1]s --undo, or choose another node", s.Node))
	}
	return nil
}

// UsableNodes counts the live nodes that carry the tag and are not draining.
func UsableNodes(members []Member, tag NodeTag) (n int) {
	for _, m := range members {
		if m.Alive && !m.Draining && slices.Contains(m.Tags, tag) {
			n++
		}
	}
	return n
}

// Doubt returns the line of Status.Degraded for a cluster that CheckNew would reject, and
// "" for any other cluster.
func (c *Cluster) Doubt() string {
	if err := c.CheckNew(); err != nil {
		return "cluster " + string(c.Name) + ": " + err.Error()
	}
	return ""
}

func checkPolicy(policy string) error {
	if !strings.HasPrefix(policy, "volatile-") {
		return nil
	}
	return InField("max_memory_policy", Errorf(CodeInvalidArgument,
		"%s evicts only keys that expire, which are the tokens of decrements: a repeated decrement then counts twice; use noeviction", policy))
}

// checkQueryBuffer ignores malformed values, which Validate reports.
func checkQueryBuffer(value string) error {
	n, err := redisSize(value)
	if value == "" || err != nil || n >= LeastQueryBuffer {
		return nil
	}
	return InField("settings."+queryBuffer, Errorf(CodeInvalidArgument,
		"%q is too low for ingestion, which stores a frame of up to 512 MiB in one transaction: give at least %d", value, LeastQueryBuffer))
}
