package clusters

import (
	"cmp"
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

func instanceCommand() *cobra.Command {
	return command.Group("instance", "List the FrameDB IDs of clusters, their members, buckets and databases")
}

// instanceRow is the output of instance list for one ID.
type instanceRow struct {
	ID wire.FrameDBID `json:"framedb_id"`
	// Kind is cluster, member, bucket or database.
	Kind string    `json:"kind"`
	Role wire.Role `json:"role,omitempty"`
	// State is the health of a member, and the phase of any other kind.
	State string `json:"state"`
	// Node and URL of a cluster are those of its master. A bucket has no URL, because only agents open it.
	Node wire.NodeName `json:"node,omitempty"`
	URL  string        `json:"url,omitempty"`
}

// listInstances has the signature of a client method, for ListAll.
func listInstances(c *client.Client, ctx context.Context) ([]instanceRow, error) {
	rows, err := rowsInMemory(ctx, c)
	if err != nil {
		return nil, err
	}

	stored, err := c.PersistentInstances(ctx)
	for _, p := range stored {
		row := instanceRow{ID: p.ID, Kind: "database", State: string(p.Status.Phase), Node: p.Status.Node, URL: p.Status.URL}
		if p.Bodies != nil {
			row.Kind, row.Node, row.URL = "bucket", p.Bodies.Node, ""
		}
		rows = append(rows, row)
	}

	slices.SortFunc(rows, func(a, b instanceRow) int { return cmp.Compare(a.ID, b.ID) })
	return rows, err
}

func rowsInMemory(ctx context.Context, c *client.Client) (rows []instanceRow, _ error) {
	instances, err := c.Instances(ctx, client.InstanceQuery{})
	if err != nil {
		return nil, err
	}

	masters := map[wire.ClusterName]wire.Resolved{}
	for _, m := range instances {
		if m.Kind != wire.KindMemory {
			continue
		}
		if m.Role == wire.RoleMaster {
			masters[m.Cluster] = m
		}
		rows = append(rows, instanceRow{ID: m.ID, Kind: "member", Role: m.Role, State: string(m.Health), Node: m.Node, URL: m.URL})
	}

	clusters, err := c.Clusters(ctx)
	for _, cluster := range clusters {
		master := masters[cluster.Name]
		rows = append(rows, instanceRow{
			ID: wire.FrameDBID(cluster.Name), Kind: "cluster", State: string(cluster.Status.Phase), Node: master.Node, URL: master.URL,
		})
	}
	return rows, err
}

func printInstances(s *command.Session, rows []instanceRow) {
	t := command.NewTable(s.Out, "FRAMEDB ID", "KIND", "ROLE", "STATE", "NODE", "URL")
	for _, r := range rows {
		t.Row(r.ID, r.Kind, r.Role, r.State, r.Node, r.URL)
	}
	t.Flush()
}
