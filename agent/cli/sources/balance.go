package sources

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/routing/placement"
)

const (
	// balanceWait exceeds the time that all probes need to notice that a node has returned.
	balanceWait = 30 * time.Second
	// balancePause is the polling interval meanwhile.
	balancePause = 500 * time.Millisecond
)

func sourceBalance(a *command.App) *cobra.Command {
	var tag string
	var dryRun bool
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "balance",
		Short: "Move the fewest placed sources that make the nodes of a tag even",
		Long: `Move the fewest placed sources that make the nodes of a tag even, such as onto a new
or returned node. Cameras and other sources are counted apart. Each camera that moves
pauses while its new node connects, so FrameDB never balances by itself.

Sources that are not placed, pinned cameras and sources with a run count, but stay.

The command waits for a cluster that takes no sources yet, unless its node is drained or
has its share. If --wait expires, it balances the others, and the exit code is 5.`,
		Example: "  framedb source balance --node-tag site --dry-run",
		RunE: a.Run(func(ctx context.Context, s *command.Session, _ []string) error {
			return balanceSources(ctx, s, wire.NodeTag(tag), wait, dryRun)
		}),
	}
	cmd.Flags().StringVar(&tag, "node-tag", "", "only this node tag (default: all)")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "list the moves, and change nothing")
	cmd.Flags().DurationVar(&wait, "wait", balanceWait, "how long to wait for clusters that take no sources")
	command.Must(cmd.RegisterFlagCompletionFunc("node-tag", a.CompleteTags))
	return cmd
}

// balanceSources succeeds only if its moves make the tag even.
func balanceSources(ctx context.Context, s *command.Session, tag wire.NodeTag, wait time.Duration, dryRun bool) error {
	moves, err := awaitCompletePlan(ctx, s, tag, wait)

	var uneven error
	if errors.Is(err, wire.ErrConflict) {
		uneven = wire.Errorf(wire.CodeTimeout, "%v; see framedb status, and balance again after the repair", err)
		moves, err = s.Client.PlanBalance(ctx, tag)
	}
	if err != nil {
		return err
	}
	if uneven != nil && len(moves) == 0 {
		return uneven
	}

	verb := "would move"
	if !dryRun {
		verb = "moved"
		err = makeMoves(ctx, s, moves)
	}
	return cmp.Or(s.Result(moves, err, func() { printMoves(s, moves, verb) }), uneven)
}

// awaitCompletePlan returns ErrConflict if the plan still leaves out a cluster when wait expires.
func awaitCompletePlan(ctx context.Context, s *command.Session, tag wire.NodeTag, wait time.Duration) ([]wire.Move, error) {
	deadline := time.Now().Add(wait)
	for attempt := 0; ; attempt++ {
		moves, err := s.Client.PlanCompleteBalance(ctx, tag)
		if !errors.Is(err, wire.ErrConflict) || !time.Now().Before(deadline) {
			return moves, err
		}

		if attempt == 0 {
			s.Note("waiting up to %v: %v", wait, err)
		}
		if !retry.Sleep(ctx, balancePause) {
			return nil, ctx.Err()
		}
	}
}

// makeMoves stops at the first failure, because the rest of the plan may then be outdated.
func makeMoves(ctx context.Context, s *command.Session, moves []wire.Move) error {
	for i, m := range moves {
		if m.Camera && i > 0 && !retry.Sleep(ctx, time.Second/placement.CamerasPerSecond) {
			return ctx.Err()
		}

		if _, err := s.Client.UpdateMapping(ctx, m.Source, m.NodeTag, wire.UpdateMapping{Cluster: m.To}); err != nil {
			return fmt.Errorf("after %d of %s, %s could not move to %s: %w", i, command.Plural(len(moves), "move"), m.Source, m.To, err)
		}
	}
	return nil
}

func printMoves(s *command.Session, moves []wire.Move, verb string) {
	if len(moves) == 0 {
		fmt.Fprintln(s.Out, "no placed source needs to move")
		fmt.Fprintln(s.Out, s.Advice("A drained node gets none until framedb node drain NODE --undo."))
		return
	}

	t := command.NewTable(s.Out, "SOURCE", "NODE TAG", "FROM", "TO")
	for _, m := range moves {
		t.Row(m.Source, m.NodeTag, m.From, m.To)
	}
	t.Flush()
	fmt.Fprintf(s.Out, "%s %s\n", command.Plural(len(moves), "source"), verb)
}
