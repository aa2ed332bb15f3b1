package cli

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

// groupFlags are the settings of a permanent group.
type groupFlags struct {
	keepLast int
	spread   bool
	forward  bool
	nodeTag  wire.NodeTag
}

func (fl *groupFlags) register(cmd *cobra.Command) {
	f := cmd.Flags()
	f.IntVar(&fl.keepLast, "keep-last", 0, "how many frames of a source may wait; the oldest are dropped (default: the group's, or 1)")
	f.BoolVar(&fl.spread, "spread", false, "let several consumers have frames of one source at the same time")
	f.BoolVar(&fl.forward, "forward", false, "make the group a stage, which hands frames on to the sources GROUP.ORIGIN")
	f.StringVar((*string)(&fl.nodeTag), "node-tag", "", "read the copy on this node tag of sources that have several")
}

// update returns the settings that were given.
func (fl *groupFlags) update(cmd *cobra.Command) (u wire.UpdateGroup) {
	if cmd.Flags().Changed("keep-last") {
		u.KeepLast = &fl.keepLast
	}
	if cmd.Flags().Changed("spread") {
		u.Spread = &fl.spread
	}
	if cmd.Flags().Changed("forward") {
		u.Forward = &fl.forward
	}
	if cmd.Flags().Changed("node-tag") {
		u.NodeTag = &fl.nodeTag
	}
	return u
}

func groupCreate(a *command.App) *cobra.Command {
	var o groupFlags
	cmd := &cobra.Command{
		Use:   "create NAME SOURCE...",
		Short: "Create a permanent consumer group",
		Long: `Create a consumer group that collects frames from now on, with or without consumers,
until it is removed. Its settings override those of its consumers. Sources are names or
patterns, and need not be mapped yet. A group that consumers created keeps its frames,
and the settings that are not given.`,
		ValidArgsFunction: a.CompleteFrom(1, groupNames, a.CompleteFrom(-1, command.SourceNames, nil)),
		Example:           "  framedb group create recorder 'camera-*' --keep-last 3000",
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			u := o.update(s.Cmd)
			if err := u.Validate(); err != nil {
				return err
			}
			g, err := s.Client.CreateGroup(ctx, wire.CreateGroup{Name: wire.GroupName(args[0]), Sources: args[1:], KeepLast: o.keepLast, Spread: o.spread, NodeTag: o.nodeTag, Forward: o.forward})
			// The call cannot tell false from a setting that is not given.
			turnsOff := (u.Spread != nil && g.Spread && !o.spread) || (u.Forward != nil && g.Forward && !o.forward)
			if err == nil && turnsOff {
				g, err = s.Client.UpdateGroup(ctx, g.Name, u)
			}
			if err != nil {
				return err
			}
			return s.Print(g, func() { groupRecords(s, []wire.GroupRecord{g}) })
		}),
	}
	o.register(cmd)
	return cmd
}

func groupUpdate(a *command.App) *cobra.Command {
	var o groupFlags
	cmd := &cobra.Command{
		Use:   "update NAME [SOURCE...]",
		Short: "Change a permanent consumer group",
		Long: `Change the settings that are given. Sources, if any, replace the group's list. Running
consumers follow the change. A lower --keep-last drops the oldest waiting frames.`,
		Example:           "  framedb group update recorder --keep-last 9000\n  framedb group update recorder 'camera-*' door",
		ValidArgsFunction: a.CompleteFrom(1, groupNames, a.CompleteFrom(-1, command.SourceNames, nil)),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			u := o.update(s.Cmd)
			if len(args) > 1 {
				u.Sources = args[1:]
			} else if u.KeepLast == nil && u.Spread == nil && u.NodeTag == nil && u.Forward == nil {
				return command.Usagef(s.Cmd, "give sources, --keep-last, --spread, --forward or --node-tag")
			}
			g, err := s.Client.UpdateGroup(ctx, wire.GroupName(args[0]), u)
			if err != nil {
				return err
			}
			return s.Print(g, func() { groupRecords(s, []wire.GroupRecord{g}) })
		}),
	}
	o.register(cmd)
	return cmd
}

// groupRecords prints what groups ask for.
func groupRecords(s *command.Session, list []wire.GroupRecord) {
	t := command.NewTable(s.Out, "GROUP", "PERMANENT", "KEEP LAST", "SPREAD", "FORWARD", "TAG", "SOURCES")
	for _, g := range list {
		t.Row(g.Name, g.Permanent, g.KeepLast, g.Spread, g.Forward, g.NodeTag, strings.Join(g.Sources, " "))
	}
	t.Flush()
	for _, g := range list {
		for _, source := range slices.Sorted(maps.Keys(g.Skipped)) {
			fmt.Fprintf(s.Cmd.ErrOrStderr(), "framedb: the stage %s skips %s, because %s\n", g.Name, source, g.Skipped[source])
		}
	}
}

func printGroupRemoved(s *command.Session, g *wire.RemovedGroup) {
	fmt.Fprintf(s.Out, "group %s is removed; frames released: %d\n", g.Name, g.Frames)
}

func groupNames(ctx context.Context, c *client.Client, _ string) ([]string, error) {
	list, err := c.Groups(ctx, "")
	return command.NamesOf(list.Records, func(g wire.GroupRecord) wire.GroupName { return g.Name }), err
}
