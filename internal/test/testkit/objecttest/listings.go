package objecttest

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
)

// RandomKeys returns up to n different valid keys, which share many prefixes and folders.
func RandomKeys(random *rand.Rand, n int) []string {
	keys := map[string]bool{}
	for range n {
		if key := randomText(random, 1+random.IntN(6)); objects.Key(key).Validate() == nil {
			keys[key] = true
		}
	}
	return slices.Sorted(maps.Keys(keys))
}

func randomText(random *rand.Rand, length int) (text string) {
	letters := []string{"a", "b", "0", "/", "/", "-", " ", "!", "é", "\U0010FFFF"}
	for range length {
		text += letters[random.IntN(len(letters))]
	}
	return text
}

// Listings compares the listings of a persistent instance with a model's. Each object has its key as its content.
type Listings struct {
	Store  *objects.Store
	Random *rand.Rand
	// Present are the keys that the store has at the start. They never change.
	Present []string
	// WriteForeign, if not nil, writes a row as another program would.
	WriteForeign func(t testing.TB, key string, data []byte)

	changing []string
}

// Check lists with random options, first while objects come and go, and then at rest.
func (l Listings) Check(t *testing.T) {
	l.fill(t)
	possible := slices.Sorted(slices.Values(slices.Concat(l.Present, l.changing)))

	stop, exists := make(chan struct{}), map[string]bool{}
	changes := rand.New(rand.NewPCG(l.Random.Uint64(), 0))
	var writer sync.WaitGroup
	writer.Go(func() { l.change(t, changes, exists, stop) })
	l.compare(t, l.Present, possible)
	close(stop)
	writer.Wait()

	final := slices.Sorted(slices.Values(slices.AppendSeq(l.Present, maps.Keys(exists))))
	l.compare(t, final, final)
}

func (l *Listings) fill(t *testing.T) {
	for _, key := range RandomKeys(l.Random, 300) {
		var err error
		switch kind := l.Random.IntN(5); {
		case slices.Contains(l.Present, key):
		case kind == 0:
			l.changing = append(l.changing, key)
		case kind == 1:
			err = l.put(t.Context(), key, objects.PutOptions{Expires: time.Unix(1, 0)})
		case kind == 2 && l.WriteForeign != nil:
			l.WriteForeign(t, key, []byte(key))
			l.Present = append(l.Present, key)
		default:
			err = l.put(t.Context(), key, objects.PutOptions{})
			l.Present = append(l.Present, key)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	slices.Sort(l.Present)
}

func (l *Listings) put(ctx context.Context, key string, opts objects.PutOptions) error {
	_, err := l.Store.Put(ctx, objects.Key(key), strings.NewReader(key), opts)
	return err
}

func (l *Listings) change(t *testing.T, random *rand.Rand, exists map[string]bool, stop <-chan struct{}) {
	for {
		var err error
		if key := l.changing[random.IntN(len(l.changing))]; exists[key] {
			err = l.Store.Delete(t.Context(), objects.Key(key), objects.Condition{})
			delete(exists, key)
		} else {
			err = l.put(t.Context(), key, objects.PutOptions{})
			exists[key] = true
		}
		if err != nil {
			t.Errorf("a change: %v", err)
			return
		}

		select {
		case <-stop:
			return
		default:
		}
	}
}

// compare checks that each listing has the entries of the certain keys, and only those of the possible ones.
func (l *Listings) compare(t *testing.T, certain, possible []string) {
	delimiters := []string{"/", "/", "/", "-", "--", "a/", "é", " ", "\U0010FFFF", ""}
	limits := []int{3, 20, objects.MaxPage}

	for round := 0; round < 60 && !t.Failed(); round++ {
		opts := objects.ListOptions{
			Prefix: randomText(l.Random, l.Random.IntN(4)/2), After: randomText(l.Random, l.Random.IntN(2)*3),
			Delimiter: delimiters[l.Random.IntN(len(delimiters))], Limit: limits[l.Random.IntN(len(limits))],
		}
		list := l.Store.List
		if round%2 == 1 {
			list = l.Store.ListSorted
		}

		got, err := listAll(t.Context(), list, opts)
		if err != nil {
			t.Errorf("%#v: %v", opts, err)
		}
		if missing := without(entries(certain, opts), got); len(missing) > 0 {
			t.Errorf("%#v: got no %q", opts, missing)
		}
		if extra := without(got, entries(possible, opts)); len(extra) > 0 {
			t.Errorf("%#v: got %q, want none of these", opts, extra)
		}
	}
}

// listAll returns the names of all pages. It checks their order, and the sizes of the objects.
func listAll(
	ctx context.Context, list func(context.Context, objects.ListOptions) (objects.Page, error), opts objects.ListOptions,
) (names []string, err error) {
	for more := true; more; more = opts.Cursor != "" {
		page, err := list(ctx, opts)
		if err != nil {
			return names, err
		}

		for _, o := range page.Objects {
			if o.Size != int64(len(o.Key)) {
				return names, fmt.Errorf("got %d bytes for %q, want %d", o.Size, o.Key, len(o.Key))
			}
		}
		for _, name := range namesOf(page) {
			if len(names) > 0 && name <= names[len(names)-1] {
				return names, fmt.Errorf("got %q after %q", name, names[len(names)-1])
			}
			names = append(names, name)
		}
		opts.Cursor = page.Next
	}
	return names, nil
}

func without(names, others []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(others, name) })
}
