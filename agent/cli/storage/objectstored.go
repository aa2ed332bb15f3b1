package storage

import (
	"context"
	"slices"
	"sort"
	"strings"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/lib/objectdir"
)

// listedPerKey is about how many entries of a listing cost as much as the lookup of one key.
const listedPerKey = 20

// storedAmong returns the objects that have these keys, which begin with the prefix. It may return others too.
// Its cost follows the number of keys, however many objects the folder has.
func storedAmong(ctx context.Context, at command.ObjectStore, prefix string, keys []objects.Key) (map[objects.Key]objects.Info, error) {
	stored := map[objects.Key]objects.Info{}
	note := func(list []objects.Info) {
		for _, o := range list {
			if !o.IsFrame() {
				stored[o.Key] = o
			}
		}
	}

	if at.Row == nil { // it may be a cluster, whose listing has no order
		list, _, err := objectdir.List(ctx, at.Store, prefix, -1, objects.Info.IsFrame)
		note(list)
		return stored, err
	}

	isInvalid := func(key objects.Key) bool { return key.Validate() != nil }
	keys = slices.DeleteFunc(slices.Sorted(slices.Values(keys)), isInvalid)

	// The first page settles a small folder. A later one begins at the next key, and is short where the keys are sparse.
	for opts := (objects.ListOptions{Prefix: prefix}); len(keys) > 0; {
		page, err := at.List(ctx, opts)
		note(page.Objects)
		if err != nil || page.Next == "" {
			return stored, err
		}

		settled := 0
		if n := len(page.Objects); n > 0 {
			settled = sort.Search(len(keys), func(i int) bool { return keys[i] > page.Objects[n-1].Key })
		}
		if keys = keys[settled:]; len(keys) == 0 {
			break
		}

		// Unlike Stat, a listing also describes a damaged object.
		first, _, err := objectdir.List(ctx, at.Store, string(keys[0]), 1, objects.Info.IsFrame)
		if err != nil {
			return nil, err
		}
		note(first)

		opts.After, opts.Limit = string(keys[0]), min(listedPerKey*(1+settled), objects.MaxPage)
		keys = keys[1:]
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
