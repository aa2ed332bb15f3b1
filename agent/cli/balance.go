package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/fleet/placement"
	"github.com/framedb/framedb/internal/retry"
)

func (a *app) sourceBalance() *cobra.Command {
	var tag string
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "balance",
		Short: "Move the fewest placed sources that make the nodes of a tag even",
		Long: `Move the fewest placed sources that make the nodes of a tag even, such as onto a new
or returned node. Cameras and other sources are counted apart. Each camera that moves
pauses while its new node connects, so FrameDB never balances by itself.

Sources that are not placed, pinned cameras and sources with a run count, but stay.`,
		Example: "  framedb source balance --node-tag site --dry-run",
		RunE: a.run(func(ctx context.Context, s *session, _ []string) error {
			moves, err := s.client.PlanBalance(ctx, wire.NodeTag(tag))
			if err != nil {
				return err
			}
			if dryRun {
				return s.print(moves, func() { s.printMoves(moves, "would move") })
			}

			err = s.makeMoves(ctx, moves)
			return s.result(moves, err, func() { s.printMoves(moves, "moved") })
		}),
	}
	cmd.Flags().StringVar(&tag, "node-tag", "", "only this node tag (default: all)")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "list the moves, and change nothing")
	must(cmd.RegisterFlagCompletionFunc("node-tag", a.completeTags))
	return cmd
}

// makeMoves stops at the first failure, because the rest of the plan may then be outdated.
func (s *session) makeMoves(ctx context.Context, moves []wire.Move) error {
	for i, m := range moves {
		if m.Camera && i > 0 && !retry.Sleep(ctx, time.Second/placement.CamerasPerSecond) {
			return ctx.Err()
		}

		if _, err := s.client.UpdateMapping(ctx, m.Source, m.NodeTag, wire.UpdateMapping{Cluster: m.To}); err != nil {
			return fmt.Errorf("after %d of %s, %s could not move to %s: %w", i, plural(len(moves), "move"), m.Source, m.To, err)
		}
	}
	return nil
}

func (s *session) printMoves(moves []wire.Move, verb string) {
	if len(moves) == 0 {
		fmt.Fprintln(s.out, "no placed source needs to move")
		fmt.Fprintln(s.out, "A drained node gets none until framedb node drain NODE --undo.")
		return
	}

	t := newTable(s.out, "SOURCE", "NODE TAG", "FROM", "TO")
	for _, m := range moves {
		t.row(m.Source, m.NodeTag, m.From, m.To)
	}
	t.flush()
	fmt.Fprintf(s.out, "%s %s\n", plural(len(moves), "source"), verb)
}
