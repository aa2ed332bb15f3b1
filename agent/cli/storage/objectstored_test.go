package storage

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// largeFolder has the keys in/00000 to in/49999, and counts its calls and the entries that it lists.
type largeFolder struct {
	objects.Backend
	keys          []objects.Key
	calls, listed int
}

func (f *largeFolder) List(_ context.Context, opts objects.ListOptions) (page objects.Page, err error) {
	f.calls++
	first, _ := slices.BinarySearch(f.keys, objects.Key(max(opts.Prefix, opts.Cursor+"\x00", opts.After+"\x00")))

	for _, key := range f.keys[first:] {
		if !strings.HasPrefix(string(key), opts.Prefix) {
			break
		}

		f.listed++
		if page.Objects = append(page.Objects, objects.Info{Key: key}); len(page.Objects) == cmp.Or(opts.Limit, objects.MaxPage) {
			page.Next = string(key)
			break
		}
	}
	return page, nil
}

func everyNthKey(format string, n int) (keys []objects.Key) {
	for i := 0; i < 50_000; i += n {
		keys = append(keys, objects.Key(fmt.Sprintf(format, i)))
	}
	return keys
}

func TestStoredAmongReadsLittleOfALargeFolder(t *testing.T) {
	t.Parallel()
	all := everyNthKey("in/%05d", 1)

	for name, test := range map[string]struct {
		keys          []objects.Key
		calls, listed int
	}{
		"a few":            {[]objects.Key{"in/new", "in/00007", "in/00999", "in/01000", "in/01001", "in/49999", "in/4", "in/ends "}, 9, 1200},
		"far apart":        {everyNthKey("in/%05d", 500), 200, 3200},
		"a new subfolder":  {everyNthKey("in/3/%05d", 50), 3, 1100},
		"all, put again":   {all, 100, len(all)},
		"between the keys": {everyNthKey("in/%05d.json", 1), 102, len(all)},
	} {
		folder := &largeFolder{keys: all}
		at := command.ObjectStore{Store: objects.New(folder), Row: &wire.PersistentInstance{}}

		stored, err := storedAmong(t.Context(), at, "in/", test.keys)
		if err != nil || folder.calls > test.calls || folder.listed > test.listed {
			t.Errorf("%s: got %d calls, %d entries and %v, want at most %d and %d", name, folder.calls, folder.listed, err, test.calls, test.listed)
		}

		for _, key := range test.keys {
			_, want := slices.BinarySearch(all, key)
			if _, got := stored[key]; got != want {
				t.Errorf("%s: got that %s exists: %v, want %v", name, key, got, want)
			}
		}
	}
}
