// Package objecttest is the test suite that every backend of package objects must pass.
//
//	objecttest.Run(t, objecttest.Backend{Open: …, Limits: …, Largest: …})
//
// Pair.Write and Ledger support tests that kill a process during changes, and then check
// that acknowledged changes persist.
//
// Set FRAMEDB_TEST_LARGE to also store an object of 1 GiB.
package objecttest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// Backend describes the backend under test.
type Backend struct {
	// Open returns a new, empty store and direct access to its database.
	Open func(t testing.TB) (*objects.Store, RawAccess)
	// Limits are sizes at which the layout changes; each is tried, with one
	// byte less and one more.
	Limits []int64
	// Largest is the size that tests of large objects use: more than the
	// largest limit.
	Largest int64
	// LosesAnswers means that the test drops replies on purpose. Two operations may then have
	// an unknown outcome: a put that another writer overtook, and a delete of a foreign
	// object.
	LosesAnswers bool
	// Direct means that the store is connected to the database, not to an agent. It then has
	// sorted listings, hidden objects and metadata after the last byte.
	Direct bool
	// Exclusive means that a row which another program has changed counts as damaged, as in a bucket.
	Exclusive bool
	// InHeap means that the stored bytes are in the test's own heap, so its memory says nothing.
	InHeap bool
}

// RawAccess accesses a Store's database directly, as another program would.
type RawAccess interface {
	// Write and Remove act like an old client.
	Write(t testing.TB, key string, data []byte)
	Remove(t testing.TB, key string)
	// Read returns the bytes that an old client sees, or nil.
	Read(t testing.TB, key string) []byte
	// Damage corrupts one byte in the parts of a large object. Old clients do not see these
	// parts.
	Damage(t testing.TB, key string)
	// DamageMetadata makes an object's metadata unreadable.
	DamageMetadata(t testing.TB, key string)
	// Hidden counts parts that belong to no visible object.
	Hidden(t testing.TB) int
}

// Run runs the suite. The tests of memory do not run in parallel with the others.
func Run(t *testing.T, b Backend) {
	if !b.InHeap {
		t.Run("Memory", func(t *testing.T) {
			store, raw := b.Open(t)
			testMemory(t, &env{Backend: b, Store: store, RawAccess: raw, ctx: t.Context()})
		})
	}
	if b.Direct && !b.InHeap {
		t.Run("LeanReaders", func(t *testing.T) {
			store, raw := b.Open(t)
			testLeanReaders(t, &env{Backend: b, Store: store, RawAccess: raw, ctx: t.Context()})
		})
	}
	type test struct {
		name string
		run  func(*testing.T, *env)
	}
	tests := []test{
		{"RoundTrip", testRoundTrip}, {"Ranges", testRanges}, {"Replace", testReplace}, {"Metadata", testMetadata},
		{"Conditions", testConditions}, {"Delete", testDelete}, {"TTL", testTTL}, {"List", testList},
		{"BadKeys", testBadKeys}, {"BadBodies", testBadBodies}, {"Interrupted", testInterrupted},
		{"Damage", testDamage}, {"TwoWriters", testTwoWriters}, {"IfAbsentRace", testIfAbsentRace},
		{"ReadWhileReplaced", testReadWhileReplaced}, {"Copy", testCopy}, {"Folders", testFolders},
		{"DamagedMetadata", testDamagedMetadata}, {"Expires", testExpires}, {"DistantExpiry", testDistantExpiry},
		{"DeleteMany", testDeleteMany},
	}
	if !b.Exclusive {
		tests = append(tests, test{"Foreign", testForeign})
	}
	if b.Direct {
		tests = append(tests, test{"ListSorted", testListSorted}, test{"HiddenObjects", testHiddenObjects}, test{"UserAtEnd", testUserAtEnd})
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			store, raw := b.Open(t)
			test.run(t, &env{Backend: b, Store: store, RawAccess: raw, ctx: t.Context()})
		})
	}
}

type env struct {
	Backend
	*objects.Store
	RawAccess
	ctx context.Context
}

func (e *env) put(t testing.TB, key objects.Key, data []byte, opts objects.PutOptions) objects.Info {
	t.Helper()
	info, err := e.Put(e.ctx, key, bytes.NewReader(data), opts)
	if err != nil {
		t.Fatalf("put %q, %d bytes: %v", key, len(data), err)
	}
	return info
}

// expect checks an object's content and the result of Stat.
func (e *env) expect(t testing.TB, key objects.Key, want []byte) {
	t.Helper()
	got, info, err := e.ReadAll(e.ctx, key, 1<<40)
	if err != nil {
		t.Fatalf("get %q: %v", key, err)
	}
	if !bytes.Equal(got, want) || info.Sum != objects.SumOf(want) || info.Size != int64(len(want)) {
		t.Fatalf("get %q: %d bytes with checksum %v, want %d with %v", key, len(got), info.Sum, len(want), objects.SumOf(want))
	}
	stat, err := e.Stat(e.ctx, key)
	if err != nil || stat.Sum != info.Sum || stat.Size != info.Size {
		t.Fatalf("stat %q: %+v, %v; want that of get, %+v", key, stat, err, info)
	}
}

func (e *env) absent(t testing.TB, key objects.Key) {
	t.Helper()
	if found, err := e.Exists(e.ctx, key); found || err != nil {
		t.Errorf("%q exists: %v, %v; want that it does not", key, found, err)
	}
	if _, _, err := e.ReadAll(e.ctx, key, 1<<40); !errors.Is(err, wire.ErrNotFound) {
		t.Errorf("get %q: %v, want not_found", key, err)
	}
}

// clean sweeps until no orphaned parts remain.
func (e *env) clean(t testing.TB) {
	t.Helper()
	testkit.Until(t, "no hidden parts are left", func() error {
		if _, err := e.Sweep(e.ctx, objects.SweepAges{}); err != nil {
			return err
		}
		if n := e.RawAccess.Hidden(t); n > 0 {
			return fmt.Errorf("%d parts", n)
		}
		return nil
	})
}

func wantCode(t testing.TB, desc string, err error, want wire.Code) {
	t.Helper()
	if wire.CodeOf(err) != want {
		t.Errorf("%s: %v (code %q), want code %q", desc, err, wire.CodeOf(err), want)
	}
}
