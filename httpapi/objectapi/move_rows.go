package objectapi

import (
	"context"
	"slices"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/httpapi/objectguard"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/transfer/objectstream"
)

// The objects that buckets keep in their databases move in groups: one transaction stores the copies, and another
// deletes the versions that were copied. Whatever a group does not take is moved by itself, which also tells why it fails.

// rowsPerGroup is how many objects a database deletes in one transaction.
const rowsPerGroup = 200

func (m *mover) takesRows(moves []*move) bool {
	needsObject := m.condition.IfPresent || len(m.condition.IfMatch) > 0
	return len(moves) > 1 && !needsObject && m.isBucket(m.fromID) && m.isBucket(m.toID)
}

// moveRows returns an error that would hit the remaining objects too.
func (m *mover) moveRows(ctx context.Context, moves []*move) error {
	var originals map[objects.Key]bodies.Entry
	err := m.cfg.Buckets.Catalog(ctx, m.fromID, func(c bodies.Catalog) (err error) {
		originals, err = c.FindAll(ctx, keysOfMoves(moves))
		return err
	})
	if err != nil {
		return err
	}

	moves = slices.DeleteFunc(moves, func(one *move) bool {
		e, isFound := originals[one.Key]
		return !isFound || e.HasBody || e.Linked || e.Damaged
	})
	for len(moves) > 0 {
		n, size := 1, originals[moves[0].Key].Size
		for ; n < min(len(moves), rowsPerGroup) && size+originals[moves[n].Key].Size <= groupBytes; n++ {
			size += originals[moves[n].Key].Size
		}

		if err := m.moveGroup(ctx, moves[:n], originals, size); err != nil && !objectstream.IsAboutOneObject(err) {
			return err
		}
		moves = moves[n:]
	}
	return nil
}

func keysOfMoves(moves []*move) []objects.Key {
	keys := make([]objects.Key, len(moves))
	for i, one := range moves {
		keys[i] = one.Key
	}
	return keys
}

func (m *mover) moveGroup(ctx context.Context, group []*move, originals map[objects.Key]bodies.Entry, size int64) error {
	if err := m.whyEnded(); err != nil {
		return err
	}
	reserved, err := m.cfg.Memory.Wait(ctx, streamMemory)
	if err != nil {
		return err
	}
	defer reserved.Release()

	write := objectguard.Write{Scope: m.scope, Into: m.toID, Size: size, From: objectguard.FromReserved}
	admitted, err := m.cfg.Guard.Admit(ctx, write)
	if err != nil {
		return err
	}
	defer admitted.Release()

	var rows map[objects.Key][]byte
	err = m.cfg.Buckets.Catalog(ctx, m.fromID, func(c bodies.Catalog) (err error) {
		rows, err = c.ReadRows(ctx, keysOfMoves(group))
		return err
	})
	if err != nil {
		return err
	}

	group = slices.DeleteFunc(slices.Clone(group), func(one *move) bool {
		row, isRead := rows[one.Key]
		return !isRead || objects.SumOf(row) != originals[one.Key].Sum
	})
	if err := m.storeCopies(ctx, group, originals, rows); err != nil {
		return err
	}

	m.countCopied(int(size))
	return m.deleteOriginals(ctx, group, originals)
}

// storeCopies stores all copies or none.
func (m *mover) storeCopies(ctx context.Context, group []*move, originals map[objects.Key]bodies.Entry, rows map[objects.Key][]byte) error {
	swaps := make([]bodies.SmallSwap, len(group))
	for i, one := range group {
		e := originals[one.Key]
		swaps[i] = bodies.SmallSwap{Key: one.NewKey, Data: rows[one.Key]}
		swaps[i].PutOptions = objects.PutOptions{ContentType: e.ContentType, User: e.User, Expires: e.Expires}
	}

	err := m.swapTogether(ctx, m.toID, swaps, m.condition.IfAbsent)
	for _, one := range group {
		if e := originals[one.Key]; err == nil {
			one.copy = &objects.Info{Key: one.NewKey, Size: e.Size, Sum: e.Sum, ContentType: e.ContentType, User: e.User, Expires: e.Expires}
		} else if !objectstream.IsAboutOneObject(err) {
			one.err = err
		}
	}
	return err
}

func (m *mover) deleteOriginals(ctx context.Context, group []*move, originals map[objects.Key]bodies.Entry) (outage error) {
	versions := make(map[objects.Key]bodies.Name, len(group))
	for _, one := range group {
		versions[one.Key] = originals[one.Key].Name
	}

	var results map[objects.Key]error
	outage = m.cfg.Buckets.Catalog(ctx, m.fromID, func(c bodies.Catalog) error {
		results = c.DeleteVersions(ctx, versions)
		return nil
	})

	for _, one := range group {
		result, isDecided := results[one.Key]
		switch {
		case isDecided:
			one.deletion = result
		case outage != nil:
			one.deletion = outage
		default:
			one.deletion = deleteUnchanged(ctx, m.from, originals[one.Key].Info, one.copy.Sum)
		}

		one.err = errOfMove(one.Key, one.deletion)
		if one.err != nil && !objectstream.IsAboutOneObject(one.err) {
			outage = one.deletion
		}
	}
	return outage
}
