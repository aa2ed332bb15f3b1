package ingest

import (
	"bytes"
	"context"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// Storage stores frames in a persistent instance, one object per size, under the same key
// as in Redis: P__n__<WxH>. There are no reference counts.
type Storage struct{ store *objects.Store }

var _ Destination = (*Storage)(nil)

// NewStorage returns a Destination that writes to s.
func NewStorage(s *objects.Store) *Storage { return &Storage{s} }

// Store implements Destination. Each object is committed atomically, so the sizes of a
// frame become visible one by one, in order. A frame that exists with the same bytes is a
// duplicate; a deleted frame is stored again.
func (s *Storage) Store(ctx context.Context, batch frames.Lane, _ frames.PutOptions) ([]frames.Stored, error) {
	return s.storeFrames(ctx, batch, true)
}

// StoreAbsent is like Store, but replaces no object. It returns ErrPrecondition at the first key
// that has other bytes.
func (s *Storage) StoreAbsent(ctx context.Context, batch frames.Lane) ([]frames.Stored, error) {
	return s.storeFrames(ctx, batch, false)
}

func (s *Storage) storeFrames(ctx context.Context, batch frames.Lane, overwrite bool) ([]frames.Stored, error) {
	stored := make([]frames.Stored, len(batch.Frames))
	for i, f := range batch.Frames {
		stored[i] = frames.Stored{Frame: f.Frame, Duplicate: true}
		for _, p := range f.Pairs {
			fresh, err := s.put(ctx, objects.Key(p.Key), p.Value, objects.PutOptions{TTL: f.TTL, User: userMetadata(&f)}, overwrite)
			if err != nil {
				return stored, err
			}
			if fresh {
				stored[i].Duplicate = false
			}
		}
	}
	return stored, nil
}

// userMetadata returns the time and the format that the producer gave, or nil.
func userMetadata(f *frames.LaneFrame) map[string]string {
	if f.Time.IsZero() && f.Format == "" {
		return nil
	}
	user := map[string]string{}
	if !f.Time.IsZero() {
		user["time"] = f.Time.UTC().Format(time.RFC3339Nano)
	}
	if f.Format != "" {
		user["format"] = f.Format
	}
	return user
}

// put stores an object unless it is there with the same bytes.
func (s *Storage) put(ctx context.Context, key objects.Key, data []byte, opts objects.PutOptions, overwrite bool) (fresh bool, err error) {
	size, sum := int64(len(data)), objects.SumOf(data)
	opts.Size, opts.Checksum = &size, &sum
	opts.IfAbsent = true
	_, err = s.store.Put(ctx, key, bytes.NewReader(data), opts)
	if wire.CodeOf(err) != wire.CodePrecondition {
		return err == nil, err
	}
	info, err := s.store.Stat(ctx, key)
	if err == nil && info.Sum == sum {
		return false, nil
	}
	if !overwrite {
		if err == nil {
			err = wire.Errorf(wire.CodePrecondition, "the source's new target has other bytes under the key %s", key)
		}
		return false, err
	}

	opts.IfAbsent = false
	_, err = s.store.Put(ctx, key, bytes.NewReader(data), opts)
	return err == nil, err
}

// checkObjects returns an error unless all keys are valid object keys.
func checkObjects(pairs []frames.Pair) error {
	for _, p := range pairs {
		if err := objects.Key(p.Key).Validate(); err != nil {
			return wire.InField("frame", err)
		}
	}
	return nil
}
