package clusters

import (
	"context"
	"fmt"
	"slices"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

// nodeInfo is the output of node info.
type nodeInfo struct {
	nodeRow
	// Owns names the clusters and persistent instances that the node's agent manages.
	Owns []string `json:"owns"`
	// Instances run on the node. On Kubernetes, another node's agent may own them.
	Instances []wire.Resolved `json:"instances"`
}

// describeNode has the signature of a client method, for ByName.
func describeNode(c *client.Client, ctx context.Context, name wire.NodeName) (nodeInfo, error) {
	rows, err := listNodes(c, ctx)
	if err != nil {
		return nodeInfo{}, err
	}
	i := slices.IndexFunc(rows, func(r nodeRow) bool { return r.Name == name })
	if i < 0 {
		return nodeInfo{}, wire.Errorf(wire.CodeNotFound, "there is no node %q: see framedb node list", name)
	}

	instances, err := c.Instances(ctx, client.InstanceQuery{})
	if err != nil {
		return nodeInfo{}, err
	}
	instances = slices.DeleteFunc(instances, func(r wire.Resolved) bool { return r.Node != name })

	owns, err := ownedBy(ctx, c, name)
	return nodeInfo{nodeRow: rows[i], Owns: command.NotNil(owns), Instances: command.NotNil(instances)}, err
}

func ownedBy(ctx context.Context, c *client.Client, node wire.NodeName) (names []string, _ error) {
	clusters, err := c.Clusters(ctx)
	if err != nil {
		return nil, err
	}
	for _, cluster := range clusters {
		if cluster.Status.Owner == node {
			names = append(names, string(cluster.Name))
		}
	}

	stored, err := c.PersistentInstances(ctx)
	for _, p := range stored {
		if p.Status.Owner == node {
			names = append(names, string(p.ID))
		}
	}
	return names, err
}

func printNode(s *command.Session, n *nodeInfo) {
	t := command.NewTable(s.Out)
	t.Row("Node", n.Name)
	t.Row("Address", n.Address)
	t.Row("Tags", command.Join(n.Tags))
	t.Row("Label", n.Label)
	t.Row("State", n.state())
	t.Row("Raft", RaftRole(n.Leader, n.Voter))
	t.Row("Version", n.Version)
	t.Row("Driver", n.Driver)
	t.Row("Owns", command.Join(n.Owns))
	t.Flush()

	if len(n.Instances) > 0 {
		fmt.Fprintln(s.Out)
		instanceTable(s, n.Instances)
	}
}
