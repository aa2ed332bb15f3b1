package cli

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

func clusterCommand(a *app) *cobra.Command {
	return group("cluster", "Create, inspect, change, scale and remove in-memory clusters",
		clusterCreate(a), clusterUpdate(a), clusterScale(a), clusterFailover(a), clusterSync(a), clusterSweep(a))
}

func clusterSync(a *app) *cobra.Command {
	var adopt bool
	cmd := &cobra.Command{
		Use:   "sync [NAME]",
		Short: "Compare the stored state with the running clusters",
		Long: `Without a name, list the clusters found in the deployment; with --adopt also
bring the stored state in line with them. With a name, do that for one cluster.`,
		ValidArgsFunction: a.completeClusters(1),
		RunE: a.run(func(ctx context.Context, s *session, args []string) error {
			if len(args) == 1 {
				cluster, err := s.client.SyncCluster(ctx, wire.ClusterName(args[0]))
				return s.result(cluster, err, func() { clusterTable(s, []wire.Cluster{cluster}) })
			}
			names, err := s.client.Synchronize(ctx, adopt)
			return s.result(notNil(names), err, func() {
				for _, n := range names {
					fmt.Fprintln(s.out, n)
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

func clusterInfo(ctx context.Context, s *session, args []string) error {
	name := wire.ClusterName(args[0])
	cluster, err := s.client.Cluster(ctx, name)
	if err != nil {
		return err
	}
	members, err := s.client.Instances(ctx, client.InstanceQuery{Cluster: name})
	if err != nil {
		return err
	}
	d := clusterDetails{Cluster: cluster, Members: notNil(members)}
	topology, sentinelErr := s.client.Topology(ctx, name)
	if sentinelErr == nil {
		d.Topology = &topology
	}
	return s.print(d, func() {
		if isDead(ctx, s, cluster.Status.Owner) {
			d.markStale()
		}
		printDetails(s, &d, sentinelErr)
	})
}

// isDead reports whether the agent knows that a node is dead.
func isDead(ctx context.Context, s *session, node wire.NodeName) bool {
	st, err := s.client.Status(ctx)
	return err == nil && slices.ContainsFunc(st.Members, func(m wire.Member) bool { return m.Name == node && !m.Alive })
}

// markStale replaces the good news that a dead owner has left behind by "unknown".
func (d *clusterDetails) markStale() {
	if st := &d.Cluster.Status; st.Phase == wire.PhaseReady {
		st.Phase, st.Reason = phaseUnknown, ownerAway
	}

	for i := range d.Members {
		if m := &d.Members[i]; m.Health == wire.HealthHealthy {
			m.Health, m.Reason = healthUnknown, ownerAway
		}
	}
}

func printDetails(s *session, d *clusterDetails, sentinelErr error) {
	c := &d.Cluster
	t := newTable(s.out)
	t.row("Cluster", c.Name)
	t.row("Node tag", c.NodeTag)
	if c.Node != "" {
		t.row("Node", c.Node)
	}
	t.row("Phase", c.Status.Phase)
	if c.Status.Reason != "" {
		t.row("Reason", s.advice(c.Status.Reason))
	}
	t.row("Members", fmt.Sprintf("%s of %d ready, quorum %d", readyMembers(c), c.Replicas, c.Quorum))
	if c.AcrossNodes {
		t.row("Across nodes", "on")
	}
	t.row("Memory", memoryLine(c))
	t.row("Backup", onOff(c.Backup))
	t.row("Metrics", onOff(c.EnableMetrics))
	t.row("Failover", fmt.Sprintf("down after %v, timeout %v, %d at once", millis(c.DownAfter), millis(c.FailoverTimeout), c.ParallelSyncs))
	if c.Status.TLS != wire.TLSOff {
		t.row("TLS", c.Status.TLS)
	}
	if len(c.Settings) > 0 {
		t.row("Settings", settingsLine(c.Settings))
	}
	if !c.Kubernetes.IsZero() {
		t.row("Kubernetes", kubernetesLine(c.Kubernetes))
	}
	if len(c.Metadata) > 0 {
		t.row("Metadata", string(c.Metadata))
	}
	t.row("Owner", c.Status.Owner)
	t.row("Password", "the deployment's, in the agent's password_file (default: <data dir>/password)")
	if d.Topology != nil {
		t.row("Sentinel", fmt.Sprintf("master %s, %s", hostPort(d.Topology.Master), plural(len(d.Topology.Replicas), "replica")))
	} else {
		t.row("Sentinel", sentinelErr)
	}
	t.flush()
	fmt.Fprintln(s.out)
	instanceTable(s, d.Members)
}

func memoryLine(c *wire.Cluster) string {
	if c.MaxMemory == 0 {
		return "no limit, " + c.MaxMemoryPolicy
	}
	return formatBytes(c.MaxMemory) + " each, " + c.MaxMemoryPolicy
}

func onOff(on bool) string {
	if on {
		return "on"
	}
	return "off"
}

func millis(n int64) time.Duration { return time.Duration(n) * time.Millisecond }
