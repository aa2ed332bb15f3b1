package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client/wire"
)

func eventsCommand(a *app) *cobra.Command {
	var tables []string
	var since uint64
	cmd := &cobra.Command{
		Use:   "events",
		Short: "Follow the changes to the stored state until interrupted",
		Long: `Follow the changes to the stored state until interrupted. The output starts with all
existing rows, unless --since names an index whose later changes are still
available. With -o json each line is an event.`,
		RunE: a.run(func(ctx context.Context, s *session, _ []string) error {
			var chosen []wire.Table
			for _, name := range tables {
				if !slices.Contains(wire.Tables, wire.Table(name)) {
					return usagef(s.cmd, "unknown table %q: choose from %s", name, join(wire.Tables))
				}
				chosen = append(chosen, wire.Table(name))
			}
			return s.follow(ctx, since, chosen, func(e wire.Event) error {
				line := fmt.Sprintf("%-8d %-10s %-6s %s  %s", e.Index, e.Table, e.Op, e.Key, summary(&e))
				return s.printLine(e, "%s", strings.TrimRight(line, " "))
			})
		}),
	}
	cmd.Flags().StringSliceVar(&tables, "table", nil, "only these tables: "+join(wire.Tables)+" (default: all)")
	cmd.Flags().Uint64Var(&since, "since", 0, "resume after this index")
	must(cmd.RegisterFlagCompletionFunc("table", cobra.FixedCompletions(strings.Split(join(wire.Tables), ","), cobra.ShellCompDirectiveNoFileComp)))
	return cmd
}

// follow calls take for each event until ctx ends, which is the normal way to stop it.
func (s *session) follow(ctx context.Context, since uint64, tables []wire.Table, take func(wire.Event) error) error {
	for e, err := range s.client.Watch(ctx, since, tables...) {
		if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := take(e); err != nil {
			return err
		}
	}
	return nil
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
		return joinSet(" ", string(row.Status.Phase), string(row.Status.Engine), row.Status.Reason)
	case wire.TableMappings:
		return "to " + string(row.Cluster)
	case wire.TableIngestions:
		return ifSet(row.Target, "to "+string(row.Target))
	}
	return joinSet(" ", string(row.Role), string(row.Health), row.Address, row.Reason)
}
