package s3client

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// listedKeys is a server that has its keys in the order in which it lists them.
type listedKeys struct {
	keys     []string
	listings int
}

func (l *listedKeys) list(prefix string, isRecursive bool, visit func(Object) bool) error {
	l.listings++

	var last string
	for _, key := range l.keys {
		rest, hasPrefix := strings.CutPrefix(key, prefix)
		if name, _, isFolder := strings.Cut(rest, "/"); hasPrefix && isFolder && !isRecursive {
			key = prefix + name + "/"
		}

		if hasPrefix && (isRecursive || key != last) && !visit(Object{Key: key}) {
			break
		}
		last = key
	}
	return nil
}

func (l *listedKeys) sorted(prefix string, maxPending int) (keys []string, err error) {
	s := &sorter{list: l.list, maxPending: maxPending, visit: func(o Object) error {
		keys = append(keys, o.Key)
		return nil
	}}

	err = s.walk(prefix)
	return keys, err
}

func folderByFolder(a, b string) int {
	return slices.Compare(strings.Split(a, "/"), strings.Split(b, "/"))
}

func TestSortedListingHasEachKeyOnceInByteOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.SampledFrom([]string{"a", "a", "a.csv", "a-b", "a-b.c", "a b", "a0", "b"})
		key := rapid.Custom(func(t *rapid.T) string {
			return "in/" + strings.Join(rapid.SliceOfN(name, 1, 3).Draw(t, "names"), "/") + rapid.SampledFrom([]string{"", "", "/"}).Draw(t, "marker")
		})
		want := slices.Compact(slices.Sorted(slices.Values(rapid.SliceOfN(key, 0, 60).Draw(t, "keys"))))

		for _, order := range []func(a, b string) int{strings.Compare, folderByFolder} {
			server := &listedKeys{keys: slices.SortedFunc(slices.Values(want), order)}

			got, err := server.sorted("in/", rapid.SampledFrom([]int{1, 2, 3, 5, 100}).Draw(t, "pending"))
			if err != nil || !slices.Equal(got, want) {
				t.Fatalf("got %q and %v from %q, want %q", got, err, server.keys, want)
			}
		}
	})
}

func TestSortedListingAsksAgainOnlyForLargeFolders(t *testing.T) {
	server := &listedKeys{}
	for i := range 1000 {
		server.keys = append(server.keys, fmt.Sprintf("train/%03d/%d.jpg", i/10, i%10))
	}

	if got, err := server.sorted("", 50); err != nil || len(got) != 1000 || server.listings != 2 {
		t.Errorf("got %d keys and %v in %d listings, want 1000 in the listing and one for train", len(got), err, server.listings)
	}
}

func TestSortedListingRefusesAnyOtherOrder(t *testing.T) {
	for _, keys := range [][]string{{"b", "a"}, {"a", "a"}, {"a/1", "b/1", "a/0"}, {"a/1", "a/1"}} {
		if _, err := (&listedKeys{keys: keys}).sorted("", maxPending); !errors.Is(err, ErrUnordered) {
			t.Errorf("%q: got %v, want ErrUnordered", keys, err)
		}
	}
}

// A scan takes the files that a listing lacks for deleted.
func TestSortedListingFailsWithEachOfItsRequests(t *testing.T) {
	failure := errors.New("the connection broke")

	for failing := 1; failing <= 3; failing++ { // of all keys, of the siblings of a, and of the folder a-b
		server := &listedKeys{keys: []string{"a/1", "a/2", "a-b/1", "a.csv"}}
		list := func(prefix string, isRecursive bool, visit func(Object) bool) error {
			if server.listings+1 == failing {
				server.listings++
				return failure
			}
			return server.list(prefix, isRecursive, visit)
		}

		s := &sorter{list: list, maxPending: 2, visit: func(Object) error { return nil }}
		if err := s.walk(""); !errors.Is(err, failure) {
			t.Errorf("listing %d fails: got %v, want its error", failing, err)
		}
	}
}
