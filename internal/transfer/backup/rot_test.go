package backup_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
	"github.com/framedb/framedb/internal/transfer/backup"
)

// shelf is the backup "one" of numbered objects, behind a proxy.
type shelf struct {
	s3    *s3test.Server
	proxy *s3test.Proxy
	repo  *backup.Repository
	store *objects.Store
}

const shelved = 12

// unreadable is the code of a server's error that the S3 client does not repeat for many seconds.
const unreadable = "Unreadable"

func shelfKey(i int) objects.Key { return objects.Key(fmt.Sprintf("o%02d", i)) }
func shelfData(i int) []byte     { return content(string(shelfKey(i)), 1000) }

func newShelf(t *testing.T) shelf {
	s := shelf{s3: startS3(t)}
	s.proxy = s.s3.Proxy()
	at := target(s.s3)
	at.Endpoint = s.proxy.Endpoint
	s.repo = open(t, at)

	s.store, _ = newRedis(t)
	for i := range shelved {
		put(t, s.store, shelfKey(i), shelfData(i), objects.PutOptions{})
	}
	mustBackUp(t, s.repo, s.store, "one")
	return s
}

func pieceOf(s3 *s3test.Server, data []byte) string {
	sum := objects.SumOf(data).String()
	return s3.Keys(bucket, sum[:2]+"/"+sum[2:])[0]
}

// refuse lets one method fail for one key.
func (s shelf) refuse(method, key string, status int, code string) {
	s.proxy.Fail(func(w http.ResponseWriter, r *http.Request) bool {
		matches := r.Method == method && strings.HasSuffix(r.URL.Path, key)
		if matches {
			s3test.Refuse(w, status, code, "refused")
		}
		return matches
	})
}

func TestRestoreGoesOnBehindARottenPiece(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(s shelf, key string){
		"a wrong byte":     func(s shelf, key string) { flip(s.s3, key, 5) },
		"a missing piece":  func(s shelf, key string) { s.s3.Remove(bucket, key) },
		"a server's error": func(s shelf, key string) { s.refuse("GET", key, http.StatusNotImplemented, unreadable) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShelf(t)
			damage(s, pieceOf(s.s3, shelfData(1)))

			to, _ := newRedis(t)
			got, err := s.repo.Restore(t.Context(), source, "one", to, backup.RestoreOptions{Parallel: 1})
			wantCode(t, "the restore", err, wire.CodeCorrupt, "")
			if got.Objects != shelved-1 || got.Lost != 1 || got.FirstLost[0].Key != shelfKey(1) {
				t.Fatalf("got %+v, want all but %s", got, shelfKey(1))
			}

			// The next backup uploads the piece again, and that mends the restore of the first one.
			if report := mustBackUp(t, s.repo, s.store, "two"); report.Sent != 1000 {
				t.Errorf("got %d bytes uploaded, want the piece's 1000", report.Sent)
			}
			restore(t, s.repo, "one", to, backup.RestoreOptions{})
			expect(t, to, shelfKey(1), shelfData(1))
		})
	}
}

func TestVerifyTakesManyFailingPiecesForAnOutage(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s := newShelf(t)
	for i := shelved; i < 2*shelved; i++ {
		put(t, s.store, shelfKey(i), shelfData(i), objects.PutOptions{})
	}
	mustBackUp(t, s.repo, s.store, "two")

	s.proxy.Fail(func(w http.ResponseWriter, r *http.Request) bool {
		isOfObject := r.Method == http.MethodGet && strings.Contains(r.URL.Path, "-1000-")
		if isOfObject {
			s3test.Refuse(w, http.StatusNotImplemented, unreadable, "")
		}
		return isOfObject
	})
	verified, err := s.repo.Verify(t.Context(), source, "two", backup.VerifyOptions{Parallel: 1})
	wantCode(t, "the verification", err, wire.CodeUnavailable, "endpoint")
	if verified.Damaged != 0 || len(verified.FirstDamaged) != 0 {
		t.Errorf("got %d damaged objects, want none", verified.Damaged)
	}

	to, _ := newRedis(t)
	restored, err := s.repo.Restore(t.Context(), source, "two", to, backup.RestoreOptions{})
	wantCode(t, "the restore", err, wire.CodeUnavailable, "endpoint")
	if restored.Lost != 0 || len(restored.FirstLost) != 0 {
		t.Errorf("got %d lost objects, want none", restored.Lost)
	}

	if marks := s.s3.Keys(bucket, "/marks/"); len(marks) != 0 {
		t.Errorf("got the marks %v, want none", marks)
	}
}

func TestVerifyMarksWrongBytesThatItHasSeenBeforeAnOutage(t *testing.T) {
	t.Parallel()
	s := newShelf(t)
	for i := range shelved {
		flip(s.s3, pieceOf(s.s3, shelfData(i)), 5)
	}

	// Each piece is read twice. The second one gets errors, and at the third the server stops listing too.
	var reads atomic.Int64
	s.proxy.Fail(func(w http.ResponseWriter, r *http.Request) bool {
		fails := strings.HasSuffix(r.URL.Query().Get("prefix"), "/backups/") && reads.Load() > 4
		if strings.Contains(r.URL.Path, "-1000-") {
			fails = reads.Add(1) > 2
		}
		if fails {
			s3test.Refuse(w, http.StatusNotImplemented, unreadable, "")
		}
		return fails
	})
	_, err := s.repo.Verify(t.Context(), source, "one", backup.VerifyOptions{Parallel: 1})
	wantCode(t, "the verification", err, wire.CodeUnavailable, "endpoint")

	marks := s.s3.Keys(bucket, "/marks/")
	if len(marks) != 1 || strings.Count(string(s.s3.Read(bucket, marks[0])), "-1000-") != 1 {
		t.Errorf("got the marks %v, want one that has only the first piece", marks)
	}
}

func TestVerifyMarksNothingWhileTheServerDoesNotList(t *testing.T) {
	t.Parallel()
	s := newShelf(t)
	s.proxy.Fail(func(w http.ResponseWriter, r *http.Request) bool {
		fails := strings.Contains(r.URL.Path, "-1000-") || strings.HasSuffix(r.URL.Query().Get("prefix"), "/backups/")
		if fails {
			s3test.Refuse(w, http.StatusNotImplemented, unreadable, "")
		}
		return fails
	})

	_, err := s.repo.Verify(t.Context(), source, "one", backup.VerifyOptions{})
	wantCode(t, "the verification", err, wire.CodeUnavailable, "endpoint")
	if marks := s.s3.Keys(bucket, "/marks/"); len(marks) != 0 {
		t.Errorf("got the marks %v, want none", marks)
	}
}

func TestVerifyMarksEachRottenPiece(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s := newShelf(t)
	large := content("large", backup.PieceSize+1000)
	put(t, s.store, "large", large, objects.PutOptions{})
	mustBackUp(t, s.repo, s.store, "two")
	for _, part := range [][]byte{large[:backup.PieceSize], large[backup.PieceSize:]} {
		flip(s.s3, pieceOf(s.s3, part), 5)
	}

	for range 2 {
		_, err := s.repo.Verify(t.Context(), source, "two", backup.VerifyOptions{})
		wantCode(t, "the verification", err, wire.CodeCorrupt, "")
	}
	if marks := s.s3.Keys(bucket, "/marks/"); len(marks) != 1 {
		t.Errorf("got the marks %v, want one", marks)
	}

	// A sweep keeps the mark, and the pieces, which the user may still repair.
	if swept, err := s.repo.SweepAfter(t.Context(), source, 0, 0); err != nil || swept.Dropped != 0 {
		t.Errorf("got %+v and %v, want nothing dropped", swept, err)
	}
	mustBackUp(t, s.repo, s.store, "three")
	verify(t, s.repo, "three")
}

func TestRestoreGoesOnBehindARottenPartOfTheManifest(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s3 := startS3(t)
	repo := open(t, target(s3))
	store, _ := newRedis(t)

	// Empty objects have no pieces. JSON takes six bytes for a "<", so they fill two parts.
	const count = 110
	for i := range count {
		put(t, store, shelfKey(i), nil, objects.PutOptions{User: map[string]string{"a": strings.Repeat("<", 8000)}})
	}
	mustBackUp(t, repo, store, "one")

	parts := s3.Keys(bucket, "/data/")
	if len(parts) != 2 {
		t.Fatalf("got the pieces %v, want two", parts)
	}
	for _, part := range parts {
		flip(s3, part, 20)
		to, _ := newRedis(t)
		got, err := repo.Restore(t.Context(), source, "one", to, backup.RestoreOptions{})
		wantCode(t, "the restore", err, wire.CodeCorrupt, "")
		if got.Objects == 0 || got.Objects+got.Lost != count {
			t.Errorf("got %+v, want the objects of the other part", got)
		}

		// A key needs only the part that has it. A prefix may have keys in each part.
		page, err := to.List(t.Context(), objects.ListOptions{})
		if err != nil {
			t.Fatal(err)
		}
		key := page.Objects[0].Key
		to, _ = newRedis(t)
		got, err = repo.Restore(t.Context(), source, "one", to, backup.RestoreOptions{Selection: backup.Selection{Keys: []objects.Key{key}}})
		if err != nil || got.Objects != 1 || got.Lost != 0 {
			t.Errorf("got %+v and %v, want %s restored and nothing lost", got, err, key)
		}
		_, err = repo.Restore(t.Context(), source, "one", to, backup.RestoreOptions{Selection: backup.Selection{Prefixes: []string{string(key)}}})
		wantCode(t, "the restore of a prefix", err, wire.CodeCorrupt, "")

		flip(s3, part, 20)
	}
}

func TestBackupTakesNoRottenManifest(t *testing.T) {
	t.Parallel()
	s3 := startS3(t)
	repo := open(t, target(s3))
	store, _ := newRedis(t)
	put(t, store, "empty", nil, objects.PutOptions{})
	mustBackUp(t, repo, store, "one")

	flip(s3, s3.Keys(bucket, "/data/")[0], 20)
	mustBackUp(t, repo, store, "two")
	verify(t, repo, "two")
}

func TestBackupMarksARottenManifestForLaterBackups(t *testing.T) {
	t.Parallel()
	s3 := startS3(t)
	repo := open(t, target(s3))
	store, _ := newRedis(t)
	put(t, store, "empty", nil, objects.PutOptions{})
	mustBackUp(t, repo, store, "one")
	flip(s3, s3.Keys(bucket, "/data/")[0], 20)

	// Only the second backup reads the first manifest, and only the third has the same one.
	put(t, store, "brief", nil, objects.PutOptions{})
	mustBackUp(t, repo, store, "two")
	if err := store.Delete(t.Context(), "brief", objects.Condition{}); err != nil {
		t.Fatal(err)
	}
	mustBackUp(t, repo, store, "three")
	verify(t, repo, "three")
}

func TestSweepDeletesNothingOfABackupThatS3DeniesForAMoment(t *testing.T) {
	t.Parallel()
	for name, isDenied := range map[string]func(path string, readsOfHead int64) bool{
		"its head": func(path string, _ int64) bool { return strings.HasSuffix(path, "/backups/one") },
		"its manifest, and then its head": func(path string, readsOfHead int64) bool {
			return strings.Contains(path, "/data/") || strings.HasSuffix(path, "/backups/one") && readsOfHead > 1
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShelf(t)

			// A passing fault leaves a mark on an intact piece, which only the head protects from then on.
			s.refuse("GET", pieceOf(s.s3, shelfData(1)), http.StatusNotFound, "NoSuchKey")
			_, err := s.repo.Verify(t.Context(), source, "one", backup.VerifyOptions{})
			wantCode(t, "the verification", err, wire.CodeCorrupt, "")

			var readsOfHead atomic.Int64
			s.proxy.Fail(func(w http.ResponseWriter, r *http.Request) bool {
				if strings.HasSuffix(r.URL.Path, "/backups/one") {
					readsOfHead.Add(1)
				}
				denies := r.Method == http.MethodGet && isDenied(r.URL.Path, readsOfHead.Load())
				if denies {
					s3test.Refuse(w, http.StatusNotFound, "NoSuchKey", "")
				}
				return denies
			})
			swept, err := s.repo.SweepAfter(t.Context(), source, 0, 0)
			if wire.CodeOf(err) != wire.CodeUnavailable || swept != (backup.Swept{}) {
				t.Errorf("got %+v and %v, want unavailable, and no change", swept, err)
			}

			verify(t, open(t, target(s.s3)), "one")
		})
	}
}

func TestBackupsGoOnBesideADamagedMarkOrHead(t *testing.T) {
	t.Parallel()
	s := newShelf(t)
	s.s3.Write(bucket, "framedb/here/"+string(source)+"/marks/0123456789abcdef", []byte("rot\n"))
	mustBackUp(t, s.repo, s.store, "two")
	if _, err := s.repo.SweepAfter(t.Context(), source, 0, 0); err != nil || len(s.s3.Keys(bucket, "/marks/")) != 0 {
		t.Errorf("got %v, want a sweep that removes the mark", err)
	}

	s.refuse("GET", "/backups/one", http.StatusNotImplemented, unreadable)
	mustBackUp(t, s.repo, s.store, "three")
}

func TestSweepDoesNotAdviseToDeleteTheBackupOfALaterVersion(t *testing.T) {
	t.Parallel()
	s := newShelf(t)
	text := fmt.Appendf(nil, "{\"format\": %d}\n", backup.Format+1)
	s.s3.Write(bucket, s.s3.Keys(bucket, "/backups/one")[0], fmt.Appendf(text, "%v\n", objects.SumOf(text)))

	_, err := s.repo.Sweep(t.Context(), source)
	if got := fmt.Sprint(err); !strings.Contains(got, "upgrade") || strings.Contains(got, "delete") {
		t.Errorf("got %q, want the advice to upgrade, and no other", got)
	}
}

func TestSweepGoesOnBehindALockedPiece(t *testing.T) {
	t.Parallel()
	s := newShelf(t)
	if err := s.repo.Delete(t.Context(), source, "one"); err != nil {
		t.Fatal(err)
	}
	if _, err := s.repo.SweepAfter(t.Context(), source, 0, 0); err != nil {
		t.Fatal(err)
	}

	locked := s.s3.Keys(bucket, "/data/")[0]
	s.refuse("DELETE", locked, http.StatusForbidden, "AccessDenied")
	_, err := s.repo.SweepAfter(t.Context(), source, 0, 0)
	if left := s.s3.Keys(bucket, "/data/"); len(left) != 1 || !strings.Contains(fmt.Sprint(err), locked) {
		t.Errorf("got %v and %d pieces, want only the locked one, and its name", err, len(left))
	}
	if marks := s.s3.Keys(bucket, "/marks/"); len(marks) != 1 {
		t.Errorf("got the marks %v, want that of the locked piece", marks)
	}
}

func TestRetentionGoesOnBehindALockedBackup(t *testing.T) {
	t.Parallel()
	s := newShelf(t)
	job := backup.Job{Name: "planned", FrameDB: source, Store: s.store, Repository: s.repo, Keep: 1}
	locked := job.Name.At(time.Unix(1e9, 0))
	s.refuse("DELETE", string(locked), http.StatusForbidden, "AccessDenied")

	var err error
	for i := range int64(3) {
		job.Instant = time.Unix(1e9+i, 0)
		_, err = backup.Run(t.Context(), job)
	}
	if left := s.s3.Keys(bucket, "/backups/planned"); len(left) != 2 || !strings.Contains(fmt.Sprint(err), string(locked)) {
		t.Errorf("got %v and %v, want the locked backup with its name, and the newest", left, err)
	}
}

func TestRestoreByKeyRepairsDamageThatStatMisses(t *testing.T) {
	t.Parallel()
	repo := open(t, target(startS3(t)))
	store, rdb := newRedis(t)
	data := content("a", 100_000)
	put(t, store, "a", data, objects.PutOptions{})
	mustBackUp(t, repo, store, "one")

	rdb.SetRange(t.Context(), "a", 1234, "damage")
	restore(t, repo, "one", store, backup.RestoreOptions{Selection: backup.Selection{Keys: []objects.Key{"a"}}, Overwrite: true})
	expect(t, store, "a", data)
}
