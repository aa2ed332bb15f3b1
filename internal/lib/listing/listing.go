// Package listing applies After and Delimiter of objects.ListOptions for the backends.
package listing

import (
	"context"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/framedb/framedb/client/objects"
)

// Fetch examines up to limit keys that have the listing's prefix and sort after the given
// key, and returns their objects in order. Page.Next is the last key that it examined, or
// empty if no key follows.
type Fetch func(ctx context.Context, after string, limit int) (objects.Page, error)

// keysPerEntry is how many keys Walk fetches for each entry that the previous fetch yielded.
// It bounds the keys that are read in vain before Walk seeks past a folder.
const keysPerEntry = 16

// Walk returns the first opts.Limit entries after opts.Cursor and opts.After. It seeks past
// each folder, and omits frames.
func Walk(ctx context.Context, opts objects.ListOptions, fetch Fetch) (objects.Page, error) {
	return WalkSkimming(ctx, opts, fetch, nil)
}

// WalkSkimming is like Walk, but continues behind a folder with skim, because further folders are likely.
// Once skim has returned an object of a folder, it may leave out the others. That object needs only its key.
func WalkSkimming(ctx context.Context, opts objects.ListOptions, fetch, skim Fetch) (objects.Page, error) {
	var page objects.Page
	after, last := Start(opts), ""
	name, isBehindFolder := Entry(opts, after)
	if isBehindFolder {
		after, last = max(after, End(name)), name
	}

	entries, found, limit := 0, 1, 0
	for {
		wanted := opts.Limit - entries + 1
		switch {
		case found == 0:
			limit *= 2 // nothing but frames or expired objects
		case opts.Delimiter == "":
			limit = wanted
		default:
			limit = keysPerEntry * min(found, wanted)
		}
		limit = min(limit, objects.MaxPage+1)

		read := fetch
		if isBehindFolder && skim != nil {
			read, limit = skim, min(limit, wanted)
		}
		batch, err := read(ctx, after, limit)
		if err != nil {
			return objects.Page{}, err
		}
		found = 0
		for _, o := range batch.Objects {
			name, isFolder := Entry(opts, string(o.Key))
			if o.IsFrame() || name == last || name <= opts.After {
				continue
			}
			if entries == opts.Limit {
				page.Next = last
				return page, nil
			}
			if isFolder {
				page.Folders = append(page.Folders, name)
			} else {
				page.Objects = append(page.Objects, o)
			}
			last, entries, found = name, entries+1, found+1
		}
		if after = batch.Next; after == "" {
			return page, nil
		}

		name, isFolder := Entry(opts, after)
		isBehindFolder = isFolder && name == last
		if isBehindFolder {
			after = max(after, End(name))
		}
	}
}

// Start returns the key after which a backend that can seek begins, or "" for the first key
// with the prefix.
func Start(opts objects.ListOptions) string {
	if from := comparablePrefix(opts.After); from > opts.Cursor && from >= opts.Prefix {
		return from
	}
	return opts.Cursor
}

// comparablePrefix returns the longest prefix of s that a database can compare with keys.
func comparablePrefix(s string) string {
	for i, r := range s {
		if _, n := utf8.DecodeRuneInString(s[i:]); r == utf8.RuneError && n == 1 || i+n > objects.MaxKey {
			return s[:i]
		}
	}
	return s
}

// End returns a string that no valid key with the prefix exceeds. All other keys that sort
// after the prefix also sort after that string.
func End(prefix string) string {
	room := max(objects.MaxKey-len(prefix), 0)
	return prefix + strings.Repeat(string(utf8.MaxRune), (room+utf8.UTFMax-1)/utf8.UTFMax)
}

// Beyond returns the lowest text above all keys of a folder.
func Beyond(folder string) string { return strings.TrimSuffix(folder, "/") + string(rune('/'+1)) }

// Entry returns the folder that contains key, or else the key itself.
func Entry(opts objects.ListOptions, key string) (name string, isFolder bool) {
	rest, ok := strings.CutPrefix(key, opts.Prefix)
	if i := strings.Index(rest, opts.Delimiter); ok && opts.Delimiter != "" && i >= 0 {
		return key[:len(opts.Prefix)+i+len(opts.Delimiter)], true
	}
	return key, false
}

// Group applies opts to a sorted page of a backend that cannot seek.
func Group(page objects.Page, opts objects.ListOptions) objects.Page {
	page.Objects = slices.DeleteFunc(page.Objects, func(o objects.Info) bool {
		name, isFolder := Entry(opts, string(o.Key))
		if opts.After != "" && name <= opts.After || opts.Delimiter != "" && o.IsFrame() {
			return true
		}
		if isFolder {
			page.Folders = append(page.Folders, name)
		}
		return isFolder
	})
	page.Folders = slices.Compact(page.Folders)
	return page
}
