// Package objectdir treats objects like files in directories: it parses the names ID/KEY and
// ID/PREFIX/, and lists the objects below a prefix.
package objectdir

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// Name is <framedb-id>/<key>.
type Name struct {
	ID  wire.FrameDBID
	Key string
}

// Parse splits arg at its first slash. It validates the ID but not the key, which may be a prefix.
func Parse(arg string) (Name, error) {
	id, key, _ := strings.Cut(arg, "/")
	n := Name{wire.FrameDBID(id), key}
	if err := n.ID.Validate(); err != nil {
		return n, fmt.Errorf("%q is not BUCKET/KEY: %w", arg, err)
	}
	return n, nil
}

func (n Name) String() string { return string(n.ID) + "/" + n.Key }

// IsDirectory reports whether the name stands for all objects with its prefix.
func (n Name) IsDirectory() bool { return n.Key == "" || strings.HasSuffix(n.Key, "/") }

// AsPrefix returns the key as the name of a directory.
func (n Name) AsPrefix() string {
	if n.IsDirectory() {
		return n.Key
	}
	return n.Key + "/"
}

// Base returns the part of the key after the last slash.
func (n Name) Base() string { return n.Key[strings.LastIndexByte(n.Key, '/')+1:] }

// IsFolder reports whether o stands for a directory, as S3 clients write them.
func IsFolder(o objects.Info) bool {
	return o.Size == 0 && !o.Damaged && strings.HasSuffix(string(o.Key), "/")
}

// List reads pages until it has at least limit objects, or all if limit is negative. It sorts and
// deduplicates them, because an in-memory instance does neither.
func List(ctx context.Context, store *objects.Store, prefix string, limit int, omit func(objects.Info) bool) (list []objects.Info, more bool, err error) {
	opts := objects.ListOptions{Prefix: prefix}
	for {
		if limit >= 0 {
			opts.Limit = min(max(limit-len(list), 1), objects.MaxPage)
		}
		page, err := store.List(ctx, opts)
		if err != nil {
			return nil, false, err
		}
		list = append(list, slices.DeleteFunc(page.Objects, omit)...)
		opts.Cursor = page.Next
		if opts.Cursor == "" || limit >= 0 && len(list) >= limit {
			break
		}
	}
	slices.SortFunc(list, func(a, b objects.Info) int { return strings.Compare(string(a.Key), string(b.Key)) })
	list = slices.CompactFunc(list, func(a, b objects.Info) bool { return a.Key == b.Key })
	return list, opts.Cursor != "", nil
}

// HasSum reports whether a listing gave the object's checksum. A linked file is listed with the stamp
// of the last scan, which is neither a checksum nor current.
func HasSum(listed objects.Info) bool { return !listed.Foreign && !listed.Damaged && !listed.Linked }
