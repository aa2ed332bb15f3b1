package objectapi

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// oneObjectBackend has one object, which a delete removes if its condition holds.
type oneObjectBackend struct {
	objects.Backend
	info      objects.Info
	isDeleted bool
}

func (b *oneObjectBackend) Stat(context.Context, objects.Key) (objects.Info, error) {
	return b.info, nil
}

func (b *oneObjectBackend) Delete(_ context.Context, _ objects.Key, cond objects.DeleteOptions) error {
	err := cond.Check(true, b.info.Sum)
	b.isDeleted = err == nil
	return err
}

func TestMoveDeletesOnlyWhatItHasCopied(t *testing.T) {
	t.Parallel()
	original := objects.Info{Key: "a", Sum: objects.Sum{1}, Modified: time.Unix(1, 0)}

	for name, c := range map[string]struct {
		now  objects.Info
		want error
	}{
		"unchanged":   {original, nil},
		"other bytes": {objects.Info{Key: "a", Sum: objects.Sum{2}, Modified: original.Modified}, wire.ErrPrecondition},
		"put again":   {objects.Info{Key: "a", Sum: original.Sum, Modified: time.Unix(2, 0)}, wire.ErrPrecondition},
	} {
		backend := &oneObjectBackend{info: c.now}
		err := deleteUnchanged(t.Context(), objects.New(backend), original, original.Sum)

		if !errors.Is(err, c.want) || backend.isDeleted != (c.want == nil) {
			t.Errorf("%s: got %v, and deleted is %t; want %v", name, err, backend.isDeleted, c.want)
		}
	}
}

func TestMoveAcceptsADeletedOriginalButNoRemovedInstance(t *testing.T) {
	t.Parallel()
	if err := errOfMove("a", wire.Errorf(wire.CodeNotFound, "no object")); err != nil {
		t.Errorf("got %v for a deleted original, want success", err)
	}
	if err := errOfMove("a", wire.InField("framedb_id", wire.ErrNotFound)); !errors.Is(err, wire.ErrNotFound) {
		t.Errorf("got %v for a removed instance, want not_found", err)
	}
}
