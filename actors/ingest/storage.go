package ingest

import (
	"bytes"
	"context"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// Storage stores frames in a persistent instance, one object per size, under the same key
// as in Redis: P__n__<WxH>. There are no reference counts.
type Storage struct {
	store   *objects.Store
	batches bodies.Swapper // may be nil
}

var _ Destination = (*Storage)(nil)

// NewStorage returns a Destination that writes to s.
func NewStorage(s *objects.Store) *Storage { return &Storage{store: s} }

// NewBatchingStorage is like NewStorage, but commits consecutive frames together.
func NewBatchingStorage(s *objects.Store, batches bodies.Swapper) *Storage {
	return &Storage{store: s, batches: batches}
}

// Store implements Destination. Each object is committed atomically, and none becomes
// visible before an earlier one. A frame that exists with the same bytes is a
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
	named, err := s.withFirstNames(ctx, batch.Frames)
	if err != nil {
		return stored, err
	}

	for done := 0; done < len(stored); {
		rows, n := leadingFrames(named[done:])
		group := named[done:][:max(n, 1)]

		isInserted, err := s.insertAll(ctx, rows)
		switch {
		case isInserted:
			for i, f := range group {
				stored[done+i] = frames.Stored{Frame: f.Frame}
			}
		case err == nil:
			err = s.storeEach(ctx, group, stored[done:], overwrite)
		}
		if err != nil {
			return stored, err
		}
		done += len(group)
	}
	return stored, nil
}

// The limits of a transaction. Its bytes stay below what an instance takes at once.
const (
	transactionBytes   = 5 << 20
	transactionObjects = 256
)

// leadingFrames returns the objects of the first n frames, which may share a transaction.
func leadingFrames(all []frames.LaneFrame) (rows []bodies.SmallSwap, n int) {
	size := 0

	for _, f := range all {
		for _, p := range f.Pairs {
			size += len(p.Value)
		}
		if size > transactionBytes || len(rows) >= transactionObjects {
			break
		}

		opts := bodies.SwapOptions{PutOptions: putOptions(&f)}
		for _, p := range f.Pairs {
			rows = append(rows, bodies.SmallSwap{Key: objects.Key(p.Key), Data: p.Value, SwapOptions: opts})
		}
		n++
	}
	return rows, n
}

// insertAll stores all objects if their keys are new. It returns only the errors of an outage. After
// any other failure, single puts find the frame that has caused it.
func (s *Storage) insertAll(ctx context.Context, rows []bodies.SmallSwap) (isInserted bool, _ error) {
	if s.batches == nil || len(rows) < 2 {
		return false, nil
	}

	err := s.batches.SwapAll(ctx, rows)
	switch wire.CodeOf(err) {
	case wire.CodeUnavailable, wire.CodeOutcomeUnknown, wire.CodeTimeout:
		return false, err
	}
	return err == nil, nil
}

// storeEach commits each object alone, and writes the frames' results to stored.
func (s *Storage) storeEach(ctx context.Context, group []frames.LaneFrame, stored []frames.Stored, overwrite bool) error {
	for i, f := range group {
		stored[i] = frames.Stored{Frame: f.Frame, Duplicate: true}
		for _, p := range f.Pairs {
			fresh, err := s.put(ctx, objects.Key(p.Key), p.Value, putOptions(&f), overwrite)
			if err != nil {
				return err
			}
			if fresh {
				stored[i].Duplicate = false
			}
		}
	}
	return nil
}

func putOptions(f *frames.LaneFrame) objects.PutOptions {
	return objects.PutOptions{TTL: f.TTL, User: userMetadata(f)}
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
