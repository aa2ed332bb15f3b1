package clusters

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

func clusterFailover(a *command.App) *cobra.Command {
	var to wire.FrameDBID
	var wait time.Duration
	var force bool
	cmd := &cobra.Command{
		Use:   "failover NAME",
		Short: "Make another member the master, without losing a write",
		Long: `Make another member the master, for example before maintenance of a node.
Writes pause for a second or two until the new master has everything, and
applications that find the master through Sentinel follow.

Without --to Sentinel chooses among the replicas that are in sync. If --wait
expires first, the failover is cancelled and the exit code is 5.

Use this command instead of SENTINEL FAILOVER, which can lose writes and is
refused with NOPERM.

After a stop, a cluster may wait for members whose data may be newer. --force
ends that wait: the member of --to becomes master, and the writes that it lacks
are lost, even if the others return. An expired --wait does not undo that.
If the cluster waits for no member, --force makes an ordinary failover.

If the master still runs on a node that you have removed, stop the Redis, Sentinel and
forwarder there. Sentinel then promotes a replica.`,
		Example:           "  framedb cluster failover cameras\n  framedb cluster failover cameras --to cameras-redis-node-1",
		ValidArgsFunction: a.CompleteClusters(1),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			if wait <= 0 {
				return command.Usagef(s.Cmd, "--wait %v: give more than 0s", wait)
			}
			if force {
				return forceMaster(ctx, s, wire.ClusterName(args[0]), to, wait)
			}
			cluster, err := s.Client.FailoverCluster(ctx, wire.ClusterName(args[0]), to, wait)
			return s.Result(cluster, err, func() { fmt.Fprintf(s.Out, "%s is master of %s\n", cluster.Status.Master, cluster.Name) })
		}),
	}
	cmd.Flags().StringVar((*string)(&to), "to", "", "the member that becomes master, such as cameras-redis-node-1")
	cmd.Flags().BoolVar(&force, "force", false, "end a wait for missing members, and give up the writes that the member of --to lacks")
	cmd.Flags().DurationVar(&wait, "wait", command.DefaultWait, "how long to wait until it is master")
	command.Must(cmd.RegisterFlagCompletionFunc("to", completeMembers(a)))
	return cmd
}

func forceMaster(ctx context.Context, s *command.Session, name wire.ClusterName, to wire.FrameDBID, wait time.Duration) error {
	if to == "" {
		return command.Usagef(s.Cmd, "--force needs --to: name the member whose data is kept")
	}
	before, err := s.Client.Cluster(ctx, name)
	if err != nil {
		return err
	}

	cluster, err := s.Client.ForceClusterMaster(ctx, name, to, wait)
	return s.Result(cluster, err, func() {
		fmt.Fprintf(s.Out, "%s is master of %s\n", cluster.Status.Master, cluster.Name)
		if cluster.Status.PartialLoss != before.Status.PartialLoss {
			fmt.Fprintln(s.Out, "The writes that it lacked are given up. Its data replaces that of all other members.")
		}
	})
}

// completeMembers offers the members of the cluster that was named.
func completeMembers(a *command.App) command.Completion {
	return func(_ *cobra.Command, args []string, toComplete string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if len(args) == 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return a.Candidates(func(ctx context.Context, c *client.Client, _ string) ([]string, error) {
			members, err := c.Instances(ctx, client.InstanceQuery{Cluster: wire.ClusterName(args[0])})
			return command.NamesOf(members, func(m wire.Resolved) wire.FrameDBID { return m.ID }), err
		}, toComplete), cobra.ShellCompDirectiveNoFileComp
	}
}
