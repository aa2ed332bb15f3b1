package storage

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/internal/command"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// largeFolder has the keys in/00000 to in/49999, and counts the entries that it lists.
type largeFolder struct {
	objects.Backend
	listed int
}

func (f *largeFolder) List(_ context.Context, opts objects.ListOptions) (page objects.Page, err error) {
	for i := range 50_000 {
		key := fmt.Sprintf("in/%05d", i)
		if key <= opts.Cursor || !strings.HasPrefix(key, opts.Prefix) {
			continue
		}

		f.listed++
		if page.Objects = append(page.Objects, objects.Info{Key: objects.Key(key)}); len(page.Objects) == opts.Limit {
			page.Next = key
			break
		}
	}
	return page, nil
}

func TestStoredAmongReadsLittleOfALargeFolder(t *testing.T) {
	t.Parallel()
	folder := &largeFolder{}
	at := command.ObjectStore{Store: objects.New(folder), Row: &wire.PersistentInstance{}}

	want := map[objects.Key]bool{"in/00007": true, "in/00999": true, "in/01000": true, "in/49999": true, "in/4": false, "in/new": false}
	var keys []objects.Key
	for key := range want {
		keys = append(keys, key)
	}

	stored, err := storedAmong(t.Context(), at, "in/", keys)
	if err != nil || folder.listed > objects.MaxPage+len(keys) {
		t.Errorf("got %d listed entries and %v, want one page and the keys", folder.listed, err)
	}
	for key, exists := range want {
		if _, got := stored[key]; got != exists {
			t.Errorf("%s: got that it exists: %v, want %v", key, got, exists)
		}
	}
}
