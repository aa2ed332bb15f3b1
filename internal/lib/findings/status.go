package findings

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/naming"
)

// OfStatus applies the rules that need only a status. own lists the problems reported by
// the responding agent's actors, which know its clusters better than the store does.
func OfStatus(s *wire.Status, own []string) []wire.Finding {
	list := slices.Concat(leader(s), storedFindings(s), deadAgents(s), fragileMajority(s), versions(s), missingTags(s), settings(s), sharedServers(s), backups(s), downAddresses(s), singleCopies(s), incompleteCopies(s, time.Now()), sharedDatabases(s))
	own = slices.DeleteFunc(slices.Clone(own), func(sentence string) bool {
		return slices.ContainsFunc(list, func(f wire.Finding) bool { return f.What == sentence })
	})
	return append(OfOwner(s.Node, own), list...)
}

// OfOwner converts an owner's problem reports to findings with subjects and remedies. Each
// sentence begins with "cluster NAME: ", "bucket ID: " or "persistent instance ID: ".
func OfOwner(owner wire.NodeName, sentences []string) []wire.Finding {
	var list []wire.Finding
	for _, sentence := range sentences {
		f := wire.Finding{Grade: wire.GradeWrong, Check: FrameDBs, What: sentence, Remedy: fmt.Sprintf("Read the log of the agent on node %s.", owner)}
		if owner == "" {
			f.Remedy = "It has no owner. Start an agent that carries its node tag."
		}
		subject, _, _ := strings.Cut(sentence, ": ")
		if name, ok := strings.CutPrefix(subject, "cluster "); ok {
			f.Cluster, f.Command = wire.ClusterName(name), "framedb cluster info "+name
			f.Remedy = cmp.Or(RedisRemedy(sentence), WaitRemedy(sentence), f.Remedy)
		} else if id, info, ok := naming.Parse(subject); ok {
			f.Storage, f.Command = id, info
		}
		list = append(list, f)
	}
	return list
}

func leader(s *wire.Status) []wire.Finding {
	if s.Leader != "" {
		return nil
	}
	return []wire.Finding{{Grade: wire.GradeWrong, Check: Raft, Command: "framedb raft status",
		What:   "there is no leader: nothing can be changed until most voters are alive and reach each other",
		Remedy: "Start the agents that are down. If most voters are lost for good, see framedb raft recover --help."}}
}

// storedFindings returns findings for the degraded clusters and persistent instances that the
// responding agent does not own. The finding of a dead node covers the instances on its disk.
func storedFindings(s *wire.Status) (list []wire.Finding) {
	for _, c := range s.Clusters {
		if c.Status.Owner != s.Node && c.Status.Phase == wire.PhaseDegraded {
			list = append(list, storedFinding(s, c.Status.Owner, fmt.Sprintf("cluster %s: %s", c.Name, c.Status.Reason)))
		}
	}
	for _, p := range s.Storage {
		if p.Status.Owner != s.Node && p.Status.Phase == wire.PhaseDegraded && !waitsForDeadNode(s, &p) {
			list = append(list, storedFinding(s, p.Status.Owner, naming.Instance(&p)+": "+p.Status.Reason))
		}
	}
	return list
}

// storedFinding is like OfOwner, but sends nobody to the log of a node that is down.
func storedFinding(s *wire.Status, owner wire.NodeName, sentence string) wire.Finding {
	f := OfOwner(owner, []string{sentence})[0]
	if IsDead(s, owner) {
		f.Remedy = StartNode(owner)
	}
	return f
}

// StartNode returns the remedy for what fails because its node is down.
func StartNode(node wire.NodeName) string {
	return fmt.Sprintf("Its node %s is down or cut off. Start that node and its agent.", node)
}

func backups(s *wire.Status) (list []wire.Finding) {
	for _, p := range s.Storage {
		if p.Status.BackupReason != "" {
			list = append(list, wire.Finding{Grade: wire.GradeWrong, Check: Backups, Storage: p.ID, Command: naming.Command(&p, "info"),
				What:   fmt.Sprintf("the scheduled backups of %s need attention: %s", naming.Instance(&p), p.Status.BackupReason),
				Remedy: "Remove the cause. A failed backup is retried every ten minutes."})
		}
	}
	return list
}

// downAddresses warns of the addresses of an external database that are down while another one
// serves. If none serves, the instance is degraded, which is another finding.
func downAddresses(s *wire.Status) (list []wire.Finding) {
	for _, p := range s.Storage {
		if p.External == nil || p.Status.AddressReason == "" || p.Status.Phase != wire.PhaseReady {
			continue
		}

		list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: FrameDBs, Storage: p.ID, Command: addressesCommand(&p),
			What: fmt.Sprintf("%s uses %s, and cannot fall back on %s",
				naming.Instance(&p), strings.TrimPrefix(p.Status.URL, "mysql://"), p.Status.AddressReason),
			Remedy: "Repair that database node. If it is gone for good, give the other addresses, with commas between them."})
	}
	return list
}

func versions(s *wire.Status) []wire.Finding {
	nodes := map[string]int{}
	for _, m := range s.Members {
		if m.Alive {
			nodes[m.Version]++
		}
	}
	if len(nodes) < 2 {
		return nil
	}
	var each []string
	for _, version := range slices.Sorted(maps.Keys(nodes)) {
		each = append(each, version+" on "+Count(nodes[version], "node"))
	}
	return []wire.Finding{{Grade: wire.GradeWarning, Check: Versions, What: "versions differ: " + strings.Join(each, ", "),
		Remedy: "Finish the upgrade.", Command: "framedb node list"}}
}

func missingTags(s *wire.Status) (list []wire.Finding) {
	needed := map[wire.NodeTag]string{}
	for _, p := range s.Storage {
		if needsTag(&p, s.Driver) {
			needed[p.NodeTag] = naming.Instance(&p)
		}
	}
	for _, c := range s.Clusters {
		needed[c.NodeTag] = "cluster " + string(c.Name)
	}
	delete(needed, "")
	for _, m := range s.Members {
		for _, tag := range m.Tags {
			delete(needed, tag) // a dead node has its own finding, and another node's label would not bring its data back
		}
	}
	command := "framedb node label NODE "
	if s.Driver == "kubernetes" {
		command = "kubectl label node NODE --overwrite framedb="
	}
	for _, tag := range slices.Sorted(maps.Keys(needed)) {
		list = append(list, wire.Finding{Grade: wire.GradeWrong, Check: Labels, Command: command + string(tag),
			What:   fmt.Sprintf("no live node carries the tag %s, which %s needs", tag, needed[tag]),
			Remedy: "Start an agent with this tag, or give the tag to a node, in place of any label that it has."})
	}
	return list
}

// settings finds clusters with settings that a new cluster would not get.
func settings(s *wire.Status) (list []wire.Finding) {
	var unlimited []string
	for _, c := range s.Clusters {
		if doubt := c.Doubt(); doubt != "" {
			list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: FrameDBs, Cluster: c.Name, What: doubt,
				Remedy: "Change the setting.", Command: safeSettingCommand(c.Name, c.CheckNew())})
		}
		if c.MaxMemory == 0 {
			unlimited = append(unlimited, string(c.Name))
		}
	}
	if len(unlimited) > 0 {
		list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: Memory, Notice: true,
			What:   "without max_memory, frames that nobody reads take all memory of the node: " + strings.Join(unlimited, ", "),
			Remedy: "Set a limit that the node can spare.", Command: fmt.Sprintf("framedb cluster update %s --set maxmemory=4gb", unlimited[0])})
	}
	return list
}

// safeSettingCommand returns the command that gives a refused setting its default.
func safeSettingCommand(cluster wire.ClusterName, refusal error) string {
	if name, isParameter := strings.CutPrefix(wire.AsError(refusal).Field, "settings."); isParameter {
		return fmt.Sprintf("framedb cluster update %s --unset %s", cluster, name)
	}
	return fmt.Sprintf("framedb cluster update %s --max-memory-policy noeviction", cluster)
}

// sharedServers finds clusters whose members are all on one server although they could be on
// several. Kubernetes spreads pods by itself.
func sharedServers(s *wire.Status) (list []wire.Finding) {
	usable := map[wire.NodeTag]int{}
	for _, c := range s.Clusters {
		if s.Driver != "process" || c.AcrossNodes || c.Node != "" || c.Replicas < 2 || c.Status.Owner == "" || c.Status.Phase == wire.PhaseRemoving {
			continue
		}
		if _, counted := usable[c.NodeTag]; !counted {
			usable[c.NodeTag] = wire.UsableNodes(s.Members, c.NodeTag)
		}
		if n := usable[c.NodeTag]; n >= wire.MinAcrossNodes {
			list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: FrameDBs, Notice: true, Cluster: c.Name,
				What:    fmt.Sprintf("all %d members of cluster %s share the server %s and do not survive its loss, although %d servers carry %s", c.Replicas, c.Name, c.Status.Owner, n, c.NodeTag),
				Remedy:  "Create a cluster across nodes, and reassign the sources to it.",
				Command: acrossNodesCommand(c.ClusterSpec)})
		}
	}
	return list
}

// CountInstances returns "2 buckets", "1 persistent instance", or both with a comma between them.
func CountInstances(all []wire.PersistentInstance) string {
	counts := map[string]int{}
	for i := range all {
		counts[naming.Noun(&all[i])]++
	}

	var each []string
	for _, noun := range slices.Sorted(maps.Keys(counts)) {
		each = append(each, Count(counts[noun], noun))
	}
	return cmp.Or(strings.Join(each, ", "), "0 persistent instances")
}

// Count returns "1 node" or "2 nodes".
func Count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
