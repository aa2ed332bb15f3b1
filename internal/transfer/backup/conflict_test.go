package backup_test

import (
	"database/sql"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/objecttest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
	"github.com/framedb/framedb/internal/transfer/backup"
)

// A 409 for the head only asks for a retry. No other backup exists, so this one must
// succeed.
func TestBackupRetriesHeadConflict(t *testing.T) {
	t.Parallel()
	s3 := startS3(t)
	proxy := s3.Proxy()
	through := target(s3)
	through.Endpoint = proxy.Endpoint
	repo := open(t, through)
	store, _ := newRedis(t)
	put(t, store, "o", []byte("x"), objects.PutOptions{})
	for _, code := range []string{"ConditionalRequestConflict", "OperationAborted"} {
		name := backup.Name(strings.ToLower(code))
		var refused atomic.Int64
		proxy.Fail(func(w http.ResponseWriter, r *http.Request) bool {
			if r.Method != http.MethodPut || !strings.HasSuffix(r.URL.Path, "/backups/"+string(name)) || refused.Add(1) > 2 {
				return false
			}
			s3test.Refuse(w, http.StatusConflict, code, "injected")
			return true
		})
		report, err := repo.Backup(t.Context(), source, store, backup.Options{Name: name})
		if err != nil || report.Objects != 1 || refused.Load() != 3 {
			t.Errorf("%s: %+v, %v, %d requests", code, report, err, refused.Load())
		}
		verify(t, repo, name)
	}
}

// TestRestoreReportsTrailingSpaceConflict: the row "a " of another program keeps the
// object "a" out. Restore says so at once, and leaves the row alone.
func TestRestoreReportsTrailingSpaceConflict(t *testing.T) {
	t.Parallel()
	repo := open(t, target(startS3(t)))
	from, _ := newRedis(t)
	put(t, from, "a", []byte("ours"), objects.PutOptions{})
	mustBackUp(t, repo, from, "one")
	dsn := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0").Database()
	to := sqlAt(t, dsn)
	db, err := sql.Open("mysql", dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	objecttest.SQL{DB: db}.Write(t, "a ", []byte("theirs"))
	_, err = repo.Restore(t.Context(), source, "one", to, backup.RestoreOptions{Overwrite: true})
	wantCode(t, "restore", err, wire.CodeConflict, "key")
	if got := (objecttest.SQL{DB: db}).Read(t, "a "); string(got) != "theirs" {
		t.Errorf("the row holds %q", got)
	}
}
