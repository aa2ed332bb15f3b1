package idledirs

import (
	"database/sql"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlitedb"
)

func TestBucketIsIdleWhileNothingChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}

		path, files := filepath.Join(t.TempDir(), "a.db"), &sqlitedb.Files{}
		must(sqlitedb.Create(path))
		must(files.Open(path))
		db := sql.OpenDB(files.At(path).File())
		defer db.Close()

		p := &wire.PersistentInstance{ID: "photos-0123abcd"}
		p.Links = []wire.Link{{LinkSpec: wire.LinkSpec{Folder: "d/", Origin: "/photos"}}}
		p.Status = wire.StorageStatus{Phase: wire.PhaseReady, Engine: wire.EngineSQLite, URL: "sqlite://" + path}

		tracker := &Tracker{Files: files}
		wantIdleLater := func(what string, p *wire.PersistentInstance, want bool) {
			t.Helper()
			first := tracker.IsIdle(p)
			<-time.After(idleAfter)
			if later := tracker.IsIdle(p); first || later != want {
				t.Errorf("%s: got %v and later %v, want false and %v", what, first, later, want)
			}
		}

		wantIdleLater("the start", p, true)
		_, err := db.Exec("CREATE TABLE t (k)")
		must(err)
		wantIdleLater("a write", p, true)
		p.ModifyIndex++
		wantIdleLater("a new row", p, true)

		for what, change := range map[string]func(*wire.PersistentInstance){
			"a schedule":     func(p *wire.PersistentInstance) { p.Backup = &wire.BackupPlan{} },
			"a removal":      func(p *wire.PersistentInstance) { p.Status.Phase = wire.PhaseRemoving },
			"another bucket": func(p *wire.PersistentInstance) { p.Links = nil },
		} {
			other := *p
			other.ModifyIndex++
			change(&other)
			wantIdleLater(what, &other, false)
			wantIdleLater("its end", p, true)
		}

		must(files.CloseAll())
		wantIdleLater("a closed file", p, false)
	})
}
