package backup_test

import (
	"bytes"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/transfer/backup"
)

// sampleObjects returns objects with sizes around every limit.
func sampleObjects(large int64) map[objects.Key][]byte {
	all := map[objects.Key][]byte{}
	for _, n := range []int64{0, 1, 700, 1<<20 - 1, 1 << 20, 1<<20 + 1, backup.PieceSize - 1, backup.PieceSize, backup.PieceSize + 1, large} {
		key := objects.Key(fmt.Sprintf("sizes/%d", n))
		all[key] = content(string(key), n)
	}
	all["ünï ∂ 日本/%2e%2e?*[a]"] = []byte("odd key")
	all["same/1"] = content("same", 9<<20)
	all["same/2"] = all["same/1"]
	return all
}

// TestBackupRoundTripsBetweenBackends backs up either backend and restores into either, itself
// included.
func TestBackupRoundTripsBetweenBackends(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s3 := startS3(t)
	repo := open(t, target(s3))
	sql, sql2 := newSQL(t), newSQL(t)
	mem, _ := newRedis(t)
	mem2, _ := newRedis(t)
	mem3, _ := newRedis(t)
	for i, c := range []struct {
		desc     string
		from, to *objects.Store
		large    int64
	}{
		{"memory to storage", mem, sql, 64 << 20},
		{"storage to memory", sql2, mem2, 17 << 20},
		{"memory to memory", mem3, mem2, 17 << 20},
		{"storage to storage", sql2, sql, 17 << 20},
	} {
		id := wire.FrameDBID(fmt.Sprint("roundtrip-", i))
		all := sampleObjects(c.large)
		user := map[string]string{"camera": "7", "note": "ä b"}
		ttl := time.Duration(3+i) * time.Hour // so that an earlier case's objects differ from the backup
		for key, data := range all {
			put(t, c.from, key, data, objects.PutOptions{ContentType: "image/png", User: user, TTL: ttl})
		}
		var p progressRecorder
		report, err := repo.Backup(t.Context(), id, c.from, backup.Options{Name: "one", Progress: p.report})
		if err != nil {
			t.Fatalf("%s: %v", c.desc, err)
		}
		if report.Objects != int64(len(all)) || p.last.Objects != p.last.TotalObjects || p.last.Bytes != p.last.TotalBytes || p.last.Bytes != report.Bytes {
			t.Errorf("%s: %+v, progress %+v", c.desc, report, p.last)
		}
		again, err := repo.Backup(t.Context(), id, c.from, backup.Options{Name: "two"})
		if err != nil || again.Sent != 0 || again.Objects != report.Objects {
			t.Errorf("%s again: %+v, %v", c.desc, again, err)
		}
		p = progressRecorder{}
		restored, err := repo.Restore(t.Context(), id, "two", c.to, backup.RestoreOptions{Overwrite: true, Progress: p.report})
		if err != nil {
			t.Fatalf("%s: %v", c.desc, err)
		}
		if restored.Objects+restored.Same != report.Objects || p.last.Bytes != report.Bytes || p.last.TotalBytes != report.Bytes {
			t.Errorf("%s: %+v, progress %+v", c.desc, restored, p.last)
		}
		for key, data := range all {
			info := expect(t, c.to, key, data)
			original, err := c.from.Stat(t.Context(), key)
			if err != nil || original.Expires.IsZero() {
				t.Fatalf("%s: %+v, %v", c.desc, original, err)
			}
			if info.ContentType != "image/png" || !maps.Equal(info.User, user) || !info.Expires.Equal(original.Expires) {
				t.Errorf("%s: got %+v, want it like %+v", c.desc, info, original)
			}
		}
		if v, err := repo.Verify(t.Context(), id, "two", backup.VerifyOptions{}); err != nil || v.Objects != report.Objects {
			t.Errorf("%s: %+v, %v", c.desc, v, err)
		}
	}
}

// A backup of Redis includes the strings that other programs wrote, but no other types.
func TestBackupIncludesForeignStrings(t *testing.T) {
	t.Parallel()
	s3 := startS3(t)
	repo := open(t, target(s3))
	store, rdb := newRedis(t)
	frame := content("frame", 300_000)
	rdb.MSet(t.Context(), "camera-001?0?0__7__608x608", frame, "ref__camera-001?0?0__7", 2, "bad key ", "x")
	rdb.RPush(t.Context(), "queue", "a")
	put(t, store, "object", []byte("mine"), objects.PutOptions{})
	report := mustBackUp(t, repo, store, "whole")
	if report.Objects != 3 || report.Skipped != 1 || report.FirstSkipped[0].Key != "bad key " {
		t.Errorf("%+v", report)
	}
	rdb.Set(t.Context(), "object", "thei", 0) // same length, so a listing misses the change
	if report := mustBackUp(t, repo, store, "changed"); report.Sent != 4 {
		t.Errorf("%+v", report)
	}

	to, rdb2 := newRedis(t)
	restore(t, repo, "changed", to, backup.RestoreOptions{})
	if got, err := rdb2.Get(t.Context(), "camera-001?0?0__7__608x608").Bytes(); err != nil || !bytes.Equal(got, frame) {
		t.Errorf("%d bytes, %v", len(got), err)
	}
	if n, err := rdb2.Decr(t.Context(), "ref__camera-001?0?0__7").Result(); n != 1 || err != nil {
		t.Errorf("count %d, %v", n, err)
	}
	expect(t, to, "object", []byte("thei"))
	if again := restore(t, repo, "changed", store, backup.RestoreOptions{}); again.Same != 3 {
		t.Errorf("into itself: %+v", again)
	}
}

func TestSelectionLimitsBackupAndRestore(t *testing.T) {
	t.Parallel()
	s3 := startS3(t)
	repo := open(t, target(s3))
	store, _ := newRedis(t)
	to, _ := newRedis(t)
	for _, k := range []objects.Key{"a/1", "a/2", "ab", "b/1", "b/2", "c"} {
		put(t, store, k, []byte(k), objects.PutOptions{})
	}
	opts := backup.Options{Name: "some", Selection: backup.Selection{Prefixes: []string{"a", "a/"}, Keys: []objects.Key{"c", "a/1", "c"}}}
	report, err := repo.Backup(t.Context(), source, store, opts)
	if err != nil || report.Objects != 4 {
		t.Fatalf("%+v, %v", report, err)
	}
	got := restore(t, repo, "some", to, backup.RestoreOptions{Selection: backup.Selection{Prefixes: []string{"a/"}, Keys: []objects.Key{"c"}}})
	if got.Objects != 3 {
		t.Errorf("%+v", got)
	}
	absent(t, to, "ab")
	absent(t, to, "b/1")

	opts = backup.Options{Name: "missing", Selection: backup.Selection{Keys: []objects.Key{"c", "nothing"}}}
	_, err = repo.Backup(t.Context(), source, store, opts)
	wantCode(t, "a key that is not there", err, wire.CodeNotFound, "")
	_, err = repo.Restore(t.Context(), source, "some", to, backup.RestoreOptions{Selection: backup.Selection{Keys: []objects.Key{"ab", "b/1"}}})
	wantCode(t, "a key that is not in the backup", err, wire.CodeNotFound, "keys")
	absent(t, to, "ab") // nothing was changed
	if got := names(t, repo); len(got) != 1 {
		t.Errorf("backups: %v", got)
	}
}

// Existing objects are kept, unless Overwrite is set.
func TestRestoreKeepsExistingObjects(t *testing.T) {
	t.Parallel()
	s3 := startS3(t)
	repo := open(t, target(s3))
	from, _ := newRedis(t)
	for _, to := range []*objects.Store{newSQL(t), from} {
		put(t, from, "same", []byte("s"), objects.PutOptions{})
		put(t, from, "differs", []byte("old"), objects.PutOptions{})
		put(t, from, "type", []byte("t"), objects.PutOptions{ContentType: "a/b"})
		put(t, from, "missing", []byte("m"), objects.PutOptions{})
		if to == from {
			if err := repo.Delete(t.Context(), source, "one"); err != nil {
				t.Fatal(err)
			}
		}
		mustBackUp(t, repo, from, "one")
		put(t, to, "same", []byte("s"), objects.PutOptions{})
		put(t, to, "differs", []byte("new"), objects.PutOptions{})
		put(t, to, "type", []byte("t"), objects.PutOptions{ContentType: "c/d"})
		put(t, to, "extra", []byte("e"), objects.PutOptions{})
		if err := to.Delete(t.Context(), "missing", objects.Condition{}); err != nil && wire.CodeOf(err) != wire.CodeNotFound {
			t.Fatal(err)
		}
		got := restore(t, repo, "one", to, backup.RestoreOptions{})
		if got.Objects != 1 || got.Same != 1 || got.Kept != 2 || len(got.FirstKept) != 2 {
			t.Errorf("if absent: %+v", got)
		}
		expect(t, to, "differs", []byte("new"))
		got = restore(t, repo, "one", to, backup.RestoreOptions{Overwrite: true})
		if got.Objects != 2 || got.Same != 2 || got.Kept != 0 {
			t.Errorf("overwrite: %+v", got)
		}
		expect(t, to, "differs", []byte("old"))
		expect(t, to, "extra", []byte("e"))
		if info := expect(t, to, "type", []byte("t")); info.ContentType != "a/b" {
			t.Errorf("%+v", info)
		}
	}
}

func TestRestoreHonorsExpiry(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s3 := startS3(t)
	repo := open(t, target(s3))
	store, rdb := newRedis(t)
	put(t, store, "long", []byte("l"), objects.PutOptions{TTL: time.Hour})
	name := backup.Name("")
	for ttl := time.Second; ; ttl *= 2 { // long enough for the backup to have it
		put(t, store, "short", []byte("s"), objects.PutOptions{TTL: ttl})
		name = backup.Name(fmt.Sprint("in-", ttl))
		if report := mustBackUp(t, repo, store, name); report.Objects == 2 {
			break
		}
	}
	testkit.Until(t, "the object expires", func() error {
		if n := rdb.Exists(t.Context(), "short").Val(); n != 0 {
			return fmt.Errorf("it is there")
		}
		return nil
	})
	to := newSQL(t)
	if got := restore(t, repo, name, to, backup.RestoreOptions{}); got.Objects != 1 || got.Expired != 1 {
		t.Errorf("%+v", got)
	}
	absent(t, to, "short")
	if got := restore(t, repo, name, to, backup.RestoreOptions{IgnoreExpiry: true, Overwrite: true}); got.Objects != 2 {
		t.Errorf("%+v", got)
	}
	for _, k := range []objects.Key{"short", "long"} {
		if info, err := to.Stat(t.Context(), k); err != nil || !info.Expires.IsZero() {
			t.Errorf("%+v, %v", info, err)
		}
	}
}
