package clusters

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
)

func clusterCommand(a *command.App) *cobra.Command {
	return command.Group("cluster", "Create, inspect, change, scale and remove in-memory clusters",
		clusterCreate(a), clusterUpdate(a), clusterScale(a), clusterFailover(a), clusterSync(a), clusterSweep(a))
}

func clusterSync(a *command.App) *cobra.Command {
	var adopt bool
	cmd := &cobra.Command{
		Use:   "sync [NAME]",
		Short: "Compare the stored state with the running clusters",
		Long: `Without a name, list the clusters found in the deployment; with --adopt also
bring the stored state in line with them. With a name, do that for one cluster.`,
		ValidArgsFunction: a.CompleteClusters(1),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			if len(args) == 1 {
				cluster, err := s.Client.SyncCluster(ctx, wire.ClusterName(args[0]))
				return s.Result(cluster, err, func() { ClusterTable(s, []wire.Cluster{cluster}) })
			}
			names, err := s.Client.Synchronize(ctx, adopt)
			return s.Result(command.NotNil(names), err, func() {
				for _, n := range names {
					fmt.Fprintln(s.Out, n)
				}
			})
		}),
	}
	cmd.Flags().BoolVar(&adopt, "adopt", false, "update the stored state to match the running clusters")
	return cmd
}

// clusterDetails is the output of cluster info.
type clusterDetails struct {
	Cluster wire.Cluster    `json:"cluster"`
	Members []wire.Resolved `json:"members"`
	// Topology is Sentinel's current view. It is nil if no Sentinel is reachable.
	Topology *wire.Topology `json:"topology,omitempty"`
}

func clusterInfo(ctx context.Context, s *command.Session, args []string) error {
	name := wire.ClusterName(args[0])
	cluster, err := s.Client.Cluster(ctx, name)
	if err != nil {
		return err
	}
	members, err := s.Client.Instances(ctx, client.InstanceQuery{Cluster: name})
	if err != nil {
		return err
	}
	d := clusterDetails{Cluster: cluster, Members: command.NotNil(members)}
	topology, sentinelErr := s.Client.Topology(ctx, name)
	if sentinelErr == nil {
		d.Topology = &topology
	}
	return s.Print(d, func() { printDetails(s, &d, sentinelErr) })
}

func printDetails(s *command.Session, d *clusterDetails, sentinelErr error) {
	c := &d.Cluster
	t := command.NewTable(s.Out)
	t.Row("Cluster", c.Name)
	t.Row("Node tag", c.NodeTag)
	if c.Node != "" {
		t.Row("Node", c.Node)
	}
	t.Row("Phase", c.Status.Phase)
	if c.Status.Reason != "" {
		t.Row("Reason", s.Advice(c.Status.Reason))
	}
	t.Row("Members", fmt.Sprintf("%s of %d ready, quorum %d", readyMembers(c), c.Replicas, c.Quorum))
	if c.AcrossNodes {
		t.Row("Across nodes", "on")
	}
	if c.RecreateEmpty {
		t.Row("Recreate empty", "on")
	}
	t.Row("Memory", memoryLine(c))
	t.Row("Backup", command.OnOff(c.Backup))
	t.Row("Metrics", command.OnOff(c.EnableMetrics))
	t.Row("Failover", fmt.Sprintf("down after %v, timeout %v, %d at once", command.Millis(c.DownAfter), command.Millis(c.FailoverTimeout), c.ParallelSyncs))
	if c.Status.TLS != wire.TLSOff {
		t.Row("TLS", c.Status.TLS)
	}
	if len(c.Settings) > 0 {
		t.Row("Settings", settingsLine(c.Settings))
	}
	if !c.Kubernetes.IsZero() {
		t.Row("Kubernetes", kubernetesLine(c.Kubernetes))
	}
	if len(c.Metadata) > 0 {
		t.Row("Metadata", string(c.Metadata))
	}
	t.Row("Owner", c.Status.Owner)
	t.Row("Password", "the deployment's, in the agent's password_file (default: <data dir>/password)")
	if d.Topology != nil {
		t.Row("Sentinel", fmt.Sprintf("master %s, %s", command.HostPort(d.Topology.Master), command.Plural(len(d.Topology.Replicas), "replica")))
	} else {
		t.Row("Sentinel", sentinelErr)
	}
	t.Flush()
	fmt.Fprintln(s.Out)
	instanceTable(s, d.Members)
}

func memoryLine(c *wire.Cluster) string {
	if c.MaxMemory == 0 {
		return "no limit, " + c.MaxMemoryPolicy
	}
	return command.FormatBytes(c.MaxMemory) + " each, " + c.MaxMemoryPolicy
}

func instanceTable(s *command.Session, instances []wire.Resolved) {
	t := command.NewTable(s.Out, "FRAMEDB ID", "ENGINE", "ROLE", "HEALTH", "URL", "SOCKET", "NODE", "REASON")
	for _, i := range instances {
		role := i.Role
		if i.Kind != wire.KindMemory {
			role = "" // only Redis members have a role
		}
		t.Row(i.ID, engineCell(&i), role, i.Health, i.URL, i.Socket, i.Node, i.Reason)
	}
	t.Flush()
}

// engineCell names the server software of an instance.
func engineCell(r *wire.Resolved) string {
	if r.Kind == wire.KindMemory {
		return "redis"
	}
	return string(r.Engine)
}

func clusterSweep(a *command.App) *cobra.Command {
	var in wire.SweepCluster
	cmd := &cobra.Command{
		Use:   "sweep NAME",
		Short: "Find and delete orphaned frame keys",
		Long: `Find orphaned frame keys: data without a count, counts without data, and frames at
zero or below. The cluster's owner also does this continuously. Keys that are still
orphaned two minutes later are deleted; --dry-run scans once and deletes nothing.`,
		ValidArgsFunction: a.CompleteClusters(1),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			swept, err := s.Client.SweepCluster(ctx, wire.ClusterName(args[0]), in)
			return s.Result(swept, err, func() {
				t := command.NewTable(s.Out, "LEFT OVER", "JUST SEEN", "FOR TWO MINUTES")
				for _, kind := range []string{"data", "count", "spent"} {
					t.Row(kind, swept.Suspects[kind], swept.Found[kind])
				}
				t.Flush()
				fmt.Fprintf(s.Out, "%s scanned, %s deleted\n", command.Plural(int(swept.Keys), "key"), command.Plural(int(swept.Unlinked), "key"))
			})
		}),
	}
	cmd.Flags().BoolVar(&in.DryRun, "dry-run", false, "scan once and delete nothing")
	return cmd
}

// readyMembers returns the number of ready members, or "?" if that is stale.
func readyMembers(c *wire.Cluster) string {
	if c.Status.Phase == findings.PhaseUnknown {
		return "?"
	}
	return fmt.Sprint(c.Status.ReadyMembers)
}

func ClusterTable(s *command.Session, clusters []wire.Cluster) {
	t := command.NewTable(s.Out, "CLUSTER", "NODE TAG", "PHASE", "MEMBERS", "MASTER", "OWNER", "REASON")
	for _, c := range clusters {
		t.Row(c.Name, c.NodeTag, c.Status.Phase, fmt.Sprintf("%s/%d", readyMembers(&c), c.Replicas), c.Status.Master, c.Status.Owner, c.Status.Reason)
	}
	t.Flush()
}
