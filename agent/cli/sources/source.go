package sources

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
)

func sourceCommand(a *command.App) *cobra.Command {
	return command.Group("source", "Map sources to clusters",
		sourceMap(a), sourceUnmap(a), sourceList(a), sourceWatch(a), sourceReassign(a), sourceBalance(a), sourceMetadata(a))
}

func sourceMap(a *command.App) *cobra.Command {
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
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			object, err := metadata.merge(s.Cmd, nil)
			if err != nil {
				return err
			}
			m := wire.CreateMapping{NodeTag: wire.NodeTag(tag), Cluster: wire.ClusterName(cluster), Metadata: object, Placed: placed}
			if m.NodeTag == "" {
				if m.NodeTag, err = tagFor(ctx, s, m.Cluster); err != nil {
					return err
				}
			}
			mapping, err := s.Client.CreateMapping(ctx, wire.SourceID(args[0]), m)
			return s.Result(mapping, err, func() { mappingTable(s, []wire.Mapping{mapping}) })
		}),
	}
	cmd.Flags().StringVar(&tag, "node-tag", "", "the node tag of the mapping")
	cmd.Flags().StringVar(&cluster, "cluster", "", "the cluster (default: the least loaded one on the tag)")
	cmd.Flags().BoolVar(&placed, "placed", false, "let FrameDB move the source within its node tag")
	metadata.add(cmd)
	command.Must(cmd.RegisterFlagCompletionFunc("node-tag", a.CompleteTags))
	command.Must(cmd.RegisterFlagCompletionFunc("cluster", a.CompleteClusters(-1)))
	return cmd
}

// tagFor returns the cluster's tag or, without a cluster, the first tag of the agent's
// node.
func tagFor(ctx context.Context, s *command.Session, name wire.ClusterName) (wire.NodeTag, error) {
	if name == "" {
		return s.OwnTag(ctx)
	}
	cluster, err := s.Client.Cluster(ctx, name)
	return cluster.NodeTag, err
}

func sourceUnmap(a *command.App) *cobra.Command {
	return withMapping(a, &cobra.Command{
		Use:   "unmap SOURCE",
		Short: "Remove a source's mapping on a node tag",
	}, func(ctx context.Context, s *command.Session, m wire.Mapping, _ []string) error {
		m, err := s.Client.RemoveMapping(ctx, m.Source, m.NodeTag)
		return s.Result(m, err, func() {
			fmt.Fprintf(s.Out, "%s does not write to %s on %s any more\n", m.Source, m.Cluster, m.NodeTag)
		})
	})
}

// withMapping sets up a command whose first argument is a source. It adds --node-tag
// and passes the chosen mapping to run.
func withMapping(a *command.App, cmd *cobra.Command, run func(context.Context, *command.Session, wire.Mapping, []string) error) *cobra.Command {
	var tag string
	addTagFlag(a, cmd, &tag)
	if cmd.ValidArgsFunction == nil {
		cmd.ValidArgsFunction = a.CompleteSources(nil)
	}
	cmd.RunE = a.Run(func(ctx context.Context, s *command.Session, args []string) error {
		m, err := findMapping(ctx, s, wire.SourceID(args[0]), wire.NodeTag(tag))
		if err != nil {
			return err
		}
		return run(ctx, s, m, args)
	})
	return cmd
}

func addTagFlag(a *command.App, cmd *cobra.Command, tag *string) {
	cmd.Flags().StringVar(tag, "node-tag", "", "which of the source's mappings, if it has several")
	command.Must(cmd.RegisterFlagCompletionFunc("node-tag", a.CompleteTags))
}

// findMapping returns the source's mapping on the tag. If tag is empty, the source must have
// exactly one mapping.
func findMapping(ctx context.Context, s *command.Session, source wire.SourceID, tag wire.NodeTag) (wire.Mapping, error) {
	routes, err := s.Client.Source(ctx, source)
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
		return wire.Mapping{}, command.Usagef(s.Cmd, "source %s writes on %s: choose one with --node-tag", source, command.Join(tags))
	}
	return wire.Mapping{}, wire.Errorf(wire.CodeNotFound, "source %s has no mapping on %s, only on %s", source, tag, command.Join(tags))
}

func printRoutes(s *command.Session, source *wire.SourceRoutes) {
	t := command.NewTable(s.Out, "NODE TAG", "CLUSTER", "MASTER", "NODE", "SOCKET", "METADATA")
	for _, r := range source.Routes {
		address, master := "", wire.Instance{}
		for _, m := range r.Members {
			if m.Role == wire.RoleMaster {
				address, master = command.HostPort(wire.Endpoint{Host: m.Host, Port: m.Port}), m
			}
		}
		t.Row(r.NodeTag, r.Cluster, address, master.Node, master.Socket, string(r.Metadata))
	}
	t.Flush()
}

func sourceList(a *command.App) *cobra.Command {
	var prefix string
	cmd := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List sources",
		RunE: a.Run(func(ctx context.Context, s *command.Session, _ []string) error {
			sources := []wire.Source{}
			for source, err := range s.Client.Sources(ctx, prefix) {
				if err != nil {
					return err
				}
				sources = append(sources, source)
			}
			return s.Print(sources, func() {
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

func mappingTable(s *command.Session, mappings []wire.Mapping) {
	t := command.NewTable(s.Out, "SOURCE", "NODE TAG", "CLUSTER", "METADATA")
	for _, m := range mappings {
		cluster := string(m.Cluster)
		if m.Placed {
			cluster += " (placed)"
		}
		t.Row(m.Source, m.NodeTag, cluster, string(m.Metadata))
	}
	t.Flush()
}

func sourceReassign(a *command.App) *cobra.Command {
	return withMapping(a, &cobra.Command{
		Use:   "reassign SOURCE CLUSTER",
		Short: "Make a source write to another cluster on the same node tag",
		Long: `Make a source write to another cluster on the same node tag. Its stored frames and
leases stay on the previous cluster. For ten minutes, the FrameDB class still reads and
decrements the frames there, if the program has used the source before the move.`,
		ValidArgsFunction: a.CompleteSources(a.CompleteClusters(1)),
	}, func(ctx context.Context, s *command.Session, m wire.Mapping, args []string) error {
		update := wire.UpdateMapping{Cluster: wire.ClusterName(args[1])}
		m, err := s.Client.UpdateMapping(ctx, m.Source, m.NodeTag, update)
		return s.Result(m, err, func() { mappingTable(s, []wire.Mapping{m}) })
	})
}

func sourceWatch(a *command.App) *cobra.Command {
	return &cobra.Command{
		Use:   "watch SOURCE",
		Short: "Follow the changes of a source's mappings until interrupted",
		Long: `Follow the changes of a source's mappings until interrupted: first the current
mappings, then one line for each change. With -o json each line is an event.`,
		ValidArgsFunction: a.CompleteSources(nil),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			source := wire.SourceID(args[0])
			if err := source.Validate(); err != nil {
				return err
			}
			return s.Follow(ctx, 0, []wire.Table{wire.TableMappings}, func(e wire.Event) error {
				if e.Op != wire.OpReset && !strings.HasPrefix(e.Key, string(source)+"/") {
					return nil
				}
				return printMapping(s, e)
			})
		}),
	}
}

func printMapping(s *command.Session, e wire.Event) error {
	if e.Op == wire.OpReset {
		if s.JSON() {
			return s.PrintLine(e, "")
		}
		return nil // the rows that follow show the new state
	}
	source, tag, _ := strings.Cut(e.Key, "/")
	if e.Op == wire.OpDelete {
		return s.PrintLine(e, "%d  %s on %s writes nowhere", e.Index, source, tag)
	}
	var m wire.Mapping
	if err := json.Unmarshal(e.After, &m); err != nil {
		return fmt.Errorf("reading an event: %w", err)
	}
	return s.PrintLine(e, "%d  %s on %s writes to %s  %s", e.Index, source, tag, m.Cluster, m.Metadata)
}
