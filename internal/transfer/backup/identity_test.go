package backup_test

import (
	"slices"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/transfer/backup"
)

func TestScheduleDeletesOnlyTheBackupsOfItsBucket(t *testing.T) {
	t.Parallel()
	repo, _ := openDirectory(t)
	store, _ := newRedis(t)
	put(t, store, "a", []byte("x"), objects.PutOptions{})

	job := backup.Job{Name: "planned", FrameDB: source, Store: store, Repository: repo, Keep: 1}
	for i, identity := range []string{"", "former", "present", "present", "present"} {
		job.Instant, job.Identity = time.Unix(1e9+int64(i), 0), identity
		_, err := backup.Run(t.Context(), job)
		check(t, err)
	}

	all, err := repo.List(t.Context(), source)
	check(t, err)
	var got []string
	for _, s := range all {
		got = append(got, s.Identity)
	}
	if want := []string{"", "former", "present"}; !slices.Equal(got, want) {
		t.Errorf("got backups with the identities %q, want %q", got, want)
	}
}
