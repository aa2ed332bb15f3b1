package backup_test

import (
	"bytes"
	"context"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redisstore"
	"github.com/framedb/framedb/internal/transfer/backup"
)

// An object with another expiry differs from its backup, unless the difference is only
// some milliseconds.
func TestRestoreComparesExpiry(t *testing.T) {
	t.Parallel()
	s3 := startS3(t)
	repo := open(t, target(s3))
	from, _ := newRedis(t)
	put(t, from, "o", []byte("x"), objects.PutOptions{TTL: 3 * time.Hour})
	mustBackUp(t, repo, from, "one")
	to, _ := newRedis(t)
	put(t, to, "o", []byte("x"), objects.PutOptions{})
	if got := restore(t, repo, "one", to, backup.RestoreOptions{}); got.Kept != 1 {
		t.Errorf("one that stays: %+v", got)
	}
	if got := restore(t, repo, "one", to, backup.RestoreOptions{Overwrite: true}); got.Objects != 1 {
		t.Errorf("one that stays, overwritten: %+v", got)
	}
	if info := expect(t, to, "o", []byte("x")); info.Expires.IsZero() {
		t.Error("it does not expire")
	}
	if got := restore(t, repo, "one", to, backup.RestoreOptions{Overwrite: true}); got.Same != 1 {
		t.Errorf("again: %+v", got)
	}
}

// An object created between Stat and Put is kept, unless Overwrite is set.
func TestRestoreKeepsConcurrentlyCreatedObject(t *testing.T) {
	t.Parallel()
	s3 := startS3(t)
	repo := open(t, target(s3))
	from, _ := newRedis(t)
	put(t, from, "o", []byte("old"), objects.PutOptions{})
	mustBackUp(t, repo, from, "one")
	for _, overwrite := range []bool{false, true} {
		to, rdb := newRedis(t)
		late := objects.New(statHider{redisstore.New(redisstore.Config{Master: fixedMaster{rdb}})})
		put(t, to, "o", []byte("new"), objects.PutOptions{})
		got := restore(t, repo, "one", late, backup.RestoreOptions{Overwrite: overwrite})
		want := []byte("new")
		if overwrite {
			want = []byte("old")
		}
		if expect(t, to, "o", want); got.Kept != 1 && !overwrite {
			t.Errorf("%+v", got)
		}
	}
}

// statHider hides existing objects from Stat.
type statHider struct{ objects.Backend }

func (statHider) Stat(_ context.Context, key objects.Key) (objects.Info, error) {
	return objects.Info{}, wire.Errorf(wire.CodeNotFound, "there is no object %q", key)
}

// An object that disappears before it is read fails the backup only if it was selected by
// key.
func TestBackupFailsIfSelectedKeyVanishes(t *testing.T) {
	t.Parallel()
	s3 := startS3(t)
	repo := open(t, target(s3))
	mem, rdb := newRedis(t)
	put(t, mem, "stays", []byte("x"), objects.PutOptions{})
	put(t, mem, "goes", []byte("y"), objects.PutOptions{})
	store := objects.New(vanishing{redisstore.New(redisstore.Config{Master: fixedMaster{rdb}})})
	_, err := repo.Backup(t.Context(), source, store, backup.Options{Name: "one", Selection: backup.Selection{Keys: []objects.Key{"goes", "stays"}}})
	wantCode(t, "a named one", err, wire.CodeNotFound, "")
	report, err := repo.Backup(t.Context(), source, store, backup.Options{Name: "one"})
	if err != nil || report.Objects != 1 || report.Gone != 1 {
		t.Errorf("a listed one: %+v, %v", report, err)
	}
}

// vanishing lists and knows an object that cannot be opened any more.
type vanishing struct{ objects.Backend }

func (v vanishing) Open(ctx context.Context, key objects.Key, opts objects.GetOptions) (objects.Object, error) {
	if key == "goes" {
		return nil, wire.Errorf(wire.CodeNotFound, "there is no object %q", key)
	}
	return v.Backend.Open(ctx, key, opts)
}

// TestBackupHandlesHeadFromAnotherRun covers an existing head that another run wrote.
func TestBackupHandlesHeadFromAnotherRun(t *testing.T) {
	t.Parallel()
	s3 := startS3(t)
	repo, other := open(t, target(s3)), open(t, target(s3))
	store, _ := newRedis(t)
	put(t, store, "o", bytes.Repeat([]byte("x"), 10), objects.PutOptions{})
	p := progressRecorder{}
	p.hook = func(backup.Progress) {
		p.hook = nil
		mustBackUp(t, other, store, "one")
	}
	_, err := repo.Backup(t.Context(), source, store, backup.Options{Name: "one", Progress: p.report})
	wantCode(t, "another was quicker", err, wire.CodeAlreadyExists, "name")
	verify(t, repo, "one")
}
