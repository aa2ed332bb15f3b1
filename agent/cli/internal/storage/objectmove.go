package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/internal/command"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/storage/objectdir"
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

	t := newTransfer(s, "moving", "moved", len(list), totalSize(list))
	if src.IsDirectory() {
		stored, err := storedBelow(ctx, out, dst.Key)
		if err != nil {
			return err
		}
		t.noteStored(dst.ID, stored)
	}

	eachObject(ctx, t, flags.parallel, list, func(ctx context.Context, o objects.Info) {
		key := objects.Key(dst.Key + strings.TrimPrefix(string(o.Key), src.Key))
		info, err := moveObject(ctx, out, key, in, o.Key, objects.Condition{IfAbsent: flags.ifAbsent}, t)
		t.end(TransferResult{Object: string(dst.ID) + "/" + string(key), From: string(src.ID) + "/" + string(o.Key), Size: &info.Size, Sum: &info.Sum}, err)
	})
	return t.finish(ctx)
}

// moveObject copies even if the destination has the same bytes, because its metadata may differ.
func moveObject(
	ctx context.Context, dst command.ObjectStore, to objects.Key, src command.ObjectStore, from objects.Key, cond objects.Condition, t *transfer,
) (objects.Info, error) {
	original, err := src.Stat(ctx, from)
	if err != nil {
		return objects.Info{}, err
	}
	copied, err := copyObject(ctx, dst, to, src, from, cond, t)
	if err != nil {
		return objects.Info{}, err
	}

	err = deleteUnchanged(ctx, src, original, copied.Sum)
	switch {
	case errors.Is(err, wire.ErrPrecondition):
		return copied, wire.Errorf(wire.CodePrecondition, "%q was copied, but not deleted, because it has changed meanwhile", from)
	case errors.Is(err, wire.ErrNotFound) && wire.AsError(err).Field != "framedb_id":
		return copied, nil // somebody else has deleted it
	case err != nil:
		return copied, fmt.Errorf("%q was copied, but not deleted: %w", from, err)
	}
	return copied, nil
}

// deleteUnchanged deletes the original of a copy that has the checksum copied.
func deleteUnchanged(ctx context.Context, at command.ObjectStore, original objects.Info, copied objects.Sum) error {
	now, err := at.Stat(ctx, original.Key)
	if err != nil {
		return err
	}

	// Two IDs may lead to one external database. The copy has then replaced the original, with the same checksum.
	if !now.Modified.Equal(original.Modified) {
		return wire.ErrPrecondition
	}
	return at.Delete(ctx, original.Key, objects.Condition{IfMatch: []objects.Sum{copied}})
}
