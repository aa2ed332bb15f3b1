package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client/wire"
)

func sourceCommand(a *app) *cobra.Command {
	return group("source", "Map sources to clusters",
		sourceMap(a), sourceUnmap(a), sourceList(a), sourceWatch(a), sourceReassign(a), sourceBalance(a), sourceMetadata(a))
}

func sourceMap(a *app) *cobra.Command {
	var tag, cluster string
	var placed bool
	var metadata metadataFlags
	cmd := &cobra.Command{
		Use:   "map SOURCE",
		Short: "Make a source write to a cluster",
		Long: `Make a source write to a cluster: the least loaded one on the node tag, or the one
given. Without --node-tag it is the cluster's tag, else the first tag of the agent's
node.

With --placed, the source moves to another cluster of the tag when its node drains
or dies, and with framedb source balance. No other mapping moves unasked.`,
		Example:           "  framedb source map camera-001 --node-tag node-1 --sizes 1920x1080,608x608 --ref-count 2",
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: a.run(func(ctx context.Context, s *session, args []string) error {
			object, err := metadata.merge(s.cmd, nil)
			if err != nil {
				return err
			}
			m := wire.CreateMapping{NodeTag: wire.NodeTag(tag), Cluster: wire.ClusterName(cluster), Metadata: object, Placed: placed}
			if m.NodeTag == "" {
				if m.NodeTag, err = tagFor(ctx, s, m.Cluster); err != nil {
					return err
				}
			}
			mapping, err := s.client.CreateMapping(ctx, wire.SourceID(args[0]), m)
			return s.result(mapping, err, func() { mappingTable(s, []wire.Mapping{mapping}) })
		}),
	}
	cmd.Flags().StringVar(&tag, "node-tag", "", "the node tag of the mapping")
	cmd.Flags().StringVar(&cluster, "cluster", "", "the cluster (default: the least loaded one on the tag)")
	cmd.Flags().BoolVar(&placed, "placed", false, "let FrameDB move the source within its node tag")
	metadata.add(cmd)
	must(cmd.RegisterFlagCompletionFunc("node-tag", a.completeTags))
	must(cmd.RegisterFlagCompletionFunc("cluster", a.completeClusters(-1)))
	return cmd
}

// tagFor returns the cluster's tag or, without a cluster, the first tag of the agent's
// node.
func tagFor(ctx context.Context, s *session, name wire.ClusterName) (wire.NodeTag, error) {
	if name == "" {
		return s.ownTag(ctx)
	}
	cluster, err := s.client.Cluster(ctx, name)
	return cluster.NodeTag, err
}

func sourceUnmap(a *app) *cobra.Command {
	return withMapping(a, &cobra.Command{
		Use:   "unmap SOURCE",
		Short: "Remove a source's mapping on a node tag",
	}, func(ctx context.Context, s *session, m wire.Mapping, _ []string) error {
		m, err := s.client.RemoveMapping(ctx, m.Source, m.NodeTag)
		return s.result(m, err, func() {
			fmt.Fprintf(s.out, "%s does not write to %s on %s any more\n", m.Source, m.Cluster, m.NodeTag)
		})
	})
}

// withMapping sets up a command whose first argument is a source. It adds --node-tag
// and passes the chosen mapping to run.
func withMapping(a *app, cmd *cobra.Command, run func(context.Context, *session, wire.Mapping, []string) error) *cobra.Command {
	var tag string
	addTagFlag(a, cmd, &tag)
	if cmd.ValidArgsFunction == nil {
		cmd.ValidArgsFunction = a.completeSources(nil)
	}
	cmd.RunE = a.run(func(ctx context.Context, s *session, args []string) error {
		m, err := findMapping(ctx, s, wire.SourceID(args[0]), wire.NodeTag(tag))
		if err != nil {
			return err
		}
		return run(ctx, s, m, args)
	})
	return cmd
}

func addTagFlag(a *app, cmd *cobra.Command, tag *string) {
	cmd.Flags().StringVar(tag, "node-tag", "", "which of the source's mappings, if it has several")
	must(cmd.RegisterFlagCompletionFunc("node-tag", a.completeTags))
}

// findMapping returns the source's mapping on the tag. If tag is empty, the source must have
// exactly one mapping.
func findMapping(ctx context.Context, s *session, source wire.SourceID, tag wire.NodeTag) (wire.Mapping, error) {
	routes, err := s.client.Source(ctx, source)
	if err != nil {
		return wire.Mapping{}, err
	}
	var tags []wire.NodeTag
	for _, r := range routes.Routes {
		if r.NodeTag == tag || tag == "" && len(routes.Routes) == 1 {
			return r.Mapping, nil
		}
		tags = append(tags, r.NodeTag)
	}
	if tag == "" {
		return wire.Mapping{}, usagef(s.cmd, "source %s writes on %s: choose one with --node-tag", source, join(tags))
	}
	return wire.Mapping{}, wire.Errorf(wire.CodeNotFound, "source %s has no mapping on %s, only on %s", source, tag, join(tags))
}

func printRoutes(s *session, source *wire.SourceRoutes) {
	t := newTable(s.out, "NODE TAG", "CLUSTER", "MASTER", "NODE", "SOCKET", "METADATA")
	for _, r := range source.Routes {
		address, master := "", wire.Instance{}
		for _, m := range r.Members {
			if m.Role == wire.RoleMaster {
				address, master = hostPort(wire.Endpoint{Host: m.Host, Port: m.Port}), m
			}
		}
		t.row(r.NodeTag, r.Cluster, address, master.Node, master.Socket, string(r.Metadata))
	}
	t.flush()
}

func sourceList(a *app) *cobra.Command {
	var prefix string
	cmd := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List sources",
		RunE: a.run(func(ctx context.Context, s *session, _ []string) error {
			sources := []wire.Source{}
			for source, err := range s.client.Sources(ctx, prefix) {
				if err != nil {
					return err
				}
				sources = append(sources, source)
			}
			return s.print(sources, func() {
				var all []wire.Mapping
				for _, source := range sources {
					all = append(all, source.Mappings...)
				}
				mappingTable(s, all)
			})
		}),
	}
	cmd.Flags().StringVar(&prefix, "prefix", "", "only sources with this prefix")
	return cmd
}

func mappingTable(s *session, mappings []wire.Mapping) {
	t := newTable(s.out, "SOURCE", "NODE TAG", "CLUSTER", "METADATA")
	for _, m := range mappings {
		cluster := string(m.Cluster)
		if m.Placed {
			cluster += " (placed)"
		}
		t.row(m.Source, m.NodeTag, cluster, string(m.Metadata))
	}
	t.flush()
}

func sourceReassign(a *app) *cobra.Command {
	return withMapping(a, &cobra.Command{
		Use:               "reassign SOURCE CLUSTER",
		Short:             "Make a source write to another cluster on the same node tag",
		ValidArgsFunction: a.completeSources(a.completeClusters(1)),
	}, func(ctx context.Context, s *session, m wire.Mapping, args []string) error {
		update := wire.UpdateMapping{Cluster: wire.ClusterName(args[1])}
		m, err := s.client.UpdateMapping(ctx, m.Source, m.NodeTag, update)
		return s.result(m, err, func() { mappingTable(s, []wire.Mapping{m}) })
	})
}

func sourceWatch(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "watch SOURCE",
		Short: "Follow the changes of a source's mappings until interrupted",
		Long: `Follow the changes of a source's mappings until interrupted: first the current
mappings, then one line for each change. With -o json each line is an event.`,
		ValidArgsFunction: a.completeSources(nil),
		RunE: a.run(func(ctx context.Context, s *session, args []string) error {
			source := wire.SourceID(args[0])
			if err := source.Validate(); err != nil {
				return err
			}
			return s.follow(ctx, 0, []wire.Table{wire.TableMappings}, func(e wire.Event) error {
				if e.Op != wire.OpReset && !strings.HasPrefix(e.Key, string(source)+"/") {
					return nil
				}
				return printMapping(s, e)
			})
		}),
	}
}

func printMapping(s *session, e wire.Event) error {
	if e.Op == wire.OpReset {
		if s.json() {
			return s.printLine(e, "")
		}
		return nil // the rows that follow show the new state
	}
	source, tag, _ := strings.Cut(e.Key, "/")
	if e.Op == wire.OpDelete {
		return s.printLine(e, "%d  %s on %s writes nowhere", e.Index, source, tag)
	}
	var m wire.Mapping
	if err := json.Unmarshal(e.After, &m); err != nil {
		return fmt.Errorf("reading an event: %w", err)
	}
	return s.printLine(e, "%d  %s on %s writes to %s  %s", e.Index, source, tag, m.Cluster, m.Metadata)
}
