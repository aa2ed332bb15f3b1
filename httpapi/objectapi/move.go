package objectapi

import (
	"context"
	"errors"
	"fmt"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/objectguard"
	"github.com/framedb/framedb/internal/transfer/objectstream"
)

// moveAlone copies even if the new key has the same bytes, because its metadata may differ.
func (m *mover) moveAlone(ctx context.Context, one *move) error {
	original, err := m.from.Stat(ctx, one.Key)
	if err != nil {
		return err
	}
	if original.Linked {
		return wire.InField("key", wire.Errorf(wire.CodeForbidden, "%q is a linked file, which FrameDB only reads: copy it instead", one.Key))
	}

	copied, err := m.copyAlone(ctx, one, original.Size)
	if err != nil {
		return err
	}

	one.copy, one.deletion = &copied, deleteUnchanged(ctx, m.from, original, copied.Sum)
	return errOfMove(one.Key, one.deletion)
}

func (m *mover) copyAlone(ctx context.Context, one *move, size int64) (objects.Info, error) {
	write := objectguard.Write{Scope: m.scope, Into: m.toID, Size: size, From: objectguard.FromObject}
	admitted, err := m.cfg.Guard.Admit(ctx, write)
	if err != nil {
		return objects.Info{}, err
	}
	defer admitted.Release()

	return objects.Copy(ctx, m.to, one.NewKey, m.from, one.Key, objects.CopyOptions{
		Condition: m.condition, Replicas: m.wait.Replicas, ReplicaTimeout: m.wait.Timeout,
		CheckSize: admitted.Grow, Progress: m.countCopied,
	})
}

// deleteUnchanged deletes the original of a copy that has the checksum copied.
func deleteUnchanged(ctx context.Context, at *objects.Store, original objects.Info, copied objects.Sum) error {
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

// errOfMove returns the result of a move whose copy is stored, and whose deletion has this result.
func errOfMove(key objects.Key, deletion error) error {
	switch {
	case deletion == nil, objectstream.IsMissing(deletion): // somebody else has deleted it
		return nil
	case errors.Is(deletion, wire.ErrPrecondition):
		return wire.InField("key", wire.Errorf(wire.CodePrecondition, "%q was copied, but not deleted, because it has changed meanwhile", key))
	}
	return fmt.Errorf("%q was copied, but not deleted: %w", key, deletion)
}
