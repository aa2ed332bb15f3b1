package backup_test

import (
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/transfer/backup"
)

func TestPrefixThatMatchesNothingIsNotFound(t *testing.T) {
	t.Parallel()
	repo, _ := openDirectory(t)
	store, _ := newRedis(t)
	to, _ := newRedis(t)

	job := backup.Job{Name: "planned", Instant: time.Unix(1e9, 0), FrameDB: source, Store: store, Repository: repo}
	empty, err := backup.Run(t.Context(), job)
	check(t, err)
	restore(t, repo, empty.Name, to, backup.RestoreOptions{})

	put(t, store, "crops/1", []byte("x"), objects.PutOptions{})
	mustBackUp(t, repo, store, "all")

	for _, prefixes := range [][]string{{"corps/"}, {"crops/", "corps/"}} {
		mistyped := backup.Selection{Prefixes: prefixes}
		_, err := repo.Backup(t.Context(), source, store, backup.Options{Name: "some", Selection: mistyped})
		wantCode(t, "a backup", err, wire.CodeNotFound, "prefixes")

		_, err = repo.Restore(t.Context(), source, "all", to, backup.RestoreOptions{Selection: mistyped})
		wantCode(t, "a restore", err, wire.CodeNotFound, "prefixes")
	}

	absent(t, to, "crops/1")
	if got := names(t, repo); len(got) != 2 {
		t.Errorf("got the backups %v, want no third one", got)
	}
}
