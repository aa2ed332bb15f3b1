package objecttest

import (
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// putTree stores objects, a foreign value and a frame, and returns the sorted keys of all but
// the frame. A bucket gets only objects.
func (e *env) putTree(t *testing.T) []string {
	keys := []string{"a", "a b", "a b/1", "a!", "a/", "a//x", "a/1", "a/2/x", "a/2/y", "a/ü/1", "a0", "b--c--d", "cam?0?0__2__8x8",
		"z/\U0010FFFF/1", "z/\U0010FFFF\U0010FFFF", "\uD7FF/1", "\uE000", strings.Repeat("l", 254) + "/"}
	for i := range 40 {
		keys = append(keys, "many/"+string(rune('0'+i)))
	}
	for _, key := range keys {
		e.put(t, objects.Key(key), []byte("x"), objects.PutOptions{})
	}
	if e.Exclusive {
		return slices.Sorted(slices.Values(keys))
	}

	e.Write(t, "f/oreign", []byte("x"))
	e.Write(t, "cam?0?0__1__8x8", []byte("x"))
	return slices.Sorted(slices.Values(append(keys, "f/oreign")))
}

// entries returns the objects and folders that a listing of keys must yield.
func entries(keys []string, opts objects.ListOptions) (names []string) {
	for _, key := range keys {
		rest, ok := strings.CutPrefix(key, opts.Prefix)
		if folder, _, inFolder := strings.Cut(rest, opts.Delimiter); inFolder && opts.Delimiter != "" {
			key = opts.Prefix + folder + opts.Delimiter
		}
		if ok && key > opts.After {
			names = append(names, key)
		}
	}
	return slices.Compact(names)
}

func namesOf(page objects.Page) []string {
	names := slices.Clone(page.Folders)
	for _, o := range page.Objects {
		names = append(names, string(o.Key))
	}
	slices.Sort(names)
	return names
}

func testFolders(t *testing.T, e *env) {
	keys := e.putTree(t)
	for _, opts := range []objects.ListOptions{
		{Delimiter: "/"}, {Delimiter: "/", Limit: 3}, {Delimiter: "/", Prefix: "a/", Limit: 1}, {Delimiter: "--", Prefix: "b"},
		{Delimiter: "/", After: "a/1"}, {Prefix: "a", After: "a/1", Limit: 2},
	} {
		var got []string
		for more := true; more; more = opts.Cursor != "" {
			page, err := e.List(e.ctx, opts)
			if err != nil {
				t.Fatal(err)
			}
			got, opts.Cursor = append(got, namesOf(page)...), page.Next
		}
		slices.Sort(got)
		if want := entries(keys, opts); !slices.Equal(slices.Compact(got), want) {
			t.Errorf("%+v: %q, want %q", opts, got, want)
		}
	}
}

func testListSorted(t *testing.T, e *env) {
	keys := e.putTree(t)
	e.put(t, "deleted", nil, objects.PutOptions{})
	e.Remove(t, "deleted")
	e.Write(t, "in/../valid", nil)
	if _, err := e.Sweep(e.ctx, objects.SweepAges{}); err != nil {
		t.Fatal(err)
	}
	for _, delimiter := range []string{"", "/", "--", "\n"} {
		for _, prefix := range []string{"", "a", "a ", "a/", "z/\U0010FFFF", "\uD7FF", "\n"} {
			for _, after := range []string{"", "\n", "a ", "a/", "a/2/x", "a/\xff", "many/5", strings.Repeat("l", 300)} {
				e.checkSorted(t, keys, objects.ListOptions{Prefix: prefix, Delimiter: delimiter, After: after, Limit: 17})
			}
			e.checkSorted(t, keys, objects.ListOptions{Prefix: prefix, Delimiter: delimiter, Limit: 1})
		}
	}
}

func (e *env) checkSorted(t *testing.T, keys []string, opts objects.ListOptions) {
	t.Helper()
	for rest := entries(keys, opts); ; {
		n, next := min(len(rest), opts.Limit), ""
		if n < len(rest) {
			next = rest[n-1]
		}
		page, err := e.ListSorted(e.ctx, opts)
		if got := namesOf(page); err != nil || !slices.Equal(got, rest[:n]) || page.Next != next {
			t.Fatalf("%#v: %q, next %q, %v; want %q, next %q", opts, got, page.Next, err, rest[:n], next)
		}
		if rest, opts.After = rest[n:], next; next == "" {
			return
		}
	}
}

func testDamagedMetadata(t *testing.T, e *env) {
	for key, size := range map[objects.Key]int64{"a": 1, "b-large": e.Largest, "b-small": 1, "c-large": e.Largest, "c-small": 1, "d": 1} {
		e.put(t, key, testkit.Noise("x", size), objects.PutOptions{})
		if len(key) > 1 {
			e.DamageMetadata(t, string(key))
		}
	}
	if _, err := e.Sweep(e.ctx, objects.SweepAges{}); err != nil {
		t.Errorf("sweep: %v", err)
	}
	page, err := e.List(e.ctx, objects.ListOptions{})
	if err != nil || len(page.Objects) != 6 {
		t.Fatalf("list: %+v, %v", page, err)
	}
	for _, o := range page.Objects {
		if o.Damaged != (len(o.Key) > 1) {
			t.Errorf("listed: %+v", o)
		}
	}
	for _, size := range []objects.Key{"-large", "-small"} {
		_, _, err := e.ReadAll(e.ctx, "b"+size, 1<<30)
		wantCode(t, "get", err, wire.CodeCorrupt)
		_, err = e.Put(e.ctx, "b"+size, strings.NewReader("new"), objects.PutOptions{Condition: objects.Condition{IfAbsent: true}})
		wantCode(t, "put if absent", err, wire.CodePrecondition)
		e.put(t, "b"+size, []byte("new"), objects.PutOptions{})
		e.expect(t, "b"+size, []byte("new"))
		if err := e.Delete(e.ctx, "c"+size, objects.Condition{}); err != nil {
			t.Errorf("delete: %v", err)
		}
		e.absent(t, "c"+size)
	}
	e.clean(t)
}
