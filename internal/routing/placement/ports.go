package placement

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/metadata"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// checkInterval is the time between two checks of the ports. It is below faultAfter, so that one
	// failed check closes no cluster.
	checkInterval = 4 * time.Second
	// portTimeout is how long a port may take to answer. A consumer's agent waits as long for a connection.
	portTimeout = 2 * time.Second
	// forgetAfter is how long a port stays blocked while no check confirms that. It is below leaveAfter,
	// so that one failed check moves no source.
	forgetAfter = 3 * checkInterval
	// neighborhood is how many nodes before and after it in the alphabet a node checks.
	neighborhood = 2
)

// port is one that consumers on other nodes need. The leader cannot check these alone: it reaches its
// own, and it keeps its connection to a Redis whose Sentinel is lost.
type port struct {
	Node    wire.NodeName    `json:"node"`
	Cluster wire.ClusterName `json:"cluster,omitempty"` // empty for apiPort
	Part    part             `json:"part"`
}

// portChecks says for each node that has answered which of its neighbors' ports it reaches.
type portChecks map[wire.NodeName]map[port]bool

// isBlocked reports whether no neighbor reaches a port, while its node reaches that of a neighbor. The
// fault then is the node's own, and another node can do better. known is false if answers are missing.
func (checks portChecks) isBlocked(p port) (blocked, known bool) {
	isMissed := false
	for _, results := range checks {
		reached, tried := results[p]
		if reached {
			return false, true
		}
		isMissed = isMissed || tried
	}

	own, answered := checks[p.Node]
	if !answered || !isMissed {
		return false, false
	}

	for other, reached := range own {
		if reached && other.Part == p.Part {
			return true, true
		}
	}
	return false, true
}

// checkPorts fills in the ports that are blocked. A cluster with such a port counts as silent.
func (m *Mover) checkPorts(ctx context.Context, v *state.View, p *probes, now time.Time) {
	if now.Sub(m.checkedAt) >= checkInterval {
		ports := neededPorts(v, p)
		checks := m.askNeighbors(ctx, ports, p)

		confirmed := map[port]time.Time{}
		for _, each := range ports {
			switch blocked, known := checks.isBlocked(each); {
			case blocked:
				confirmed[each] = now
			case !known && now.Sub(m.blockedAt[each]) < forgetAfter:
				confirmed[each] = m.blockedAt[each]
			}
		}
		m.blockedAt, m.checkedAt = confirmed, now
	}

	p.blocked = map[port]bool{}
	for each := range m.blockedAt {
		p.blocked[each] = true
		if each.Cluster != "" && p.alive[each.Node] {
			p.running[each.Cluster] = nil
		}
	}
}

// neededPorts returns the ports of the live nodes on the tags that have placed sources. It leaves out
// clusters that do not even answer the leader. Only the pixels of a local camera need an API port.
func neededPorts(v *state.View, p *probes) (ports []port) {
	needsAPI := slices.ContainsFunc(v.Ingestions(), func(row *wire.Ingestion) bool {
		mapping, placed := placedMapping(v, row)
		return placed && metadata.IsLocal(mapping.Metadata)
	})

	for _, c := range withChoice(v, placedTags(v)) {
		node := nodeOf(c)
		if !p.alive[node] || c.AcrossNodes {
			continue
		}

		if api := (port{Node: node, Part: apiPort}); needsAPI && !slices.Contains(ports, api) {
			ports = append(ports, api)
		}
		if p.running.answered(c.Name) {
			ports = append(ports, port{node, c.Name, sentinelPort}, port{node, c.Name, masterPort})
		}
	}
	return ports
}

// askNeighbors has each port checked by the nodes around its own, as in a ring.
func (m *Mover) askNeighbors(ctx context.Context, ports []port, p *probes) portChecks {
	ctx, cancel := context.WithTimeout(ctx, portTimeout+roundInterval)
	defer cancel()

	byNode := map[wire.NodeName][]port{}
	for _, each := range ports {
		byNode[each.Node] = append(byNode[each.Node], each)
	}

	// A node that has just given no report would only delay the round.
	ring := slices.DeleteFunc(slices.Sorted(maps.Keys(byNode)), func(n wire.NodeName) bool { return p.reports[n] == nil })
	answers := inParallel(ring, func(node wire.NodeName) map[port]bool {
		var asked []port
		for _, neighbor := range neighbors(ring, node) {
			asked = append(asked, byNode[neighbor]...)
		}
		if len(asked) == 0 {
			return nil
		}

		reached, err := ask[[]bool](ctx, m.Network, node, request{Check: asked})
		if err != nil || len(reached) != len(asked) {
			return nil
		}

		results := map[port]bool{}
		for i, each := range asked {
			results[each] = reached[i]
		}
		return results
	})

	checks := portChecks{}
	for i, node := range ring {
		if answers[i] != nil {
			checks[node] = answers[i]
		}
	}
	return checks
}

func neighbors(ring []wire.NodeName, of wire.NodeName) (list []wire.NodeName) {
	at := slices.Index(ring, of)
	for i, node := range ring {
		distance := max(i-at, at-i)
		if distance > 0 && min(distance, len(ring)-distance) <= neighborhood {
			list = append(list, node)
		}
	}
	return list
}

// reaches answers request.Check for one port. One member of a cluster is enough.
func (h *Host) reaches(ctx context.Context, p port) bool {
	ctx, cancel := context.WithTimeout(ctx, portTimeout)
	defer cancel()

	v := h.View()
	if p.Part == apiPort {
		node, registered := v.Node(p.Node)
		return registered && h.APIAnswers(ctx, node)
	}

	answers := h.RedisAnswers
	if p.Part == sentinelPort {
		answers = h.SentinelAnswers
	}

	results := inParallel(v.InstancesOf(p.Cluster), func(member *wire.Instance) bool { return answers(ctx, member) })
	return slices.Contains(results, true)
}
