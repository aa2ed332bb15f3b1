package clusters

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

// createOptions are the flags of cluster create.
type createOptions struct {
	updateOptions
	nodeTag          wire.NodeTag
	replicas, quorum int
	acrossNodes      bool
	eachNode         bool
}

func clusterCreate(a *command.App) *cobra.Command {
	var o createOptions
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a cluster and wait until it is ready",
		Long: `Create a cluster: one Redis master, its replicas, and a Sentinel beside each.

Without --node-tag it goes to the first tag of the agent's node. If --wait expires,
the creation continues and the exit code is 5.

With --each-node, create the cluster NAME-NODE for each live node of the tag that
lacks it; repeat the command when nodes are added. Such a cluster stays on its node,
and is removed with it. A name that does not fit is shortened with a hash.
New ones get the settings that the others share, and backup and TLS if any has them.

--backup and --each-node prevent that a cluster is recreated empty. A cluster that you
remove and create again gets other ports.`,
		Example: "  framedb cluster create cameras --node-tag node-1 --replicas 3 --max-memory 4GiB\n  framedb cluster create cameras --node-tag site --each-node",
		Args:    cobra.ExactArgs(1),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			return createCluster(ctx, s, wire.ClusterName(args[0]), o)
		}),
	}
	f := cmd.Flags()
	f.StringVar((*string)(&o.nodeTag), "node-tag", "", "run it on the node with this tag")
	f.IntVar(&o.replicas, "replicas", 1, "number of Redis members, including the master")
	f.IntVar(&o.quorum, "quorum", 0, "Sentinels that must agree that the master is down (default: a majority)")
	f.BoolVar(&o.acrossNodes, "across-nodes", false, "put each member on a different node of the tag, so that the cluster survives the loss of one (3 members and --down-after 5s by default). Outside Kubernetes, it is the default for 3 or more members if the tag has a node for each")
	f.BoolVar(&o.eachNode, "each-node", false, "create one cluster on each live node of the tag, named NAME-NODE")
	f.BoolVar(&o.metrics, "metrics", false, "export metrics of Redis")
	f.BoolVar(&o.backup, "backup", false, "keep an append-only file on disk")
	f.BoolVar(&o.recreateEmpty, "recreate-empty", false, "while its only node is down, let another node recreate it empty; for caches and cameras")
	f.BoolVar(&o.tls, "tls", false, "require TLS on the TCP ports of Redis and Sentinel")
	f.Var(&o.maxMemory, "max-memory", "memory limit of each member, such as 4GiB (default: a quarter of its node's memory, shared by the members there)")
	f.StringVar(&o.policy, "max-memory-policy", "", "eviction policy of a full member: "+strings.Join(allowedMemoryPolicies(), ", ")+" (default noeviction: it refuses writes)")
	f.DurationVar(&o.downAfter, "down-after", 0, "time without a reply after which a member is considered down (default 1m, or 5s across nodes)")
	f.DurationVar(&o.failTO, "failover-timeout", 0, "Sentinel's failover-timeout (default 18s, or 4s across nodes)")
	f.IntVar(&o.parallelSyncs, "parallel-syncs", 0, "replicas that copy from a new master at once (default 1)")
	o.settings.addSet(cmd)
	f.DurationVar(&o.wait, "wait", command.DefaultWait, "how long to wait until it is ready")
	command.Must(cmd.RegisterFlagCompletionFunc("node-tag", a.CompleteTags))
	command.Must(cmd.RegisterFlagCompletionFunc("max-memory-policy", cobra.FixedCompletions(allowedMemoryPolicies(), cobra.ShellCompDirectiveNoFileComp)))
	return cmd
}

func createCluster(ctx context.Context, s *command.Session, name wire.ClusterName, o createOptions) error {
	u, err := o.update(s.Cmd)
	if err != nil {
		return err
	}
	if s.Cmd.Flags().Changed("across-nodes") {
		u.AcrossNodes = &o.acrossNodes
	}
	if s.Cmd.Flags().Changed("replicas") {
		u.Replicas = &o.replicas
	}
	if s.Cmd.Flags().Changed("quorum") {
		u.Quorum = &o.quorum
	}

	base := wire.ClusterSpec{NodeTag: o.nodeTag, Replicas: 1}
	if u.AcrossNodes != nil && *u.AcrossNodes {
		base.Replicas = wire.MinAcrossNodes
	}
	if base.NodeTag == "" {
		if base.NodeTag, err = s.OwnTag(ctx); err != nil {
			return err
		}
	}

	request := wire.CreateCluster{Name: name, ClusterSpec: specOf(base, u), Metadata: u.Metadata}
	request.NotAcrossNodes = u.AcrossNodes != nil && !*u.AcrossNodes
	if o.eachNode {
		return createOnEachNode(ctx, s, request, u, o.wait)
	}

	cluster, err := s.Client.CreateCluster(ctx, request, 0)
	if err != nil {
		return err
	}
	return printReached(ctx, s, "creating", cluster, o.wait)
}

// specOf applies the settings that the user has given. The default quorum is a majority.
func specOf(base wire.ClusterSpec, given wire.UpdateCluster) wire.ClusterSpec {
	if given.Replicas != nil {
		base.Quorum = 0
	}

	given.ApplyTo(&base)
	if base.Quorum == 0 {
		base.Quorum = max(base.Replicas, 0)/2 + 1
	}
	return base
}

// printReached waits until the cluster matches its spec, and prints it.
func printReached(ctx context.Context, s *command.Session, verb string, c wire.Cluster, wait time.Duration) error {
	bar := s.Progress(verb + " " + string(c.Name))
	cluster, err := command.Await(ctx, s.Client, wire.TableClusters, c, command.ClusterState, wait, func(c *wire.Cluster) {
		bar.Set(c.Status.ReadyMembers, c.Replicas, "members ready")
	})
	bar.Finish()
	if err != nil && !errors.Is(err, command.ErrNotYet) {
		return err
	}
	printed := s.Print(cluster, func() { ClusterTable(s, []wire.Cluster{cluster}) })
	return errors.Join(err, printed)
}

func clusterScale(a *command.App) *cobra.Command {
	var replicas, quorum int
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "scale NAME --replicas N",
		Short: "Change how many members a cluster has",
		Long: `Change how many members a cluster has. The data stays, and the cluster is degraded for
a few seconds after a removal. Each member keeps its --max-memory, so lower that when
you add members on one node.`,
		ValidArgsFunction: a.CompleteClusters(1),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			var update wire.UpdateCluster
			if s.Cmd.Flags().Changed("replicas") {
				update.Replicas = &replicas
			}
			if s.Cmd.Flags().Changed("quorum") {
				update.Quorum = &quorum
			}
			if update.Replicas == nil && update.Quorum == nil {
				return command.Usagef(s.Cmd, "give --replicas, --quorum or both")
			}
			cluster, err := s.Client.UpdateCluster(ctx, wire.ClusterName(args[0]), update, 0)
			if err != nil {
				return command.WithFlagName(err, map[string]string{"replicas": "--replicas", "quorum": "--quorum"})
			}
			return printReached(ctx, s, "scaling", cluster, wait)
		}),
	}
	cmd.Flags().IntVar(&replicas, "replicas", 0, "number of Redis members, including the master")
	cmd.Flags().IntVar(&quorum, "quorum", 0, "Sentinels that must agree that the master is down (default: unchanged)")
	cmd.Flags().DurationVar(&wait, "wait", command.DefaultWait, "how long to wait until it is done")
	return cmd
}

// allowedMemoryPolicies leaves out the policies that an agent refuses.
func allowedMemoryPolicies() []string {
	return slices.DeleteFunc(slices.Clone(wire.MemoryPolicies), func(policy string) bool {
		spec := wire.ClusterSpec{MaxMemoryPolicy: policy}
		return spec.CheckNew() != nil
	})
}

func removeCluster(ctx context.Context, c *client.Client, name string, wait time.Duration) (command.RemoveOutput, error) {
	moves, err := c.RemoveCluster(ctx, wire.ClusterName(name), wait)
	if err != nil && !errors.Is(err, wire.ErrTimeout) {
		return command.RemoveOutput{}, err
	}
	left, err := c.Cluster(ctx, wire.ClusterName(name))
	state, err := command.RemovalState("cluster", name, left.Status.Phase, err)
	return command.RemoveOutput{Name: wire.ClusterName(name), State: state, RemovedCluster: &moves}, err
}
