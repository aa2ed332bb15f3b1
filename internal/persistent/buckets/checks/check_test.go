package checks_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/checks"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
)

// checked is a bucket whose store lets a test step in.
type checked struct {
	*testing.T
	*buckettest.Bucket
	hooks *buckettest.HookedStore
}

// beforeOpen calls f whenever a body is opened. An error of f replaces the body.
func (c checked) beforeOpen(f func(bodies.Section) error) {
	c.hooks.OnOpen = func(s bodies.Section, open func() (io.ReadCloser, error)) (io.ReadCloser, error) {
		if err := f(s); err != nil {
			return nil, err
		}
		return open()
	}
}

func TestDamageIsMarkedAndChecked(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	database := buckettest.StartDatabase(t)

	for name, test := range map[string]func(checked){
		"a read marks its version": testReadMarks, "a mark ends with its version": testMarkEnds, "a late mark": testLateMark,
		"the unseen is not marked": testUnseenIsNotMarked, "a silent store": testSilentStore, "all kinds": testCheckNamesAllKinds,
		"strays": testStrays, "recount": testRecount, "pace": testSlowPace, "slow check and faults": testSlowFaults,
		"a changed row expires": testChangedRowExpires, "a replaced object counts": testCheckCountsReplacedObject,
		"new keys are left out": testCheckLeavesOutNewKeys,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			hooks := &buckettest.HookedStore{}
			b := buckettest.New(t, database, hooks.Install)
			test(checked{t, b, hooks})
		})
	}
}

func (c checked) must(err error) {
	c.Helper()
	noError(c.T, err)
}

func (c checked) put(size int64, keys ...objects.Key) {
	c.Helper()
	for _, key := range keys {
		c.must(buckettest.PutNoise(c.Context(), c.Store, key, size))
	}
}

func (c checked) read(key objects.Key) error {
	_, _, err := c.ReadAll(c.Context(), key, objects.MaxSize)
	return err
}

func (c checked) exec(query string, args ...any) {
	c.Helper()
	_, err := c.DB.Exec(query, args...)
	c.must(err)
}

func (c checked) check() wire.BucketCheck {
	c.Helper()
	var last wire.BackupProgress
	report, err := checks.Check(c.Context(), c.Catalog, c.Dir, func(p wire.BackupProgress) { last = p })
	c.must(err)

	if last.Objects != last.TotalObjects || last.Bytes != last.TotalBytes {
		c.Errorf("got the last progress %+v, want its totals", last)
	}
	return report
}

func testCheckCountsReplacedObject(c checked) {
	c.put(buckettest.BodySize, "a")
	replace := sync.OnceFunc(func() {
		c.put(buckettest.BodySize, "a")
		buckettest.SweepAsOwner(c.T, c.Bucket)
	})
	c.beforeOpen(func(bodies.Section) error {
		replace()
		return nil
	})

	if report := c.check(); report.Objects != 1 {
		c.Errorf("got %+v, want the object that has existed throughout", report)
	}
}

// A writer adds a key for each one that the check reads, so a check that followed them would never end.
func testCheckLeavesOutNewKeys(c checked) {
	c.put(buckettest.BodySize, "key-000")
	first, err := c.Stat(c.Context(), "key-000")
	c.must(err)

	added := 0
	c.beforeOpen(func(bodies.Section) error {
		if added++; added < 10 {
			testkit.Until(c.T, "a later millisecond", testkit.Holds(func() bool { return time.Since(first.Created) > time.Millisecond }))
			c.put(buckettest.BodySize, objects.Key(fmt.Sprintf("key-%03d", added)))
		}
		return nil
	})

	if report := c.check(); report.Objects != 1 {
		c.Errorf("got %+v, want only the object that was there at the start", report)
	}
}

// wantMarked compares the index, and a listing.
func (c checked) wantMarked(want ...objects.Key) {
	c.Helper()
	indexed, err := c.Catalog.Damaged(c.Context(), 100)
	c.must(err)
	page, err := c.List(c.Context(), objects.ListOptions{})
	c.must(err)
	var rows int
	c.must(c.DB.QueryRow("SELECT COUNT(*) FROM framedb_damage").Scan(&rows))

	var listed []objects.Key
	for _, o := range page.Objects {
		if o.Damaged {
			listed = append(listed, o.Key)
		}
	}
	if !slices.Equal(indexed, want) || !slices.Equal(listed, want) || rows != len(want) {
		c.Errorf("got %q in the index of %d rows and %q in a listing, want %q", indexed, rows, listed, want)
	}
}

func (c checked) wantError(what string, got, want error) {
	c.Helper()
	if !errors.Is(got, want) {
		c.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func testReadMarks(c checked) {
	c.put(buckettest.BodySize, "a", "b")
	c.Damage(c.T, "a")
	c.wantMarked()
	c.wantError("the first read", c.read("a"), wire.ErrCorrupt)
	c.wantMarked("a")

	backend, err := buckettest.Open(c.T, c.DSN, c.Config)
	c.must(err)
	otherAgent := objects.New(backend)

	_, err = otherAgent.Stat(c.Context(), "a")
	c.wantError("stat", err, wire.ErrCorrupt)
	_, err = otherAgent.Get(c.Context(), "a", objects.GetOptions{})
	c.wantError("get, before any byte", err, wire.ErrCorrupt)
	_, err = c.Catalog.Find(c.Context(), "a")
	c.wantError("find", err, wire.ErrCorrupt)
	_, err = c.Put(c.Context(), "a", strings.NewReader("x"), objects.PutOptions{Condition: objects.Condition{IfAbsent: true}})
	c.wantError("put if absent", err, wire.ErrPrecondition)

	page, err := c.List(c.Context(), objects.ListOptions{})
	if err != nil || page.Objects[0].Size != buckettest.BodySize || page.Objects[0].Modified.IsZero() {
		c.Errorf("got %+v, %v; want the size and the time, by which recordings are trimmed", page, err)
	}
}

func testMarkEnds(c checked) {
	keys := []objects.Key{"deleted", "expired", "expired row", "large", "small"}
	c.put(buckettest.BodySize, "deleted", "expired", "large", "small")
	c.put(10, "expired row")
	c.exec("UPDATE data_table SET data = ?", "other data")
	for _, key := range keys {
		if key != "expired row" {
			c.Damage(c.T, string(key))
		}
		c.wantError("read", c.read(key), wire.ErrCorrupt)
	}
	c.wantMarked(keys...)

	c.must(c.Delete(c.Context(), "deleted", objects.Condition{}))
	c.put(buckettest.BodySize, "large")
	c.put(10, "small")
	c.must(errors.Join(c.read("large"), c.read("small")))

	// Only the column can be changed here, and the sweep goes by it if the metadata is damaged.
	c.DamageMetadata(c.T, "expired")
	c.DamageMetadata(c.T, "expired row")
	c.exec("UPDATE framedb_objects SET expires = 1 WHERE SUBSTR(k, 1, 7) = ?", "expired")
	_, err := c.Sweep(c.Context(), objects.SweepAges{})
	c.must(err)
	c.wantMarked()
}

func testLateMark(c checked) {
	c.put(buckettest.BodySize, "a")
	c.Damage(c.T, "a")

	replace := sync.OnceFunc(func() { c.put(buckettest.BodySize, "a") })
	c.beforeOpen(func(s bodies.Section) error {
		if s.Doubt {
			replace()
		}
		return nil
	})
	c.wantError("the read of the former version", c.read("a"), wire.ErrConflict)
	c.must(c.read("a"))
	c.wantMarked()
}

func testUnseenIsNotMarked(c checked) {
	c.put(buckettest.BodySize, "a", "b", "c")
	c.put(10, "small")

	c.must(os.Rename(c.Dir.Path(), c.Dir.Path()+"-unmounted"))
	c.wantError("a read without the disk", c.read("a"), wire.ErrUnavailable)
	report := c.check()
	if report.Objects != 1 || report.Unchecked != 3 || report.Damaged != 0 || !strings.Contains(report.StraysUnchecked, "mount their disk") {
		c.Errorf("got %+v, want three unchecked objects and one intact one", report)
	}
	c.wantError("the report", report.Err(), wire.ErrUnavailable)
	c.must(os.Rename(c.Dir.Path()+"-unmounted", c.Dir.Path()))

	ctx, cancel := context.WithCancel(c.Context())
	c.beforeOpen(func(bodies.Section) error {
		cancel()
		return nil
	})
	_, err := checks.Check(ctx, c.Catalog, c.Dir, func(wire.BackupProgress) {})
	c.wantError("a canceled check", err, context.Canceled)
	c.wantMarked()
}

// silentCatalog has a store that was waited for in vain.
type silentCatalog struct {
	bodies.Checker
	waits int
}

func (s *silentCatalog) Verify(ctx context.Context, e bodies.Entry, progress func(int64)) error {
	if !e.HasBody {
		return s.Checker.Verify(ctx, e, progress)
	}

	s.waits++
	return &wire.Error{Code: wire.CodeUnavailable, Message: "the store does not answer", RetryAfter: time.Second}
}

func testSilentStore(c checked) {
	c.put(bodies.MaxInline+1, "a", "b", "c", "d")
	c.put(10, "small")

	silent := &silentCatalog{Checker: c.Catalog}
	report, err := checks.Check(c.Context(), silent, nil, func(wire.BackupProgress) {})
	if err != nil || silent.waits != 2 || report.Unchecked != 4 || report.Objects != 1 || report.StraysUnchecked == "" {
		c.Errorf("got %+v, %v after %d waits; want four unchecked objects after two waits", report, err, silent.waits)
	}
}

func testCheckNamesAllKinds(c checked) {
	c.put(buckettest.BodySize, "bit", "gone", "intact", "metadata", "short", "sums")
	c.put(10, "row", "small")
	c.put(0, "empty")

	var metadata []byte
	c.must(c.DB.QueryRow("SELECT meta FROM framedb_objects WHERE k = ?", "metadata").Scan(&metadata))
	sums := c.NameOf(c.T, "sums")
	c.Damage(c.T, "bit")
	c.DamageMetadata(c.T, "metadata")
	c.must(errors.Join(os.Remove(c.PathOf(c.T, "gone")), os.Chmod(c.PathOf(c.T, "short"), 0o600), os.Truncate(c.PathOf(c.T, "short"), 5)))
	c.exec("DELETE FROM framedb_chunks WHERE version = ?", sums[:])
	c.exec("UPDATE data_table SET data = ? WHERE `key` = ?", "other data", "row")

	for range 2 {
		report := c.check()
		if report.Damaged != 6 || len(report.FirstDamaged) != 6 || report.Objects != 3 || report.Bytes != buckettest.BodySize+10 || report.Strays != 0 {
			c.Errorf("got %+v, want six damaged objects, three intact ones and no stray", report)
		}
		c.wantError("the report", report.Err(), wire.ErrCorrupt)
		c.wantMarked("bit", "gone", "metadata", "row", "short", "sums")
	}

	c.Damage(c.T, "bit") // undoes it
	c.exec("UPDATE framedb_objects SET meta = ? WHERE k = ?", metadata, "metadata")
	c.exec("UPDATE data_table SET data = ? WHERE `key` = ?", testkit.Noise("row", 10), "row")
	if report := c.check(); report.Mended != 3 || report.Damaged != 3 {
		c.Errorf("got %+v, want three mended objects", report)
	}
	c.wantMarked("gone", "short", "sums")
	c.must(errors.Join(c.read("bit"), c.read("metadata"), c.read("row")))
}

func testStrays(c checked) {
	c.put(buckettest.BodySize, "kept", "deleted")
	c.must(c.Delete(c.Context(), "deleted", objects.Condition{}))
	_, err := c.Store.Hidden().Put(c.Context(), "part", bytes.NewReader(make([]byte, buckettest.BodySize)), objects.PutOptions{TTL: time.Hour})
	c.must(err)

	strays := []string{filepath.Join(c.Dir.Path(), "00", strings.Repeat("0", 32)), filepath.Join(c.Dir.Path(), "ff", "notes")}
	for _, path := range strays {
		c.must(os.WriteFile(path, []byte("12345"), 0o444))
	}

	var report wire.BucketCheck
	c.hooks.OnWrite = func(write func() error) error {
		err := write()
		report = c.check()
		return err
	}
	c.put(buckettest.BodySize, "on its way")

	if !slices.Equal(report.FirstStrays, strays) || report.Strays != 2 || report.StrayBytes != 10 || report.Err() != nil {
		c.Errorf("got %+v, want only the strays %q", report, strays)
	}
	if files := buckettest.Bodies(c.T, c.Dir.Path()); len(files) != 5 {
		c.Errorf("got the files %q, want that all five are kept", files)
	}
}

func testRecount(c checked) {
	c.put(buckettest.BodySize, "damaged")
	c.put(10, "small")
	c.DamageMetadata(c.T, "damaged")
	c.must(c.Delete(c.Context(), "damaged", objects.Condition{}))

	var work sync.WaitGroup
	for i := range 4 {
		work.Go(func() {
			_, recountErr := c.Catalog.Recount(c.Context())
			_, putErr := c.Put(c.Context(), objects.Key(fmt.Sprint(i)), strings.NewReader("x"), objects.PutOptions{})
			if err := errors.Join(recountErr, putErr); err != nil {
				c.Error(err)
			}
		})
	}
	work.Wait()

	if used, err := c.Backend.Usage(c.Context()); used != 14 || err != nil {
		c.Errorf("got %d bytes, %v; want 14", used, err)
	}
	c.exec("UPDATE framedb_usage SET bytes = bytes - 3 WHERE slot = 5")
	if first, second := c.check(), c.check(); first.Correction != 3 || second.Correction != 0 {
		c.Errorf("got the corrections %d and %d, want 3 and 0", first.Correction, second.Correction)
	}
}

// step returns the keys that a step of the slow check has read.
func (c checked) step(days int) (keys string, err error) {
	err = checks.CheckSlowly(c.Context(), c.Catalog, time.Duration(days)*24*time.Hour, func(e bodies.Entry, _ error) { keys += string(e.Key) })
	return keys, err
}

func testSlowPace(c checked) {
	if keys, err := c.step(1); keys != "" || err != nil {
		c.Errorf("got %q, %v in an empty bucket, want nothing", keys, err)
	}

	// Each step is a call without any memory, as after a restart.
	c.put(100, "a", "c")
	c.put(400, "b")
	var got []string
	for range 12 {
		keys, err := c.step(5)
		c.must(err)
		got = append(got, keys)
	}

	if want := slices.Repeat([]string{"a", "b", "", "", "", "c"}, 2); !slices.Equal(got, want) {
		c.Errorf("got %q in steps of five days, want %q", got, want)
	}
	if keys, err := c.step(10_000); keys != "abc" || err != nil {
		c.Errorf("got %q, %v after years, want one pass", keys, err)
	}
}

func testSlowFaults(c checked) {
	c.put(buckettest.BodySize, "a", "b", "c")
	c.Damage(c.T, "c")

	unreadable := c.NameOf(c.T, "a")
	c.beforeOpen(func(s bodies.Section) error {
		if !s.Check {
			c.Error("got a read that a cache may serve, want Check")
		}
		if s.Name == unreadable {
			return wire.Errorf(wire.CodeUnavailable, "permission denied")
		}
		return nil
	})

	_, err := c.step(30)
	c.wantError("the first step", err, wire.ErrUnavailable)
	if keys, err := c.step(19); keys != "bc" || err != nil {
		c.Errorf("got %q, %v; want that it goes on behind the unreadable object", keys, err)
	}
	c.wantMarked("c")
}

// No other program writes into a bucket, so its changed row must not return as a foreign object.
func testChangedRowExpires(c checked) {
	_, err := c.Put(c.Context(), "a", strings.NewReader("right"), objects.PutOptions{TTL: time.Millisecond})
	c.must(err)
	c.exec("UPDATE data_table SET data = ?", "wrong")

	testkit.Until(c.T, "the object expires", testkit.Holds(func() bool {
		swept, err := c.Sweep(c.Context(), objects.SweepAges{Quick: true})
		return err == nil && swept.Expired == 1
	}))
	c.wantError("read", c.read("a"), wire.ErrNotFound)
}
