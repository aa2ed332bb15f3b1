package storage

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/objectdir"
	"github.com/framedb/framedb/internal/transfer/objectstream"
	"github.com/framedb/framedb/internal/transfer/reststore"
)

// objectMoving holds the flags of object mv.
type objectMoving struct {
	ifAbsent bool
	parallel int
}

func objectMove(a *command.App) *cobra.Command {
	var flags objectMoving
	cmd := &cobra.Command{
		Use:     "mv FROM TO",
		Aliases: []string{"move"},
		Short:   "Move or rename objects, within an instance or to any other",
		Long: `Move an object, or with a key that ends with a slash all objects below it. Each
object is copied as by object cp, and then deleted unless it has changed meanwhile.
So a move needs room for the copy, and an interrupted one can be repeated.

FROM and TO are BUCKET/KEY. They cannot be the same object, and neither folder can
lie in the other. Linked files cannot be moved.`,
		Example:           "  framedb object mv corpus/new.bin corpus/model.bin\n  framedb object mv corpus/2026/ archive/2026/",
		ValidArgsFunction: completeObjects(a, 2, nil),
		RunE: runOnObjects(a, allArguments, func(ctx context.Context, s *command.Session, args []string) error {
			if err := checkParallel(s, flags.parallel); err != nil {
				return err
			}
			if slices.ContainsFunc(args, isLocalPath) {
				return command.Usagef(s.Cmd, "mv takes no local path: use object put or object get, and then delete the original")
			}

			src, dst, err := parseCopy(s, args[0], args[1])
			if err != nil {
				return err
			}
			if err := checkApart(src, dst); err != nil {
				return command.Usage(s.Cmd, err)
			}
			return moveObjects(ctx, s, src, dst, flags)
		}),
	}

	cmd.Flags().BoolVar(&flags.ifAbsent, "if-absent", false, "fail if the object exists")
	addParallelFlag(cmd, &flags.parallel)
	return cmd
}

// checkApart refuses a move that could delete or replace what it has copied.
func checkApart(src, dst objectdir.Name) error {
	switch {
	case instanceOf(src.ID) != instanceOf(dst.ID):
		return nil
	case src.IsDirectory() && (strings.HasPrefix(dst.Key, src.Key) || strings.HasPrefix(src.Key, dst.Key)):
		return fmt.Errorf("%q and %q overlap: move to a folder outside of both", src, dst)
	case src.Key == dst.Key:
		return fmt.Errorf("%q and %q are the same object: give another key", src, dst)
	}
	return nil
}

// instanceOf returns the cluster of a member, and otherwise id.
func instanceOf(id wire.FrameDBID) wire.FrameDBID {
	if cluster, _, isMember := id.SplitMember(); isMember {
		return wire.FrameDBID(cluster)
	}
	return id
}

func moveObjects(ctx context.Context, s *command.Session, src, dst objectdir.Name, flags objectMoving) error {
	in, err := s.OpenObjects(ctx, src.ID)
	if err != nil {
		return err
	}
	out, err := s.OpenObjects(ctx, dst.ID)
	if err != nil {
		return err
	}

	list, err := listToCopy(ctx, s, in, src, dst)
	if err != nil {
		return err
	}
	if len(list) == 0 {
		return errNothingBelow(src.Key)
	}
	if i := slices.IndexFunc(list, func(o objects.Info) bool { return o.Linked }); i >= 0 {
		return wire.Errorf(wire.CodeForbidden, "nothing was moved: %q is a linked file, which FrameDB only reads: use object cp",
			string(src.ID)+"/"+string(list[i].Key))
	}

	// The agent moves the objects, even where this command has a direct connection.
	if len(list) > 1 {
		if err := checkRole(ctx, s, web.Writer); err != nil {
			return err
		}
	}

	t := newTransfer(s, "moving", "moved", len(list), totalSize(list))
	if src.IsDirectory() {
		stored, err := storedCopies(ctx, out, list, src, dst)
		if err != nil {
			return err
		}
		t.noteStored(dst.ID, stored)
	}

	agent := s.RestObjects(src.ID)

	// A large object goes alone, so that --parallel applies to it.
	batches := batchesOf(list, func(first, next objects.Info) bool { return max(first.Size, next.Size) <= objectstream.MaxPutObject })
	eachBatch(ctx, t, flags.parallel, batches, func(ctx context.Context, batch []objects.Info) {
		moves := objectstream.Moves{Into: dst.ID}
		for _, o := range batch {
			moves.Moves = append(moves.Moves, objectstream.Move{Key: o.Key, NewKey: keyAfterCopy(o.Key, src, dst)})
		}
		moveBatch(ctx, agent, src.ID, moves, objects.Condition{IfAbsent: flags.ifAbsent}, t)
	})
	return t.finish(ctx)
}

// moveBatch lets the agent move objects, and records their results.
func moveBatch(
	ctx context.Context, agent *reststore.Backend, from wire.FrameDBID, moves objectstream.Moves, cond objects.Condition, t *transfer,
) {
	var counted int64
	results, failure := agent.Move(ctx, moves, cond, func(n int64) {
		counted += n
		t.count(n)
	})
	t.count(-counted) // only the stored copies count

	for i, move := range moves.Moves {
		m := TransferResult{Object: string(moves.Into) + "/" + string(move.NewKey), From: string(from) + "/" + string(move.Key)}
		if failure != nil {
			t.end(m, failure)
			continue
		}

		if copied := results[i].Copy; copied != nil {
			m.Size, m.Sum = &copied.Size, &copied.Sum
			t.count(copied.Size)
		}
		t.end(m, results[i].Err())
	}
}
