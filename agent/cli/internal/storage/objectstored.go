package storage

import (
	"context"
	"strings"

	"github.com/framedb/framedb/agent/cli/internal/command"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/storage/objectdir"
)

// listedPerKey is about how many entries of a listing cost as much as the lookup of one key.
const listedPerKey = 20

// storedAmong returns the objects that have these keys, which begin with the prefix. It may return others too.
// Its cost follows the number of keys, however many objects the folder has.
func storedAmong(ctx context.Context, at command.ObjectStore, prefix string, keys []objects.Key) (map[objects.Key]objects.Info, error) {
	limit := max(listedPerKey*len(keys), objects.MaxPage)
	if at.Row == nil { // it may be a cluster, whose listing has no order
		limit = -1
	}

	stored := map[objects.Key]objects.Info{}
	list, hasMore, err := objectdir.List(ctx, at.Store, prefix, limit, objects.Info.IsFrame)
	for _, o := range list {
		stored[o.Key] = o
	}
	if err != nil || !hasMore {
		return stored, err
	}

	for _, key := range keys {
		if key <= list[len(list)-1].Key || key.Validate() != nil {
			continue
		}

		// Unlike Stat, a listing also describes a damaged object.
		first, _, err := objectdir.List(ctx, at.Store, string(key), 1, objects.Info.IsFrame)
		if err != nil {
			return nil, err
		}
		for _, o := range first {
			stored[o.Key] = o
		}
	}
	return stored, nil
}

// keyAfterCopy returns the key that an object of src gets in dst.
func keyAfterCopy(key objects.Key, src, dst objectdir.Name) objects.Key {
	return objects.Key(dst.Key + strings.TrimPrefix(string(key), src.Key))
}

// storedCopies is like storedAmong, for the keys that the listed objects of src get in dst.
func storedCopies(ctx context.Context, out command.ObjectStore, list []objects.Info, src, dst objectdir.Name) (map[objects.Key]objects.Info, error) {
	keys := make([]objects.Key, len(list))
	for i, o := range list {
		keys[i] = keyAfterCopy(o.Key, src, dst)
	}
	return storedAmong(ctx, out, dst.Key, keys)
}
