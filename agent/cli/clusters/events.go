package clusters

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
)

func eventsCommand(a *command.App) *cobra.Command {
	var tables []string
	var since uint64
	cmd := &cobra.Command{
		Use:   "events",
		Short: "Follow the changes to the stored state until interrupted",
		Long: `Follow the changes to the stored state until interrupted. The output starts with all
existing rows, unless --since names an index whose later changes are still
available. With -o json each line is an event.`,
		RunE: a.Run(func(ctx context.Context, s *command.Session, _ []string) error {
			var chosen []wire.Table
			for _, name := range tables {
				if !slices.Contains(wire.Tables, wire.Table(name)) {
					return command.Usagef(s.Cmd, "unknown table %q: choose from %s", name, command.Join(wire.Tables))
				}
				chosen = append(chosen, wire.Table(name))
			}
			return s.Follow(ctx, since, chosen, func(e wire.Event) error {
				line := fmt.Sprintf("%-8d %-10s %-6s %s  %s", e.Index, e.Table, e.Op, e.Key, summary(&e))
				return s.PrintLine(e, "%s", strings.TrimRight(line, " "))
			})
		}),
	}
	cmd.Flags().StringSliceVar(&tables, "table", nil, "only these tables: "+command.Join(wire.Tables)+" (default: all)")
	cmd.Flags().Uint64Var(&since, "since", 0, "resume after this index")
	command.Must(cmd.RegisterFlagCompletionFunc("table", cobra.FixedCompletions(strings.Split(command.Join(wire.Tables), ","), cobra.ShellCompDirectiveNoFileComp)))
	return cmd
}

// summary returns the main fields of the changed row.
func summary(e *wire.Event) string {
	var row struct {
		Cluster wire.ClusterName `json:"cluster"`
		Target  wire.FrameDBID   `json:"target"`
		Role    wire.Role        `json:"role"`
		Health  wire.Health      `json:"health"`
		Reason  string           `json:"reason"`
		Address string           `json:"address"`
		Status  struct {
			Phase  wire.Phase  `json:"phase"`
			Engine wire.Engine `json:"engine"`
			Reason string      `json:"reason"`
		} `json:"status"`
	}
	if e.Op != wire.OpPut || json.Unmarshal(e.After, &row) != nil {
		return ""
	}
	switch e.Table {
	case wire.TableClusters, wire.TablePersistent:
		return command.JoinSet(" ", string(row.Status.Phase), string(row.Status.Engine), row.Status.Reason)
	case wire.TableMappings:
		return "to " + string(row.Cluster)
	case wire.TableIngestions:
		return command.IfSet(row.Target, "to "+string(row.Target))
	}
	return command.JoinSet(" ", string(row.Role), string(row.Health), row.Address, row.Reason)
}
