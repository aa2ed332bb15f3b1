package backup_test

import (
	"bytes"
	"database/sql"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/transfer/backup"
)

// Bytes that S3 returns damaged are never restored, and the error names the object.
func TestRestoreRejectsCorruptBytes(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s3 := startS3(t)
	repo := open(t, target(s3))
	store, _ := newRedis(t)
	put(t, store, "bad", content("bad", backup.PieceSize+1000), objects.PutOptions{})
	put(t, store, "good", []byte("good"), objects.PutOptions{})
	mustBackUp(t, repo, store, "one")
	sum := objects.SumOf(content("bad", backup.PieceSize+1000)[backup.PieceSize:]).String()
	second := s3.Keys(bucket, sum[:2]+"/"+sum[2:])
	if len(second) != 1 {
		t.Fatalf("pieces: %v", second)
	}
	whole := s3.Read(bucket, second[0])
	if len(whole) != 1000 {
		t.Fatalf("%d bytes", len(whole))
	}
	for desc, damage := range map[string]func(){
		"a wrong byte": func() { flip(s3, second[0], 500) },
		"cut":          func() { s3.Write(bucket, second[0], whole[:999]) },
		"longer":       func() { s3.Write(bucket, second[0], append(bytes.Clone(whole), 0)) },
		"gone":         func() { s3.Remove(bucket, second[0]) },
	} {
		damage()
		to, _ := newRedis(t)
		put(t, to, "bad", []byte("before"), objects.PutOptions{})
		_, err := repo.Restore(t.Context(), source, "one", to, backup.RestoreOptions{Overwrite: true})
		wantCode(t, desc, err, wire.CodeCorrupt, "")
		if err != nil && !strings.Contains(err.Error(), `"bad"`) {
			t.Errorf("%s: the error does not name the object: %v", desc, err)
		}
		expect(t, to, "bad", []byte("before"))
		v, err := repo.Verify(t.Context(), source, "one", backup.VerifyOptions{})
		wantCode(t, desc+", verify", err, wire.CodeCorrupt, "")
		if v.Damaged != 1 || v.Objects != 1 || v.FirstDamaged[0].Key != "bad" {
			t.Errorf("%s: %+v", desc, v)
		}
		if got, err := repo.Restore(t.Context(), source, "one", to, backup.RestoreOptions{Selection: backup.Selection{Keys: []objects.Key{"good"}}}); err != nil || got.Objects+got.Same != 1 {
			t.Errorf("%s, the other object: %+v, %v", desc, got, err)
		}
		s3.Write(bucket, second[0], whole)
	}
}

// TestTruncatedPieceIsUploadedAgain: a piece that is shorter than its name says is not used again;
// the next backup sends it anew.
func TestTruncatedPieceIsUploadedAgain(t *testing.T) {
	t.Parallel()
	s3 := startS3(t)
	repo := open(t, target(s3))
	store, _ := newRedis(t)
	put(t, store, "o", content("o", 1000), objects.PutOptions{})
	mustBackUp(t, repo, store, "one")
	sum := objects.SumOf(content("o", 1000)).String()
	piece := s3.Keys(bucket, sum[:2]+"/"+sum[2:])[0]
	s3.Write(bucket, piece, s3.Read(bucket, piece)[:999])
	if report := mustBackUp(t, repo, store, "two"); report.Sent != 1000 {
		t.Errorf("%+v", report)
	}
	verify(t, repo, "two")
}

// Damage anywhere in a manifest is detected, and a sweep then deletes nothing.
func TestManifestDamageIsDetected(t *testing.T) {
	t.Parallel()
	s3 := startS3(t)
	repo := open(t, target(s3))
	store, _ := newRedis(t)
	to, _ := newRedis(t)
	put(t, store, "o", []byte("some bytes"), objects.PutOptions{})
	mustBackUp(t, repo, store, "one")
	head := s3.Keys(bucket, "/backups/one")[0]
	text := s3.Read(bucket, head)
	for at := 0; at < len(text); at += 7 {
		flip(s3, head, at)
		_, err := repo.Restore(t.Context(), source, "one", to, backup.RestoreOptions{})
		wantCode(t, "a wrong head", err, wire.CodeCorrupt, "")
		flip(s3, head, at)
	}
	flip(s3, head, len(text)/2)
	if all, err := repo.List(t.Context(), source); err != nil || len(all) != 1 || all[0].Damaged == "" {
		t.Errorf("list: %+v, %v", all, err)
	}
	_, err := repo.SweepAfter(t.Context(), source, 0, 0)
	wantCode(t, "sweep", err, wire.CodeCorrupt, "")
	flip(s3, head, len(text)/2)

	var body string // the piece that is not the object's
	for _, f := range s3.Keys(bucket, "/data/") {
		if string(s3.Read(bucket, f)) != "some bytes" {
			body = f
		}
	}
	flip(s3, body, 20)
	_, err = repo.Restore(t.Context(), source, "one", to, backup.RestoreOptions{})
	wantCode(t, "a wrong body", err, wire.CodeCorrupt, "")
	_, err = repo.SweepAfter(t.Context(), source, 0, 0)
	wantCode(t, "sweep", err, wire.CodeCorrupt, "")
	absent(t, to, "o")
	if err := repo.Delete(t.Context(), source, "one"); err != nil {
		t.Errorf("delete: %v", err)
	}
	for range 2 {
		if _, err := repo.SweepAfter(t.Context(), source, 0, 0); err != nil {
			t.Errorf("sweep: %v", err)
		}
	}
	if left := s3.Keys(bucket, "/data/"); len(left) != 0 {
		t.Errorf("left: %v", left)
	}
}

// An unreadable object fails the backup, unless SkipDamaged is set.
func TestBackupFailsOnDamagedSource(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s3 := startS3(t)
	repo := open(t, target(s3))
	store, rdb := newRedis(t)
	put(t, store, "bad", content("bad", 70<<20), objects.PutOptions{})
	put(t, store, "good", []byte("good"), objects.PutOptions{})
	part := rdb.Keys(t.Context(), "framedb:part:*:1").Val()
	if len(part) != 1 {
		t.Fatalf("parts: %v", part)
	}
	rdb.SetRange(t.Context(), part[0], 99, "damage")
	_, err := repo.Backup(t.Context(), source, store, backup.Options{Name: "one"})
	wantCode(t, "a damaged object", err, wire.CodeCorrupt, "")
	if err != nil && !strings.Contains(err.Error(), `"bad"`) {
		t.Errorf("the error does not name the object: %v", err)
	}
	if got := names(t, repo); got != nil {
		t.Errorf("backups: %v", got)
	}
	report, err := repo.Backup(t.Context(), source, store, backup.Options{Name: "one", SkipDamaged: true})
	if err != nil || report.Objects != 1 || report.Skipped != 1 || report.FirstSkipped[0].Key != "bad" {
		t.Errorf("%+v, %v", report, err)
	}
}

func TestBackupTakesNoRowThatIsCutOff(t *testing.T) {
	t.Parallel()
	repo, dsn := open(t, target(startS3(t))), mysqltest.Start(t).Database()
	store, whole := sqlAt(t, dsn), content("row", 50_000)
	put(t, store, "row", whole, objects.PutOptions{})
	mustBackUp(t, repo, store, "before")

	db, err := sql.Open("mysql", dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.Exec("UPDATE data_table SET data = LEFT(data, 16330)"); err != nil {
		t.Fatal(err)
	}

	_, err = repo.Backup(t.Context(), source, store, backup.Options{Name: "failed"})
	wantCode(t, "a row that is cut off", err, wire.CodeCorrupt, "")
	report, err := repo.Backup(t.Context(), source, store, backup.Options{Name: "after", SkipDamaged: true})
	if err != nil || report.Objects != 0 || report.SkippedDamaged != 1 {
		t.Errorf("got %+v, %v; want one damaged object skipped", report, err)
	}

	byKey := backup.Options{Name: "by-key", Selection: backup.Selection{Keys: []objects.Key{"row"}}}
	_, err = repo.Backup(t.Context(), source, store, byKey)
	wantCode(t, "a row that is cut off, by its key", err, wire.CodeCorrupt, "")

	byKey.SkipDamaged = true
	report, err = repo.Backup(t.Context(), source, store, byKey)
	if err != nil || report.Objects != 0 || report.SkippedDamaged != 1 {
		t.Errorf("by its key: got %+v, %v; want one damaged object skipped", report, err)
	}

	restore(t, repo, "before", store, backup.RestoreOptions{})
	expect(t, store, "row", whole)
}

func TestBackupSkipsDamagedMetadataOnlyOnRequest(t *testing.T) {
	t.Parallel()
	repo := open(t, target(startS3(t)))
	store, rdb := newRedis(t)
	for _, key := range []objects.Key{"a", "bad", "c", "worse"} {
		put(t, store, key, []byte(key), objects.PutOptions{})
	}
	rdb.HSet(t.Context(), wire.ObjectPrefix+"bad", "size", "?")
	rdb.Set(t.Context(), wire.ObjectPrefix+"worse", "no hash", 0)

	_, err := repo.Backup(t.Context(), source, store, backup.Options{Name: "failed"})
	wantCode(t, "a backup that would lack two objects", err, wire.CodeCorrupt, "")

	r, err := repo.Backup(t.Context(), source, store, backup.Options{Name: "one", SkipDamaged: true})
	if err != nil || r.Objects != 2 || r.SkippedDamaged != 2 || len(r.FirstSkipped) != 2 {
		t.Errorf("got %+v and %v, want two objects, and the names of the two others", r, err)
	}
}
