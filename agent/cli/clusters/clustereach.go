package clusters

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/eachnode"
)

// createOnEachNode creates the request's cluster on each usable node of its tag that lacks it.
// It prints the clusters of all those nodes, and leaves the existing ones unchanged.
func createOnEachNode(ctx context.Context, s *command.Session, request wire.CreateCluster, given wire.UpdateCluster, wait time.Duration) error {
	if request.AcrossNodes {
		return command.Usagef(s.Cmd, "give --each-node or --across-nodes, not both")
	}
	if err := request.Name.Validate(); err != nil {
		return err
	}

	status, err := s.Client.Status(ctx)
	if err != nil {
		return err
	}
	nodes := usableNodes(s, status.Members, request.NodeTag)
	if len(nodes) == 0 {
		return wire.InField("node_tag", wire.Errorf(wire.CodeNoLiveNode,
			"no live node that is not draining carries %q: label one, or start an agent with that tag", request.NodeTag))
	}

	if members := membersOf(&status, request.Name, request.NodeTag); len(members) > 0 {
		request.ClusterSpec = specOf(commonSpec(members), given)
	}

	clusters, missing, err := planEachNode(&status, request, nodes)
	if err != nil {
		return err
	}
	for _, c := range clusters {
		fmt.Fprintf(s.Cmd.ErrOrStderr(), "%s exists already, and keeps its settings\n", c.Name)
	}

	for _, r := range missing {
		created, err := s.Client.CreateCluster(ctx, r, 0)
		if err != nil {
			return fmt.Errorf("create %s: %w", r.Name, err)
		}
		clusters = append(clusters, created)
	}
	return printAllReached(ctx, s, request.Name, clusters, wait)
}

// membersOf returns the specs of the clusters that an earlier command has created with this prefix.
func membersOf(status *wire.Status, prefix wire.ClusterName, tag wire.NodeTag) (specs []wire.ClusterSpec) {
	for _, c := range status.Clusters {
		if c.Node != "" && c.Name == eachnode.Name(prefix, c.Node) && c.NodeTag == tag && c.Status.Phase != wire.PhaseRemoving {
			specs = append(specs, c.ClusterSpec)
		}
	}
	return specs
}

// commonSpec returns what a new node's cluster inherits: backup and TLS from any member, and each other
// setting if all have the same. A default memory limit depends on the node.
func commonSpec(members []wire.ClusterSpec) wire.ClusterSpec {
	spec := members[0]
	for _, m := range members {
		spec.Backup, spec.TLS = spec.Backup || m.Backup, spec.TLS || m.TLS
		if m.MaxMemoryDefault {
			spec.MaxMemory = 0
		}
		if m.Replicas != spec.Replicas || m.Quorum != spec.Quorum {
			spec.Replicas, spec.Quorum = 1, 1
		}

		clearUnless(&spec.MaxMemory, m.MaxMemory)
		clearUnless(&spec.MaxMemoryPolicy, m.MaxMemoryPolicy)
		clearUnless(&spec.EnableMetrics, m.EnableMetrics)
		clearUnless(&spec.DownAfter, m.DownAfter)
		clearUnless(&spec.FailoverTimeout, m.FailoverTimeout)
		clearUnless(&spec.ParallelSyncs, m.ParallelSyncs)
		clearUnless(&spec.Settings, m.Settings)
		clearUnless(&spec.Kubernetes, m.Kubernetes)
	}

	spec.Node, spec.MaxMemoryDefault = "", false
	return spec
}

// clearUnless leaves a setting to its default, unless it has that value.
func clearUnless[T any](setting *T, value T) {
	if !reflect.DeepEqual(*setting, value) {
		*setting = *new(T)
	}
}

// usableNodes returns the nodes of a tag that can take a cluster, and reports the others.
func usableNodes(s *command.Session, members []wire.Member, tag wire.NodeTag) (nodes []wire.NodeName) {
	for _, m := range members {
		switch {
		case !slices.Contains(m.Tags, tag):
		case m.Alive && !m.Draining:
			nodes = append(nodes, m.Name)
		default:
			fmt.Fprintf(s.Cmd.ErrOrStderr(), "skipping %s, which is %s\n", m.Name, NodeState(m.Alive, m.Draining))
		}
	}
	return nodes
}

// planEachNode returns the nodes' existing clusters, and a request for each missing one.
//
// Errors: ErrAlreadyExists (something else has one of the names), ErrConflict (one is being removed).
func planEachNode(status *wire.Status, request wire.CreateCluster, nodes []wire.NodeName) (existing []wire.Cluster, missing []wire.CreateCluster, err error) {
	clusters := map[wire.ClusterName]wire.Cluster{}
	for _, c := range status.Clusters {
		clusters[c.Name] = c
	}
	storage := map[wire.ClusterName]bool{}
	for _, p := range status.Storage {
		storage[wire.ClusterName(p.ID)] = true
	}

	for _, node := range nodes {
		r := request
		r.Name, r.Node = eachnode.Name(request.Name, node), node

		old, exists := clusters[r.Name]
		switch {
		case !exists && !storage[r.Name]:
			missing = append(missing, r)
		case old.Node != node || old.NodeTag != r.NodeTag:
			return nil, nil, wire.InField("name", wire.Errorf(wire.CodeAlreadyExists,
				"%s exists already, and is not the cluster of node %s on %q: choose another name than %s", r.Name, node, r.NodeTag, request.Name))
		case old.Status.Phase == wire.PhaseRemoving:
			return nil, nil, wire.Errorf(wire.CodeConflict, "cluster %s is being removed: repeat the command when it is gone", r.Name)
		default:
			existing = append(existing, old)
		}
	}
	return existing, missing, nil
}

// printAllReached is like printReached for several clusters, which share the time to wait.
func printAllReached(ctx context.Context, s *command.Session, prefix wire.ClusterName, clusters []wire.Cluster, wait time.Duration) error {
	bar := s.Progress("creating " + string(prefix))
	deadline := time.Now().Add(wait)

	var err error
	for i := 0; i < len(clusters) && err == nil; i++ {
		bar.Set(i, len(clusters), "clusters ready")
		clusters[i], err = command.Await(ctx, s.Client, wire.TableClusters, clusters[i], command.ClusterState, time.Until(deadline), func(*wire.Cluster) {})
	}
	bar.Finish()

	if errors.Is(err, command.ErrNotYet) {
		// The clusters after the late one may be ready by now.
		for i, c := range clusters {
			if now, err := s.Client.Cluster(ctx, c.Name); err == nil {
				clusters[i] = now
			}
		}
	} else if err != nil {
		return err
	}

	return errors.Join(err, s.Print(clusters, func() { ClusterTable(s, clusters) }))
}
